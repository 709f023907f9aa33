"""Whole objects on the running kernel: taken or refused in its own words, and nothing is left."""

import ctypes
import os
import platform
import re
import signal
import struct
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.bpf.objects import TOO_LARGE, build
from tests.fakes.folder import folder_host
from tests.unit.readers.cni.nodes import Node
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.events import Judgement
from trialboot.core.verdict import Verdict
from trialboot.features.load_test import bpf_object_store, libbpf, load_test
from trialboot.features.load_test.kernel_feature_probes import run_feature_probes
from trialboot.features.load_test.load_test import load_object_in_child_process
from trialboot.features.load_test.loaded_programs import read_loaded_programs
from trialboot.features.load_test.rules.result import Accepted, KeptObjectsManifest, RefusedProgram
from trialboot.host import child_process, records
from trialboot.host.host import Host
from trialboot.host.run_programs import ProgramResult, run_program_with_limits
from trialboot.records import verdict_records
from trialboot.workers import keep_objects

pytestmark = pytest.mark.host

PINS = Path("/sys/fs/bpf")
SET_RETVAL_REFUSED = (7, 2)
MARK = "MARK of ip6tables"


@pytest.fixture(autouse=True)
def _nothing_is_left() -> Iterator[None]:
    """Neither mounts, nor pins, nor programs that were not there before."""
    if os.getuid() != 0:
        pytest.skip("needs root")
    before = _traces()
    yield
    assert _traces() == before


def _traces() -> tuple[str, list[str]]:
    pins = sorted(str(path) for path in PINS.rglob("*"))
    return Path("/proc/self/mountinfo").read_text(), pins


def _release() -> tuple[int, ...]:
    return tuple(int(number) for number in platform.release().split(".")[:2])


@pytest.mark.parametrize("name", ["cilium", "iproute2", "iproute2_in_memory"])
def test_cilium_objects_load_in_current_and_legacy_iproute2_format(name: str) -> None:
    found = load_object_in_child_process(build(name), "bpf_lxc.o")
    assert isinstance(found, Accepted)
    assert {program.name for program in found.programs} == {
        "tail_first",
        "tail_second",
        "cil_from_test",
    }
    assert all(program.verified_instructions > 0 for program in found.programs)


def test_object_with_map_attribute_unknown_to_libbpf_still_loads() -> None:
    """An old one does not know prog arrays with values; this one does not know «pinninh»."""
    raw = build("cilium")
    newer = raw.replace(b"\0pinning\0", b"\0pinninh\0")
    assert newer != raw
    found = load_object_in_child_process(newer, "bpf_lxc.o")
    assert isinstance(found, Accepted), found
    assert len(found.programs) == 3


def test_tail_calls_in_xdp_object_are_loaded_as_xdp_programs() -> None:
    found = load_object_in_child_process(build("iproute2"), "bpf_xdp.o")
    assert isinstance(found, RefusedProgram)  # the fields of a packet are other ones there
    assert (found.program, found.error) == ("tail_first", "EACCES")


def test_map_creation_failure_gives_unknown_result_not_refusal() -> None:
    prog_array = struct.pack("<IIII", 3, 4, 4, 8)
    raw = build("iproute2")
    assert raw.count(prog_array) == 1
    found = load_object_in_child_process(
        raw.replace(prog_array, struct.pack("<IIII", 999, 4, 4, 8)), "a.o"
    )
    assert found == Unknown("a map of type 999 was not made: Invalid argument")


def test_all_programs_of_realistically_large_object_load() -> None:
    found = load_object_in_child_process(build("large"), "bpf_lxc.o")
    assert isinstance(found, Accepted)
    assert len(found.programs) == 33
    assert sum(program.verified_instructions for program in found.programs) > 100_000


@pytest.mark.parametrize("name", ["too_large", "iproute2_too_large"])
def test_oversized_program_is_refused_with_e2big_and_verifier_log(name: str) -> None:
    assert isinstance(load_object_in_child_process(build("small_enough"), "a.o"), Accepted)
    found = load_object_in_child_process(build(name), "a.o", seconds=60)
    assert isinstance(found, RefusedProgram), found
    assert (found.program, found.error) == ("cil_too_large", "E2BIG")
    assert [line for line in found.log if re.search(TOO_LARGE, line)]


