"""Keeping and testing: on a host in a folder, with a kernel of the test's own."""

import shutil
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path

import pytest

from tests.bpf.objects import build
from tests.fakes.folder import write
from tests.programs import require_program
from tests.unit.readers.cni import nodes
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.verdict import CheckAnswer
from trialboot.features.load_test import bpf_object_store, load_test, stored_load_test
from trialboot.features.load_test.keep_cni_programs import keep_objects_for_load_test
from trialboot.features.load_test.load_test import KernelCalls, Result, run_load_test
from trialboot.features.load_test.rules.bpf_elf import read_program_names
from trialboot.features.load_test.rules.programs_in_use import LoadedProgram
from trialboot.features.load_test.rules.result import (
    Accepted,
    AcceptedProgram,
    KeptObjectsManifest,
    LoadTestResults,
    RefusedProgram,
)
from trialboot.host import records
from trialboot.host.host import Host

require_program("clang")

NEEDED = "MemTotal: 9 kB\nMemAvailable:    4000000 kB\n"
TAIL = AcceptedProgram(name="tail", tag="aa", verified_instructions=7)
NO = RefusedProgram(program="tail", error="E2BIG", log=("BPF program is too large",))


class Kernel:
    """Accepts all objects but those that it is to refuse, and records what was loaded."""

    def __init__(self, refuses: Result = NO, *no: bytes, tags: Iterable[str] = ("aa",)) -> None:
        loaded = [LoadedProgram(kind=3, name=TAIL.name, tag=tag) for tag in tags]
        self.answers = dict.fromkeys(no, refuses)
        self.asked: list[bytes] = []
        self.only: list[frozenset[str]] = []
        self.ask = KernelCalls(load=self._load, probe=lambda _host: (), loaded=lambda: loaded)

    def _load(self, content: bytes, _name: str, only: frozenset[str]) -> Result:
        self.asked.append(content)
        self.only.append(only)
        return self.answers.get(content, Accepted(programs=(TAIL,)))


def node(root: Path, release: str = "6.12", memory: str = NEEDED, seconds: float = 0) -> Host:
    """Make a host of a folder; its clock goes on by so many seconds each time it is read."""
    for path, text in {
        "proc/sys/kernel/osrelease": release,
        "proc/sys/kernel/random/boot_id": f"boot of {release}",
        "proc/version": f"Linux version {release} (cc) #1",
        "proc/cmdline": "",
        "proc/stat": "btime 1",
        "proc/sys/kernel/tainted": "0",
        "proc/meminfo": memory,
        "var/run/cilium/state/bpf_lxc.o": "lxc",
        "var/run/cilium/state/bpf_sock.o": "sock",
    }.items():
        write(root, path, text)
    passed = iter(range(10_000))
    return Host(root=root, monotonic=lambda: next(passed) * seconds)


def kept(host: Host) -> KeptObjectsManifest:
    found = records.load(host, load_test.MANIFEST, KeptObjectsManifest)
    assert isinstance(found, KeptObjectsManifest)
    return found


def judged(host: Host, found: LoadTestResults) -> CheckAnswer:
    records.save(host, stored_load_test.RESULT, found)
    return stored_load_test.judge_stored_load_test(host).answer


def test_objects_are_loaded_once_on_saving_and_again_on_new_kernel(tmp_path: Path) -> None:
    before = Kernel()
    keep_objects_for_load_test(node(tmp_path), seconds=9, ask=before.ask)
    assert before.asked == [b"lxc", b"sock"]
    assert [one.control for one in kept(Host(root=tmp_path)).objects] == [
        Accepted(programs=(TAIL,))
    ] * 2
    host = node(tmp_path, "6.18")
    (tmp_path / "var/run/cilium/state/bpf_lxc.o").unlink()  # a tmpfs is empty after a boot
    found = run_load_test(host, seconds=9, ask=Kernel(NO, b"lxc").ask)
    assert found.release == "6.18"
    assert {one.name.rpartition("/")[2]: one.result for one in found.objects} == {
        "bpf_sock.o": Accepted(programs=(TAIL,)),
        "bpf_lxc.o": NO,
    }
    assert judged(host, found) is CheckAnswer.FAIL


