"""Damaged files and answers: one clear refusal, soon, and no worker that is "failed" alone."""

import struct
from pathlib import Path, PurePosixPath
from typing import Any

import pytest

from tests.fakes.folder import folder_host
from trialboot.cluster.kubeconfig import parse_kubeconfig
from trialboot.cluster.update_node_object import _validate_node
from trialboot.config import parse_config
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ClusterAwayError, ClusterError, ConfigError, HostError
from trialboot.core.formats.elf import read_sections
from trialboot.core.formats.toml_file import parse_document
from trialboot.core.menus.uki import ImageSection, UnifiedImage, parse_unified_image
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.host.kernel.kmod import _is_valid_module_index
from trialboot.host.network.netlink import parse_dump
from trialboot.records.worker_trouble import Trouble, worker_trouble_record
from trialboot.verification.baseline_amendments import parse_baseline_amendments
from trialboot.workers import service

DEEP = "[" * 100_000
LONG = "1" * 5_000


@pytest.mark.parametrize("text", [f"a = {DEEP}", f"a = {LONG}"])
def test_deeply_nested_or_huge_toml_value_raises_config_error(text: str) -> None:
    with pytest.raises(ConfigError, match=r"trialboot\.toml:1: .{20,200}$"):
        parse_config(text)
    _, mistakes = parse_baseline_amendments(parse_document(text.encode()))
    assert [mistake.line for mistake in mistakes] == [1]


@pytest.mark.parametrize("text", ["2000-00-00", "0b_", "!!timestamp", DEEP[:900]])
def test_kubeconfig_with_malformed_yaml_values_is_rejected(text: str) -> None:
    with pytest.raises(ClusterError, match="the kubeconfig"):
        parse_kubeconfig(text, PurePosixPath("/etc"))


@pytest.mark.parametrize(
    "change",
    [
        {"metadata": []},
        {"metadata": {"resourceVersion": "1", "annotations": "x"}},
        {"metadata": {"resourceVersion": "1", "managedFields": {"a": 1}}},
        {"metadata": {"resourceVersion": "1", "managedFields": [{"fieldsV1": "x"}]}},
        {"spec": "x"},
        {"status": {"conditions": ["x"]}},
    ],
)
def test_api_response_with_wrong_node_field_types_is_rejected(change: dict[str, Any]) -> None:
    node = {"kind": "Node", "metadata": {"resourceVersion": "1"}}
    assert _validate_node(node) is node
    with pytest.raises(ClusterAwayError, match="sent no Node"):
        _validate_node({**node, **change})


def test_uki_os_release_with_long_whitespace_run_does_not_hang_parser() -> None:
    image = parse_unified_image(
        {".linux": ImageSection(1, 1)}, b"ro", b" " * 65_000 + b"x\n ID=a \n", b""
    )
    assert isinstance(image, UnifiedImage)
    assert image.sort_key == "a"


def test_elf_sections_sharing_huge_name_do_not_hang_parser() -> None:
    count, names = 60_000, b"a" * (4 << 20)
    names_at = 64 + 64 * count
    row = struct.pack("<IIQQQQIIQQ", 0, 1, 0, 0, names_at, len(names), 0, 0, 0, 0)
    head = struct.pack(
        "<16sHHIQQQIHHHHHH", b"\x7fELF\x02\x01", 1, 62, 1, 0, 0, 64, 0, 64, 0, 0, 64, count, 0
    )
    raw = head + row * count + names

    def piece(length: int, offset: int) -> bytes:
        return raw[offset : offset + length]

    assert read_sections(piece, len(raw), (".modinfo",)) == {}


def test_module_index_with_overlapping_nodes_is_rejected() -> None:
    texts = b"\0\0\0\1a\0" * 100_000
    values = struct.pack(">I", 100_000) + texts
    children = [(0x4000_0000 | 12 + 2 + 4 * 200) for _ in range(200)]
    nested = struct.pack(">200I", *(child + 6 * n for n, child in enumerate(children)))
    root = struct.pack(">III", 0xB007F457, 0x00020001, 0x2000_0000 | 12)
    assert not _is_valid_module_index(root + bytes([0, 199]) + nested + values * 2)


def test_minimum_int32_as_netlink_error_code_raises_oserror() -> None:
    message = struct.pack("=IHH8xi", 20, 2, 0, -(2**31))
    with pytest.raises(OSError, match="netlink"):
        parse_dump([message])


def test_unexpected_worker_exception_is_recorded_and_reraised(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    host = folder_host(tmp_path)
    monkeypatch.setattr(service, "Host", lambda: host)

    def work(_: Host) -> None:
        raise KeyError("spec")

    with pytest.raises(KeyError):
        service.run_worker_main("node", work)
    trouble = records.load(host, worker_trouble_record("node"), Trouble)
    assert not isinstance(trouble, Unknown)
    assert trouble == Trouble(kind="KeyError", why="a fault in trialboot: KeyError('spec')")


def test_worker_io_error_is_recorded_with_file_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    host = folder_host(tmp_path)
    monkeypatch.setattr(service, "Host", lambda: host)

    def work(_: Host) -> None:
        raise OSError(5, "Input/output error", "/boot/grub/grub.cfg")

    assert service.run_worker_main("pin", work) == HostError.exit_code
    trouble = records.load(host, worker_trouble_record("pin"), Trouble)
    assert isinstance(trouble, Trouble)
    assert trouble.why == "[Errno 5] Input/output error: '/boot/grub/grub.cfg'"
