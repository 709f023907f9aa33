"""What a rehearsal makes of its guests' answers, and what that means for the next boot."""

import json
from collections.abc import Sequence
from dataclasses import replace

import pytest

from trialboot.core.boot_set import Fingerprint
from trialboot.core.facts import BootId, Unknown
from trialboot.core.nextboot.compare import objections
from trialboot.core.nextboot.sentence import sentence
from trialboot.core.record import plain
from trialboot.core.words import Risk
from trialboot.features.load_test.rules.result import (
    Accepted,
    AcceptedProgram,
    KeptObject,
    LoadTest,
    Manifest,
    Tried,
)
from trialboot.features.load_test.rules.result import RefusedProgram as RefusedByVerifier
from trialboot.features.rehearsal.rules.guest import (
    Done,
    Guest,
    Report,
    last_words,
    parse_report,
    qemu_command,
)
from trialboot.features.rehearsal.rules.initrd_check import InitrdTest, read_initrd_test, words_for
from trialboot.features.rehearsal.rules.result import (
    Lost,
    LostProgram,
    Rehearsal,
    has_taken_all,
    is_clean,
    is_due,
    remembered,
    rows_of,
    sentence_of,
    shown_by,
    why_wait,
)
from trialboot.features.rehearsal.rules.root_disk import RootDisk, root_disk

BOOT = BootId("b" * 32)
LOG = ("R1 is not a scalar",)
NO = RefusedByVerifier(program="cil_sock", error="EINVAL", log=LOG)
YES = Accepted(programs=(AcceptedProgram(name="cil_sock", tag="t", verified_instructions=1),))


def _kept(name: str = "sock", *, shipped: bool = False) -> KeptObject:
    used = YES.programs if shipped else ()
    return KeptObject(
        name=f"{name}.o", digest=name, size=1, shipped=shipped, control=YES, used=used
    )


def _manifest(*kept: KeptObject) -> Manifest:
    return Manifest(boot=BOOT, release="6.12", version="", seen="cni-1", objects=kept)


def _report(
    *results: Accepted | RefusedByVerifier | Unknown, steps: Sequence[Done] = ()
) -> Report:
    tried = (Tried(name="sock.o", digest="sock", result=result) for result in results)
    test = LoadTest(boot=BOOT, release="7.2", objects=tuple(tried))
    return Report(nonce="n", test=test, steps=tuple(steps))


FOUND = Rehearsal(
    fingerprint=Fingerprint("f" * 64), release="7.2", programs="cni-1", at="2026-01-01T12:00:00Z"
)

UNTRIED = "1 of 2 objects could not be tried: sock.o (its maps are not known)"


def test_a_kernel_that_takes_all_is_asked_once() -> None:
    report = _report(YES, steps=[Done(name="rules of iptables")])
    assert is_clean(_manifest(_kept()), report)
    found = shown_by(FOUND, _manifest(_kept()), report)
    assert (found.taken, found.steps, found.refused, found.unknown) == (1, 1, (), "")
    assert has_taken_all(found)
    assert sentence_of(replace(found, finds_root=True)) == (
        "Rehearsed: 7.2 accepted 1 eBPF object and 1 network feature. Its initrd found the root "
        "file system."
    )


@pytest.mark.parametrize(
    ("again", "control", "refused"),
    [
        (_report(NO), _report(YES), True),
        (_report(YES), _report(YES), False),  # not twice
        (_report(NO), _report(NO), False),  # no evidence: the running kernel refuses it, too
    ],
)
def test_only_what_is_refused_twice_and_taken_by_the_running_kernel_is_lost(
    again: Report, control: Report, *, refused: bool
) -> None:
    found = shown_by(FOUND, _manifest(_kept()), _report(NO), again, control)
    assert bool(found.refused) is refused
    if refused:
        (each,) = found.refused
        assert (each.program, each.why) == ("cil_sock", "EINVAL: R1 is not a scalar")
    assert bool(found.untried) is not refused
    assert not has_taken_all(replace(found, taken=1))