@pytest.mark.parametrize("control", [NO, Unknown("it took more than 20 s")])
def test_object_not_accepted_by_previous_kernel_is_skipped(
    tmp_path: Path, control: RefusedProgram | Unknown
) -> None:
    keep_objects_for_load_test(node(tmp_path), seconds=9, ask=Kernel(control, b"lxc").ask)
    after = Kernel(NO, b"lxc")
    found = run_load_test(node(tmp_path, "6.18"), seconds=9, ask=after.ask)
    assert after.asked == [b"sock"]
    (untried,) = (each for each in found.objects if isinstance(each.result, Unknown))
    assert untried.name.endswith("/bpf_lxc.o")
    refuses = Unknown("the kernel that it was kept on refuses tail, too")
    assert untried.result == (control if isinstance(control, Unknown) else refuses)
    assert judged(Host(root=tmp_path), found) is CheckAnswer.PASS


@pytest.mark.parametrize(
    ("spoil", "why"),
    [
        (lambda _root: None, "the kernel is the one that they were tried on"),
        (lambda root: (root / "var/lib/trialboot/objects.json").unlink(), "no compiled programs"),
        (
            lambda root: (root / "var/lib/trialboot/objects.json").write_text("{"),
            "what is kept cannot be read",
        ),
    ],
)
def test_nothing_is_loaded_on_same_kernel_or_without_valid_manifest(
    tmp_path: Path, spoil: object, why: str
) -> None:
    keep_objects_for_load_test(node(tmp_path), seconds=9, ask=Kernel().ask)
    assert callable(spoil)
    (tmp_path / "var/lib/trialboot/copies/objects.json").unlink()
    spoil(tmp_path)
    after = Kernel()
    assert why in run_load_test(node(tmp_path), seconds=9, ask=after.ask).not_needed
    assert after.asked == []


def test_rebuild_of_same_kernel_release_is_load_tested(tmp_path: Path) -> None:
    keep_objects_for_load_test(node(tmp_path), seconds=9, ask=Kernel().ask)
    host = node(tmp_path)
    (tmp_path / "proc/version").write_text("Linux version 6.12 (cc) #2")
    assert len(run_load_test(host, seconds=9, ask=Kernel().ask).objects) == 2


def test_low_memory_skips_loading_without_failing_the_check(
    tmp_path: Path,
) -> None:
    keep_objects_for_load_test(node(tmp_path), seconds=9, ask=Kernel().ask)
    after = Kernel(NO, b"lxc")
    host = node(tmp_path, "6.18", memory="MemAvailable: 500000 kB\n")
    found = run_load_test(host, seconds=9, ask=after.ask)
    assert {one.result for one in found.objects} == {
        Unknown("less than 512 MiB of memory are available")
    }
    assert after.asked == []
    assert judged(host, found) is CheckAnswer.PASS


def test_objects_not_tried_before_timeout_get_unknown_result(tmp_path: Path) -> None:
    keep_objects_for_load_test(node(tmp_path), seconds=9, ask=Kernel().ask)
    after = Kernel()
    host = node(tmp_path, "6.18", seconds=5)
    found = run_load_test(host, seconds=9, ask=after.ask)
    assert after.asked == [b"lxc"]
    assert found.objects[1].result == Unknown("the time for the load test was up before its turn")


def test_object_gets_unknown_result_if_its_stored_copy_is_damaged(tmp_path: Path) -> None:
    keep_objects_for_load_test(node(tmp_path), seconds=9, ask=Kernel().ask)
    for copy in (tmp_path / bpf_object_store.FOLDER.strip("/")).iterdir():
        copy.write_bytes(b"x")
    found = run_load_test(node(tmp_path, "6.18"), seconds=9, ask=Kernel().ask)
    assert {one.result for one in found.objects} == {Unknown("its copy is damaged")}


def test_saving_objects_again_loads_only_new_objects(tmp_path: Path) -> None:
    keep_objects_for_load_test(node(tmp_path), seconds=9, ask=Kernel().ask)
    again = Kernel()
    keep_objects_for_load_test(node(tmp_path), seconds=9, ask=again.ask)
    assert again.asked == []
    host = node(tmp_path)
    (tmp_path / "var/run/cilium/state/bpf_host.o").write_text("host")
    (tmp_path / "var/run/cilium/state/bpf_sock.o").unlink()
    keep_objects_for_load_test(host, seconds=9, ask=again.ask)
    assert again.asked == [b"host"]
    assert len(list((tmp_path / bpf_object_store.FOLDER.strip("/")).iterdir())) == 2


