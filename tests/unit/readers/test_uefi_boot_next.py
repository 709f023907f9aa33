"""BootNext: what the firmware starts once, in words, and what hostile variables give."""

import struct
from pathlib import Path

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.host.host import Host
from trialboot.readers.uefi_boot_next import describe_efi_boot_next

GUID = "8be4df61-93ca-11d2-aa0d-00e098032b8c"
WINDOWS = struct.pack("<IH", 1, 4) + "Windows Boot Manager\0".encode("utf-16-le") + b"\x7f\xff\4\0"


def firmware(root: Path, **variables: bytes) -> Host:
    folder = root / "sys/firmware/efi/efivars"
    folder.mkdir(parents=True, exist_ok=True)
    for name, value in variables.items():
        (folder / f"{name}-{GUID}").write_bytes(struct.pack("<I", 7) + value)
    return Host(root=root)


def number(value: int) -> bytes:
    return value.to_bytes(2, "little")


def test_bootnext_variable_reads_as_empty_on_non_efi_host(tmp_path: Path) -> None:
    assert describe_efi_boot_next(Host(root=tmp_path)) == ""


def test_unset_bootnext_variable_reads_as_empty(tmp_path: Path) -> None:
    assert describe_efi_boot_next(firmware(tmp_path, BootCurrent=number(1))) == ""


def test_bootnext_pointing_to_another_loader_is_reported_with_its_description(
    tmp_path: Path,
) -> None:
    host = firmware(tmp_path, BootNext=number(0x1A), BootCurrent=number(1), Boot001A=WINDOWS)
    assert describe_efi_boot_next(host) == "Boot001A «Windows Boot Manager»"


def test_bootnext_variable_is_ignored_if_it_equals_bootcurrent(tmp_path: Path) -> None:
    host = firmware(tmp_path, BootNext=number(3), BootCurrent=number(3), Boot0003=WINDOWS)
    assert describe_efi_boot_next(host) == ""


def test_bootnext_variable_is_reported_if_bootcurrent_is_missing(
    tmp_path: Path,
) -> None:
    host = firmware(tmp_path, BootNext=number(3), Boot0003=WINDOWS)
    assert describe_efi_boot_next(host) == "Boot0003 «Windows Boot Manager»"


def test_boot_option_without_description_is_named_by_number(tmp_path: Path) -> None:
    host = firmware(tmp_path, BootNext=number(3), Boot0003=struct.pack("<IHH", 1, 0, 0))
    assert describe_efi_boot_next(host) == "Boot0003"


@pytest.mark.parametrize(
    ("variables", "why"),
    [
        ({"BootNext": b""}, "BootNext: not two bytes long"),
        ({"BootNext": b"123"}, "BootNext: not two bytes long"),
        ({"BootNext": number(3)}, "BootNext names Boot0003, which the firmware does not have"),
        (
            {"BootNext": number(3), "Boot0003": b"abc"},
            "BootNext names Boot0003: the description has no end",
        ),
        (
            {"BootNext": number(3), "Boot0003": b"123456\x00\xd8\0\0"},
            "BootNext names Boot0003: the description is not UTF-16",
        ),
        (
            {"BootNext": number(3), "Boot0003": b"123456\x1b\0\0\0"},
            "BootNext names Boot0003: the description is not plain text",
        ),
    ],
)
def test_malformed_bootnext_variable_or_boot_option_is_unknown(
    tmp_path: Path, variables: dict[str, bytes], why: str
) -> None:
    assert describe_efi_boot_next(firmware(tmp_path, **variables)) == Unknown(why)


def test_unreadable_bootnext_variable_is_unknown(tmp_path: Path) -> None:
    (tmp_path / f"sys/firmware/efi/efivars/BootNext-{GUID}").mkdir(parents=True)
    assert describe_efi_boot_next(Host(root=tmp_path)) == Unknown("EFI variables: Is a directory")