def test_what_is_refused_without_proof_was_not_tried() -> None:
    """The CNI compiles its programs again for the older kernel that is to boot."""
    newer = replace(_manifest(_kept()), release="7.3")
    found = shown_by(FOUND, newer, _report(NO))
    assert found.untried == (
        "1 of 1 object could not be tried: sock.o (it was compiled for a newer kernel, and the "
        "CNI compiles it again)"
    )


def test_what_could_not_be_tried_is_remembered_and_is_not_taken() -> None:
    report = _report(YES, Unknown("its maps are not known"))
    found = shown_by(FOUND, _manifest(_kept()), report)
    assert found.taken == 1
    assert found.untried == UNTRIED
    assert not has_taken_all(found)


def test_the_same_holds_for_all_else_that_the_network_needs() -> None:
    lost, both = Done(name="netkit", why="Unknown device type"), Done(name="wg", why="no")
    refuses, control = _report(steps=[lost, both]), _report(steps=[Done(name="netkit"), both])
    found = shown_by(FOUND, None, refuses, refuses, control)
    assert found.lost == (Lost(name="netkit", why="Unknown device type"),)
    assert sentence_of(found) == (
        "Rehearsed: 7.2 refused 1 network feature. 1 network feature could not be tried: wg."
    )
    (row,) = rows_of(found)
    assert (row.risk, row.why) == (Risk.CAUTION, "Unknown device type")
    assert objections([row]) == ()


def test_a_refusal_without_a_control_is_no_answer() -> None:
    refuses = _report(NO)
    found = shown_by(FOUND, _manifest(_kept()), refuses, refuses, Unknown("no entry"))
    assert (found.refused, found.unknown) == ((), "it refuses something, and no entry")
    assert sentence_of(found) == "Not rehearsed: it refuses something, and no entry."


def test_a_program_that_is_not_in_use_is_no_refusal() -> None:
    unused = replace(_kept(shipped=True), used=())
    assert is_clean(_manifest(unused), _report(NO))


# --- what it means for the next boot ------------------------------------------------------------


def _refused(*, shipped: bool) -> Rehearsal:
    refused = LostProgram(name="sock.o", program="cil_sock", why="EINVAL: no", shipped=shipped)
    return replace(FOUND, refused=(refused,))


def test_what_the_cni_brings_itself_is_refused_for_good() -> None:
    rows = rows_of(_refused(shipped=True), proven="node-b")
    assert objections(rows) == (
        "in a rehearsal its kernel refused the CNI's program cil_sock of sock.o (EINVAL: no)",
    )
    assert sentence(rows).endswith("its kernel refuses 1 program of the CNI.")


def test_what_the_cni_compiles_here_may_come_out_otherwise() -> None:
    found = _refused(shipped=False)
    (objection,) = objections(rows_of(found))
    assert "compiles it on this node" in objection
    (row,) = rows_of(found, proven="node-b")
    assert (row.risk, objections([row])) == (Risk.CAUTION, ())
    assert "node-b keeps its network with this boot set" in row.why


def test_an_initrd_that_cannot_be_unpacked_is_refused() -> None:
    found = replace(FOUND, initrd="ZSTD-compressed data is truncated", taken=1)
    rows = rows_of(found)
    assert objections(rows) == (
        "in a rehearsal its kernel could not use its initrd: ZSTD-compressed data is truncated",
    )
    assert sentence(rows).endswith("its kernel cannot use its initrd.")
    assert sentence_of(found) == "Rehearsed: 7.2 accepted 1 eBPF object. It cannot use its initrd."


def test_sentence_contrasts_accepted_objects_with_refused_programs() -> None:
    program = LostProgram(name="bpf_sock.o", program="connect", why="EINVAL", shipped=True)
    assert sentence_of(replace(FOUND, taken=6, refused=(program,))) == (
        "Rehearsed: 7.2 accepted 6 eBPF objects, but refused 1 eBPF program."
    )