@pytest.mark.parametrize("name", ["set_retval", "iproute2_set_retval"])
def test_bpf_set_retval_is_accepted_before_kernel_7_2_and_refused_since(name: str) -> None:
    found = load_object_in_child_process(build(name), "bpf_sock.o")
    if _release() < SET_RETVAL_REFUSED:
        assert isinstance(found, Accepted)
    else:
        assert isinstance(found, RefusedProgram)
        assert [line for line in found.log if "R1 is not a scalar" in line]


@pytest.mark.parametrize("name", ["set_retval", "iproute2_set_retval"])
def test_invalid_return_value_is_refused_with_verifier_trace(name: str) -> None:
    found = load_object_in_child_process(_with_any_answer(name), "a.o")
    assert isinstance(found, RefusedProgram)
    assert found.error == "EINVAL"
    assert [line for line in found.log if "(95) exit" in line]
    assert [line for line in found.log if "At program exit the register R0 " in line]


def _with_any_answer(name: str) -> bytes:
    """Make an object return what bpf_get_prandom_u32 answers, and not 1."""
    raw = build(name)
    code = b"\xb7\x00\x00\x00\x01\x00\x00\x00"
    assert raw.count(code) == 1
    random = raw.replace(b"\x85\x00\x00\x00\xbb", b"\x85\x00\x00\x00\x07")
    return random.replace(code, b"\x05" + bytes(7))