def test_saving_objects_on_new_kernel_reloads_all_objects(tmp_path: Path) -> None:
    keep_objects_for_load_test(node(tmp_path), seconds=9, ask=Kernel().ask)
    after = Kernel()
    keep_objects_for_load_test(node(tmp_path, "6.18"), seconds=9, ask=after.ask)
    assert len(after.asked) == 2
    assert kept(Host(root=tmp_path)).release == "6.18"


def _calico(root: Path) -> None:
    folder = nodes.Node(root).calico(12, "calico")
    (folder / "to_wep_no_log.o").write_text("plain")
    (folder / "to_wep_debug.o").write_text("debug")


def test_objects_from_agent_image_are_kept_only_if_cni_has_loaded_them(tmp_path: Path) -> None:
    host = node(tmp_path)
    _calico(tmp_path)
    other = Accepted(programs=(replace(TAIL, tag="bb"),))
    before = Kernel(other, b"debug")
    keep_objects_for_load_test(host, seconds=9, ask=before.ask)
    shipped = [one for one in kept(host).objects if one.shipped]
    assert [(one.name, one.used) for one in shipped] == [
        ("calico-node:/usr/lib/calico/bpf/to_wep_no_log.o", (TAIL,))
    ]
    assert kept(host).left_out == ("1 objects that the CNI does not use",)
    asked = list(before.asked)
    assert keep_objects_for_load_test(node(tmp_path), seconds=9, ask=before.ask) == kept(host)
    assert before.asked == asked
    # Its programs are other ones now: the same objects are looked at once more.
    assert keep_objects_for_load_test(
        node(tmp_path), seconds=9, ask=Kernel(other, b"debug", tags=("bb",)).ask
    )
    assert [one.name for one in kept(host).objects if one.shipped] == [
        "calico-node:/usr/lib/calico/bpf/to_wep_debug.o"
    ]


def test_objects_of_a_stopped_agent_stay_while_their_programs_are_loaded(tmp_path: Path) -> None:
    def keep(kernel: Kernel) -> list[str]:
        found = keep_objects_for_load_test(node(tmp_path), seconds=9, ask=kernel.ask)
        return [one.digest for one in found.objects if one.shipped]

    _calico(tmp_path)
    other = Accepted(programs=(replace(TAIL, tag="bb"),))
    (before,) = keep(Kernel(other, b"debug"))
    shutil.rmtree(tmp_path / "proc/12")
    assert keep(Kernel(other, b"debug")) == [before]
    assert keep(Kernel(other, b"debug", tags=("cc",))) == []


def test_cni_that_uses_ebpf_and_yields_no_object_is_reported(tmp_path: Path) -> None:
    def keep(program: str) -> tuple[str, ...]:
        loaded = [LoadedProgram(kind=3, name=program, tag="aa")]
        ask = replace(Kernel().ask, loaded=lambda: loaded)
        return keep_objects_for_load_test(host, seconds=9, ask=ask).cnis_without_objects

    host = node(tmp_path)
    shutil.rmtree(tmp_path / "var/run/cilium")
    assert keep("sd_devices") == keep("handle_ingress") == ()
    assert keep("cali_tc_preambl") == ("calico",)
    nodes.Node(tmp_path).calico(12, "calico").joinpath("to_wep.o").write_text("plain")
    assert keep("cali_tc_preambl") == ()


def test_unidentifiable_running_kernel_raises_error(tmp_path: Path) -> None:
    host = node(tmp_path)
    (tmp_path / "proc/version").unlink()
    for work in (keep_objects_for_load_test, run_load_test):
        with pytest.raises(HostError, match="the running kernel is not known"):
            work(host, seconds=9, ask=Kernel().ask)


# --- what the CNI uses, and what it is just compiling --------------------------------------------

LXC, HOST = build("large"), build("cilium")
XDP = HOST.replace(b"cil_from_test", b"cil_xdp_entry")
STATE = "var/run/cilium/state"