def test_sentence_says_when_nothing_was_tested() -> None:
    assert sentence_of(FOUND) == "Rehearsed: 7.2 was not tested against the network."


def test_what_could_not_be_tried_is_told() -> None:
    assert sentence_of(replace(FOUND, taken=3, untried=UNTRIED)) == (
        f"Rehearsed: 7.2 accepted 3 eBPF objects. {UNTRIED}."
    )


# --- when it is due -----------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("known", "programs", "now", "due"),
    [
        (None, "", "2026-01-01T12:00:00Z", True),
        (FOUND, "cni-1", "2026-01-09T12:00:00Z", False),
        (FOUND, "cni-2", "2026-01-01T12:00:00Z", True),
        (replace(FOUND, unknown="busy"), "cni-1", "2026-01-01T12:59:59Z", False),
        (replace(FOUND, unknown="busy"), "cni-1", "2026-01-01T13:00:00Z", True),
        (replace(FOUND, unknown="busy"), "cni-1", "2025-01-01T12:00:00Z", True),
    ],
)
def test_each_pair_of_boot_set_and_cni_is_asked_once(
    known: Rehearsal | None, programs: str, now: str, *, due: bool
) -> None:
    assert is_due(known, programs, now) is due


def test_without_an_answer_what_was_refused_stays_refused() -> None:
    before = _refused(shipped=True)
    silent = replace(FOUND, programs="cni-2", unknown="it did not finish")
    kept = remembered(before, silent)
    assert (kept.refused, kept.programs, kept.unknown) == (
        before.refused,
        "cni-2",
        silent.unknown,
    )
    cured = replace(FOUND, programs="cni-2", taken=1)
    assert remembered(before, cured) == cured
    assert remembered(FOUND, silent) == silent
    other = replace(silent, fingerprint=Fingerprint("a" * 64))
    assert remembered(before, other) == other


# --- the guest ----------------------------------------------------------------------------------


def test_a_report_is_read_from_its_last_whole_line() -> None:
    line = json.dumps(plain(_report(YES)))
    assert parse_report(f"garbage\r\n{line}\r\n", "n") == _report(YES)
    assert parse_report(f"{line}\n", "other") == Unknown("its result is from another machine")
    for cut in ("", line, f"{line[:50]}\n", "[" * 100_000 + "\n", "{}\n", "7\n"):
        assert parse_report(cut, "n") == Unknown("it did not finish")


def test_the_words_that_explain_come_first() -> None:
    console = "[    1.2] Loading\n[    2.0] Kernel panic - not syncing: x\n[    2.1] ---[ end\n"
    assert last_words(console) == "Kernel panic - not syncing: x"
    assert last_words("[    2.0][    T1] no root\n") == "no root"
    assert last_words("GRUB\nlast\n") == "last"
    assert last_words("") == ""


def test_a_native_guest_has_the_processor_of_the_host() -> None:
    guest = Guest(kernel="/boot/vmlinuz", initrd="/guest.cpio", words="rdinit=/none")
    emulated, native = (
        " ".join(qemu_command(g, "/f")) for g in (guest, replace(guest, native=True))
    )
    assert "-accel tcg" in emulated
    assert "-accel kvm -cpu host" in native
    assert emulated.endswith("rdinit=/none")
    assert "-serial chardev:result" in emulated