@pytest.mark.parametrize(
    ("spoil", "why"),
    [
        (lambda raw: raw[:0], "not a little-endian ELF64"),
        (lambda raw: raw[: len(raw) // 2], "cut short"),
        (lambda raw: raw.replace(b"cgroup/sock", b"cgroop/sock"), "section «cgroop/sock»"),
        (lambda raw: raw.replace(b"\x85\x00\x00\x00\xbb", b"\x85\x10\x00\x00\xbb"), "libbpf"),
    ],
)
def test_malformed_object_gives_unknown_result(spoil: Callable[[bytes], bytes], why: str) -> None:
    found = load_object_in_child_process(spoil(build("set_retval")), "a.o")
    assert isinstance(found, Unknown)
    assert why in found.why


def test_missing_libbpf_gives_unknown_result() -> None:
    library = libbpf.load_libbpf(("libbpf.so.99", "libc.so.6"))
    assert isinstance(library, Unknown)
    assert "libbpf.so.99 cannot be used" in library.why
    assert "libc.so.6 cannot be used" in library.why
    assert libbpf.try_load_object(build("cilium"), "a.o", library) == library


def test_bpf_load_timeout_gives_unknown_result() -> None:
    found = load_object_in_child_process(build("too_large"), "a.o", seconds=0.05)
    assert found == Unknown("it took more than 0 s")


def test_no_program_stays_loaded_after_load_test() -> None:
    found = load_object_in_child_process(build("large"), "bpf_lxc.o")
    assert isinstance(found, Accepted)
    left, until = {program.tag for program in found.programs}, time.monotonic() + 30
    # The kernel empties prog arrays a little later, and a test beside this one loads the same.
    while left and time.monotonic() < until:
        left &= {program.tag for program in read_loaded_programs()}
    assert not left


def test_all_five_feature_probes_run_and_kernel_accepts_tc_program() -> None:
    found = {probe.name: probe.result for probe in run_feature_probes(Host())}
    assert isinstance(found["a tc program"], Accepted)
    if _release() < SET_RETVAL_REFUSED:
        assert isinstance(found["bpf_set_retval as Cilium asks for it"], Accepted)
    assert len(found) == 5


def test_ip6tables_probe_runs_in_separate_network_namespace() -> None:
    ran: list[str] = []
    here = Path("/proc/self/ns/net").readlink()

    def look(*_words: object, **_more: object) -> ProgramResult:
        ran.append("here")
        assert Path("/proc/self/ns/net").readlink() != here
        return ProgramResult(code=0, output=b"", seconds=0)

    found = {probe.name: probe.result for probe in run_feature_probes(Host(run_check=look))}
    assert found[MARK] == Accepted()
    assert ran == []  # it was another process that ran it


def test_ip6tables_probe_reports_refusal_if_mark_target_is_missing() -> None:
    """This kernel has MARK: only the answer to that rule is played."""
    if {probe.name: probe.result for probe in run_feature_probes(Host())}[MARK] != Accepted():
        pytest.skip("needs ip6tables, and a kernel with MARK")
    words = b"Warning: Extension MARK revision 0 not supported, missing kernel module?"

    def without_mark(argv: Sequence[str], **limits: Any) -> ProgramResult:
        if "MARK" in argv:
            return ProgramResult(code=2, output=words, seconds=0)
        return run_program_with_limits(argv, **limits)

    found = {
        probe.name: probe.result for probe in run_feature_probes(Host(run_check=without_mark))
    }
    refused = RefusedProgram(program="probe", error="ENOENT", log=(words.decode(),))
    assert found[MARK] == refused


def _node(root: Path, release: str, objects: dict[str, bytes]) -> Host:
    for path, content in {
        "proc/sys/kernel/random/boot_id": f"boot of {release}".encode(),
        "proc/sys/kernel/tainted": b"0",
        "proc/version": f"Linux version {release} (cc) #1".encode(),
        "proc/cmdline": b"",
        "proc/stat": b"btime 1",
        "proc/meminfo": Path("/proc/meminfo").read_bytes(),
        **{f"var/run/cilium/state/{name}": content for name, content in objects.items()},
    }.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_bytes(content)
    return folder_host(root)


@contextmanager
def _loaded(content: bytes) -> Iterator[None]:
    """Keep the programs of an object loaded, as a CNI does."""
    receive, send = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            library = libbpf.load_libbpf()

            def hold(_object: int) -> None:
                os.write(send, b"+")
                signal.pause()

            library.bpf_object__close = hold
            libbpf.try_load_object(content, "a.o", library)
        finally:
            os._exit(1)
    os.close(send)
    try:
        assert os.read(receive, 1) == b"+"
        yield
    finally:
        os.close(receive)
        os.kill(child, signal.SIGKILL)
        os.waitpid(child, 0)


def test_loaded_programs_are_listed_with_untruncated_names() -> None:
    with _loaded(build("large")):
        found = {
            one.name: one for one in read_loaded_programs() if one.name.startswith("cil_from_c")
        }
    assert found["cil_from_container"].kind == 3
    assert not found["cil_from_container"].is_cut


@pytest.mark.parametrize("name", ["cilium", "iproute2"])
def test_only_selected_programs_of_object_are_loaded(name: str) -> None:
    found = load_object_in_child_process(build(name), "bpf_lxc.o", frozenset({"tail_second"}))
    assert isinstance(found, Accepted)
    assert [program.name for program in found.programs] == ["tail_second"]


def test_unused_and_duplicate_bpf_objects_in_cni_image_are_not_kept(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    host = _node(tmp_path, "6.12.1", {"bpf_sock.o": build("small_enough")})
    shipped = {"a.o": build("cilium"), "b.o": build("cilium") + b"\0", "c.o": build("set_retval")}
    folder = Node(tmp_path).calico(12, "calico")
    for name, content in shipped.items():
        (folder / name).write_bytes(content)
    judgement = Judgement(
        boot=BootId("boot of 6.12.1"),
        at=host.timestamp(),
        verdict=Verdict(outcome=Outcome.SOUND, reasons=()),
    )
    records.save(host, verdict_records.JUDGEMENT, judgement)
    with _loaded(shipped["a.o"]):
        for _ in range(2):  # there is nothing left to do for the second one
            keep_objects.work(host)
            kept = records.load(host, load_test.MANIFEST, KeptObjectsManifest)
            assert isinstance(kept, KeptObjectsManifest)
            assert [Path(one.name).name for one in kept.objects] == ["bpf_sock.o", "a.o"]
            assert kept.left_out == (
                "1 objects that the CNI does not use",
                "1 objects whose programs in use others hold too",
            )
            assert "left out: 1 objects that the CNI does not use\n" in capsys.readouterr().out
            copies = {path.name for path in host.path(bpf_object_store.FOLDER).iterdir()}
            assert copies == {one.digest for one in kept.objects}


def test_load_without_capabilities_gives_unknown_result() -> None:
    """A lack of power is not the kernel's opinion of a program."""
    libc = ctypes.CDLL(None, use_errno=True)

    content, library = build("cilium"), libbpf.load_libbpf()

    def powerless() -> bytes:
        for number in range(41):
            libc.prctl(24, number, 0, 0, 0)  # PR_CAPBSET_DROP
        os.setresuid(65534, 65534, 65534)
        return type(libbpf.try_load_object(content, "a.o", library)).__name__.encode()

    assert child_process.call_in_child_process(powerless, seconds=20, memory=2 << 30) == b"Unknown"