class Node:
    """A node whose agent has compiled `bpf_lxc.o`, and has loaded these programs."""

    def __init__(self, root: Path, *loaded: str) -> None:
        self.root = root
        self.host = node(root)
        for path in (root / STATE).iterdir():
            path.unlink()
        self.write("bpf_lxc.o", LXC)
        self.loaded = [LoadedProgram(kind=3, name=name, tag="00") for name in loaded]
        self.asked: list[tuple[str, frozenset[str]]] = []

    def write(self, name: str, content: bytes) -> None:
        (self.root / STATE / name).write_bytes(content)

    def keep(self) -> dict[str, set[str]]:
        """Return which objects are kept, each with its programs in use."""
        keep_objects_for_load_test(
            self.host,
            seconds=9,
            ask=KernelCalls(self._load, lambda _host: (), lambda: self.loaded),
        )
        return {
            one.name.rpartition("/")[2]: {program.name for program in one.used}
            for one in kept(self.host).objects
        }

    def _load(self, content: bytes, name: str, only: frozenset[str]) -> Result:
        self.asked.append((name.rpartition("/")[2], only))
        names = sorted(only or read_program_names(content))
        return Accepted(programs=tuple(replace(TAIL, name=name) for name in names))


def test_only_programs_in_use_are_loaded_from_compiled_object(tmp_path: Path) -> None:
    made = Node(tmp_path, "cil_from_container", "tail_00")
    used = {"cil_from_container", "tail_00"}
    assert made.keep() == {"bpf_lxc.o": used}
    assert made.asked == [("bpf_lxc.o", used)]
    after = Kernel()
    run_load_test(node(tmp_path, "6.18"), seconds=9, ask=after.ask)
    assert after.only == [used]


def test_leftover_object_from_earlier_cni_config_is_not_kept(tmp_path: Path) -> None:
    made = Node(tmp_path, "cil_from_container")
    made.write("bpf_xdp.o", XDP)
    assert made.keep() == {"bpf_lxc.o": {"cil_from_container"}}
    assert kept(made.host).left_out == ("1 objects that the CNI does not use",)


def test_unused_object_is_not_kept_even_if_it_shares_a_program_name(tmp_path: Path) -> None:
    made = Node(tmp_path, "cil_from_container", "drop_00")
    made.write("bpf_lxc.o", LXC.replace(b"tail_00", b"drop_00"))
    made.write("bpf_alignchecker.o", HOST.replace(b"cil_from_test", b"drop_00\0\0\0\0\0\0"))
    assert made.keep() == {"bpf_lxc.o": {"cil_from_container", "drop_00"}}


def test_object_is_reloaded_only_when_a_new_program_comes_into_use(
    tmp_path: Path,
) -> None:
    made = Node(tmp_path, "cil_from_container", "tail_00")
    made.keep()
    made.loaded = made.loaded[:1]
    assert made.keep() == {"bpf_lxc.o": {"cil_from_container"}}
    assert len(made.asked) == 1
    made.loaded.append(LoadedProgram(kind=3, name="tail_01", tag="00"))
    used = {"cil_from_container", "tail_01"}
    assert made.keep() == {"bpf_lxc.o": used}
    assert made.asked[1:] == [("bpf_lxc.o", used)]


def test_damaged_copy_of_object_is_replaced_without_loading_it_again(tmp_path: Path) -> None:
    made = Node(tmp_path, "cil_from_container")
    made.keep()
    (copy,) = made.host.path(bpf_object_store.FOLDER).iterdir()
    copy.write_bytes(b"damage")
    made.keep()
    assert (copy.read_bytes(), len(made.asked)) == (LXC, 1)


def test_pod_programs_are_still_kept_on_drained_node(tmp_path: Path) -> None:
    made = Node(tmp_path, "cil_from_container")
    made.keep()
    made.loaded = []
    assert made.keep() == {"bpf_lxc.o": {"cil_from_container"}}


@pytest.mark.parametrize("content", [b"", LXC[:2000], None])
def test_good_copy_is_kept_while_agent_recompiles_the_object(
    tmp_path: Path, content: bytes | None
) -> None:
    made = Node(tmp_path, "cil_from_container")
    made.keep()
    seen = kept(made.host).seen
    if content is None:
        (tmp_path / STATE / "bpf_lxc.o").unlink()
        made.write("bpf_host.o", HOST)
    else:
        made.write("bpf_lxc.o", content)
    assert made.keep()["bpf_lxc.o"] == {"cil_from_container"}
    assert (kept(made.host).seen == seen) is (content is not None)
    copies = {path.name for path in made.host.path(bpf_object_store.FOLDER).iterdir()}
    assert copies == {one.digest for one in kept(made.host).objects}


def test_objects_of_uninstalled_cni_are_dropped(tmp_path: Path) -> None:
    made = Node(tmp_path, "cil_from_container")
    made.keep()
    made.loaded = []
    (tmp_path / STATE / "bpf_lxc.o").unlink()
    assert made.keep() == {}