@pytest.mark.parametrize(
    ("console", "test"),
    [
        ("", InitrdTest()),
        ("Kernel panic - not syncing: VFS: Unable to mount root fs\n", InitrdTest(works=True)),
        ("[ 1.0] Initramfs unpacking failed: junk within compressed archive\n",
         InitrdTest("junk within compressed archive")),
        ("Initramfs unpacking failed: write error\n", InitrdTest()),
        ("Initramfs unpacking failed: XZ decompressor ran out of memory\n", InitrdTest()),
        ("ALERT!  UUID=1-2 does not exist.  Dropping to a shell!\n",
         InitrdTest("its root was not found: UUID=1-2 does not exist")),
        ("dracut Warning: /dev/disk/by-uuid/1-2 does not exist\n",
         InitrdTest("its root was not found: /dev/disk/by-uuid/1-2 does not exist")),
        ("Initramfs unpacking failed: no\nAttempted to kill init! exitcode=0x00002a00\n",
         InitrdTest(works=True, finds_root=True)),
        ("Attempted to kill init! exitcode=0x00000100\n",
         InitrdTest()),
    ],
)  # fmt: skip
def test_the_console_says_whether_an_initrd_works(console: str, test: InitrdTest) -> None:
    assert read_initrd_test(console) == test


# --- the root that an initrd is to find ---------------------------------------------------------

UDEV = {"ID_FS_TYPE": "ext4", "ID_FS_UUID": "1-2", "ID_FS_LABEL": "cloudimg"}


@pytest.mark.parametrize("root", ["UUID=1-2", "LABEL=cloudimg"])
def test_the_disk_of_a_rehearsal_is_like_that_of_the_host(root: str) -> None:
    disk = RootDisk(root=root, uuid="1-2", label="cloudimg", driver="nvme")
    assert root_disk(f"quiet root={root} ro", UDEV, frozenset({"nvme"})) == disk
    guest = Guest(kernel="k", initrd="i", words=words_for(disk), disk="d", driver="nvme")
    command = " ".join(qemu_command(guest, "/f"))
    assert "-drive file=d,format=raw,if=none,id=root" in command
    assert "-device nvme,drive=root" in command
    assert f"root={root} ro init=/arrived" in command


@pytest.mark.parametrize(
    ("command_line", "changed", "drivers", "why"),
    [
        ("ro", {}, {"nvme"}, "root= is not on the command line"),
        ("root=/dev/mapper/vg-root", {}, {"nvme"},
         "root=/dev/mapper/vg-root names a device that the virtual machine does not have"),
        ("root=UUID=1-2", {"ID_FS_TYPE": "xfs"}, {"nvme"}, "the root is no ext4"),
        ("root=UUID=3-4", {}, {"nvme"}, "it boots another root than the one that is mounted"),
        ("root=UUID=1-2", {}, {"hv_storvsc"}, "QEMU has no disk for hv_storvsc"),
        ("root=UUID=1-2", {}, {"ahci", "nvme"}, "QEMU has no disk for ahci, nvme"),
        ("root=UUID=1-2", {}, {""}, "QEMU has no disk for its controller"),
    ],
)  # fmt: skip
def test_an_initrd_is_not_judged_by_a_disk_of_another_kind(
    command_line: str, changed: dict[str, str], drivers: set[str], why: str
) -> None:
    assert root_disk(command_line, UDEV | changed, frozenset(drivers)) == Unknown(why)


@pytest.mark.parametrize(
    ("meminfo", "pressure", "why"),
    [
        ("MemAvailable:    4000000 kB\n", {}, ""),
        ("MemAvailable:    2000000 kB\n", {}, "less than 2 GiB of memory are available"),
        ("", {}, "less than 2 GiB of memory are available"),
        ("MemAvailable:    4000000 kB\n", {"io": "some avg10=0.00 avg60=9.99 avg300=0\n"}, ""),
        ("MemAvailable:    4000000 kB\n", {"io": "some avg10=0.00 avg60=12.50 avg300=0\n"},
         "programs wait for io (12.50 % of the last minute)"),
    ],
)  # fmt: skip
def test_a_busy_host_is_left_alone(meminfo: str, pressure: dict[str, str], why: str) -> None:
    assert why_wait(meminfo, pressure, 1 << 30) == why
    assert why_wait("MemAvailable:    4000000 kB\n", {}, (1 << 30) - 1).endswith("disk is free")
