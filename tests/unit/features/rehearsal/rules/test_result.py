"""What a rehearsal makes of its guests' answers, and what that means for the next boot."""

import json
from collections.abc import Sequence
from dataclasses import replace

import pytest

from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.record_codec import to_json_value
from trialboot.core.status_enums import ChangeRisk
from trialboot.core.update.change_summary import summarize_changes
from trialboot.core.update.compare_boots import list_failed_pre_checks
from trialboot.features.load_test.rules.result import (
    Accepted,
    AcceptedProgram,
    KeptBpfObject,
    KeptObjectsManifest,
    LoadTestResults,
    ObjectLoadResult,
)
from trialboot.features.load_test.rules.result import RefusedProgram as RefusedByVerifier
from trialboot.features.rehearsal.rules.initrd_check import (
    InitrdTestResult,
    kernel_args_for_root_disk,
    parse_initrd_test_result,
)
from trialboot.features.rehearsal.rules.result import (
    NewlyMissingFeature,
    NewlyRefusedProgram,
    RehearsalResult,
    add_guest_results_to_rehearsal,
    has_guest_passed_all_tests,
    is_rehearsal_due,
    keep_earlier_refusal_if_undecided,
    list_rehearsal_failures_as_changes,
    summarize_rehearsal,
    were_programs_and_initrd_accepted,
    why_rehearsal_must_wait,
)
from trialboot.features.rehearsal.rules.root_disk import RootDisk, choose_root_disk
from trialboot.features.rehearsal.rules.virtual_machine import (
    GuestResults,
    StepResult,
    VirtualMachineBoot,
    build_qemu_command,
    find_failure_line_in_console,
    parse_guest_report,
)

BOOT = BootId("b" * 32)
LOG = ("R1 is not a scalar",)
NO = RefusedByVerifier(program="cil_sock", error="EINVAL", log=LOG)
YES = Accepted(programs=(AcceptedProgram(name="cil_sock", tag="t", verified_instructions=1),))


def _kept(name: str = "sock", *, shipped: bool = False) -> KeptBpfObject:
    used = YES.programs if shipped else ()
    return KeptBpfObject(
        name=f"{name}.o", digest=name, size=1, shipped=shipped, control=YES, used=used
    )


def _manifest(*kept: KeptBpfObject) -> KeptObjectsManifest:
    return KeptObjectsManifest(boot=BOOT, release="6.12", version="", seen="cni-1", objects=kept)


def _report(
    *results: Accepted | RefusedByVerifier | Unknown, steps: Sequence[StepResult] = ()
) -> GuestResults:
    tried = (ObjectLoadResult(name="sock.o", digest="sock", result=result) for result in results)
    test = LoadTestResults(boot=BOOT, release="7.2", objects=tuple(tried))
    return GuestResults(nonce="n", test=test, steps=tuple(steps))


FOUND = RehearsalResult(
    fingerprint=Fingerprint("f" * 64), release="7.2", programs="cni-1", at="2026-01-01T12:00:00Z"
)

UNTRIED = "1 of 2 objects could not be tried: sock.o (its maps are not known)"


def test_all_objects_and_steps_are_accepted_if_first_guest_run_passes() -> None:
    report = _report(YES, steps=[StepResult(name="rules of iptables")])
    assert has_guest_passed_all_tests(_manifest(_kept()), report)
    found = add_guest_results_to_rehearsal(FOUND, _manifest(_kept()), report)
    assert (found.taken, found.steps, found.refused, found.unknown) == (1, 1, (), "")
    assert were_programs_and_initrd_accepted(found)
    assert summarize_rehearsal(replace(found, finds_root=True)) == (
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
def test_refusal_is_reported_only_if_repeatable_and_absent_on_running_kernel(
    again: GuestResults, control: GuestResults, *, refused: bool
) -> None:
    found = add_guest_results_to_rehearsal(FOUND, _manifest(_kept()), _report(NO), again, control)
    assert bool(found.refused) is refused
    if refused:
        (each,) = found.refused
        assert (each.program, each.why) == ("cil_sock", "EINVAL: R1 is not a scalar")
    assert bool(found.untried) is not refused
    assert not were_programs_and_initrd_accepted(replace(found, taken=1))


def test_refused_object_is_reported_as_untried_if_compiled_for_newer_kernel() -> None:
    """The CNI compiles its programs again for the older kernel that is to boot."""
    newer = replace(_manifest(_kept()), release="7.3")
    found = add_guest_results_to_rehearsal(FOUND, newer, _report(NO))
    assert found.untried == (
        "1 of 1 object could not be tried: sock.o (it was compiled for a newer kernel, and the "
        "CNI compiles it again)"
    )


def test_untried_object_is_recorded_and_not_counted_as_accepted() -> None:
    report = _report(YES, Unknown("its maps are not known"))
    found = add_guest_results_to_rehearsal(FOUND, _manifest(_kept()), report)
    assert found.taken == 1
    assert found.untried == UNTRIED
    assert not were_programs_and_initrd_accepted(found)


def test_failed_network_step_is_a_caution_only_if_it_works_on_running_kernel() -> None:
    lost, both = (
        StepResult(name="netkit", why="Unknown device type"),
        StepResult(name="wg", why="no"),
    )
    refuses, control = (
        _report(steps=[lost, both]),
        _report(steps=[StepResult(name="netkit"), both]),
    )
    found = add_guest_results_to_rehearsal(FOUND, None, refuses, refuses, control)
    assert found.lost == (NewlyMissingFeature(name="netkit", why="Unknown device type"),)
    assert summarize_rehearsal(found) == (
        "Rehearsed: 7.2 refused 1 network feature. 1 network feature could not be tried: wg."
    )
    (row,) = list_rehearsal_failures_as_changes(found)
    assert (row.risk, row.why) == (ChangeRisk.CAUTION, "Unknown device type")
    assert list_failed_pre_checks([row]) == ()


def test_refusal_gives_unknown_result_if_running_kernel_cannot_be_compared() -> None:
    refuses = _report(NO)
    found = add_guest_results_to_rehearsal(
        FOUND, _manifest(_kept()), refuses, refuses, Unknown("no entry")
    )
    assert (found.refused, found.unknown) == ((), "it refuses something, and no entry")
    assert summarize_rehearsal(found) == "Not rehearsed: it refuses something, and no entry."


def test_refusal_of_unused_program_is_ignored() -> None:
    unused = replace(_kept(shipped=True), used=())
    assert has_guest_passed_all_tests(_manifest(unused), _report(NO))


# --- what it means for the next boot ------------------------------------------------------------


def _refused(*, shipped: bool) -> RehearsalResult:
    refused = NewlyRefusedProgram(
        name="sock.o", program="cil_sock", why="EINVAL: no", shipped=shipped
    )
    return replace(FOUND, refused=(refused,))


def test_refusal_of_shipped_program_is_objection_even_if_other_node_passed() -> None:
    rows = list_rehearsal_failures_as_changes(_refused(shipped=True), proven="node-b")
    assert list_failed_pre_checks(rows) == (
        "in a rehearsal its kernel refused the CNI's program cil_sock of sock.o (EINVAL: no)",
    )
    assert summarize_changes(rows).endswith("its kernel refuses 1 program of the CNI.")


def test_refusal_of_locally_compiled_program_is_caution_if_other_node_passed() -> None:
    found = _refused(shipped=False)
    (objection,) = list_failed_pre_checks(list_rehearsal_failures_as_changes(found))
    assert "compiles it on this node" in objection
    (row,) = list_rehearsal_failures_as_changes(found, proven="node-b")
    assert (row.risk, list_failed_pre_checks([row])) == (ChangeRisk.CAUTION, ())
    assert "node-b keeps its network with this update" in row.why


def test_initrd_unpack_failure_is_an_objection() -> None:
    found = replace(FOUND, initrd="ZSTD-compressed data is truncated", taken=1)
    rows = list_rehearsal_failures_as_changes(found)
    assert list_failed_pre_checks(rows) == (
        "in a rehearsal its kernel could not use its initrd: ZSTD-compressed data is truncated",
    )
    assert summarize_changes(rows).endswith("its kernel cannot use its initrd.")
    assert (
        summarize_rehearsal(found)
        == "Rehearsed: 7.2 accepted 1 eBPF object. It cannot use its initrd."
    )


def test_summary_counts_accepted_objects_and_refused_programs() -> None:
    program = NewlyRefusedProgram(name="bpf_sock.o", program="connect", why="EINVAL", shipped=True)
    assert summarize_rehearsal(replace(FOUND, taken=6, refused=(program,))) == (
        "Rehearsed: 7.2 accepted 6 eBPF objects, but refused 1 eBPF program."
    )


def test_summary_says_when_nothing_was_tested() -> None:
    assert summarize_rehearsal(FOUND) == "Rehearsed: 7.2 was not tested against the network."


def test_summary_mentions_untried_objects() -> None:
    assert summarize_rehearsal(replace(FOUND, taken=3, untried=UNTRIED)) == (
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
def test_rehearsal_is_due_again_after_cni_change_or_an_hour_after_unknown_result(
    known: RehearsalResult | None, programs: str, now: str, *, due: bool
) -> None:
    assert is_rehearsal_due(known, programs, now) is due


def test_inconclusive_rehearsal_keeps_earlier_refusals() -> None:
    before = _refused(shipped=True)
    silent = replace(FOUND, programs="cni-2", unknown="it did not finish")
    kept = keep_earlier_refusal_if_undecided(before, silent)
    assert (kept.refused, kept.programs, kept.unknown) == (
        before.refused,
        "cni-2",
        silent.unknown,
    )
    cured = replace(FOUND, programs="cni-2", taken=1)
    assert keep_earlier_refusal_if_undecided(before, cured) == cured
    assert keep_earlier_refusal_if_undecided(FOUND, silent) == silent
    other = replace(silent, fingerprint=Fingerprint("a" * 64))
    assert keep_earlier_refusal_if_undecided(before, other) == other


# --- the guest ----------------------------------------------------------------------------------


def test_guest_report_is_parsed_from_last_complete_line() -> None:
    line = json.dumps(to_json_value(_report(YES)))
    assert parse_guest_report(f"garbage\r\n{line}\r\n", "n") == _report(YES)
    assert parse_guest_report(f"{line}\n", "other") == Unknown(
        "its result is from another machine"
    )
    for cut in ("", line, f"{line[:50]}\n", "[" * 100_000 + "\n", "{}\n", "7\n"):
        assert parse_guest_report(cut, "n") == Unknown("it did not finish")


def test_console_summary_prefers_panic_message_over_last_line() -> None:
    console = "[    1.2] Loading\n[    2.0] Kernel panic - not syncing: x\n[    2.1] ---[ end\n"
    assert find_failure_line_in_console(console) == "Kernel panic - not syncing: x"
    assert find_failure_line_in_console("[    2.0][    T1] no root\n") == "no root"
    assert find_failure_line_in_console("GRUB\nlast\n") == "last"
    assert find_failure_line_in_console("") == ""
    assert find_failure_line_in_console("ro a.password=b\n") == "ro a.password=***"


def test_qemu_uses_kvm_and_host_cpu_unless_guest_is_emulated() -> None:
    guest = VirtualMachineBoot(kernel="/boot/vmlinuz", initrd="/guest.cpio", words="rdinit=/none")
    emulated, native = (
        " ".join(build_qemu_command(g, "/f")) for g in (guest, replace(guest, native=True))
    )
    assert "-accel tcg" in emulated
    assert "-accel kvm -cpu host" in native
    assert emulated.endswith("rdinit=/none")
    assert "-serial chardev:result" in emulated


@pytest.mark.parametrize(
    ("console", "test"),
    [
        ("", InitrdTestResult()),
        ((
"Kernel panic - not syncing: VFS: Unable to mount root fs\n"
), InitrdTestResult(works=True)),
        ("[ 1.0] Initramfs unpacking failed: junk within compressed archive\n",
         InitrdTestResult("junk within compressed archive")),
        ("Initramfs unpacking failed: write error\n", InitrdTestResult()),
        ("Initramfs unpacking failed: XZ decompressor ran out of memory\n", InitrdTestResult()),
        ("ALERT!  UUID=1-2 does not exist.  Dropping to a shell!\n",
         InitrdTestResult("its root was not found: UUID=1-2 does not exist")),
        ("dracut Warning: /dev/disk/by-uuid/1-2 does not exist\n",
         InitrdTestResult("its root was not found: /dev/disk/by-uuid/1-2 does not exist")),
        ("Initramfs unpacking failed: no\nAttempted to kill init! exitcode=0x00002a00\n",
         InitrdTestResult(works=True, finds_root=True)),
        ("Attempted to kill init! exitcode=0x00000100\n",
         InitrdTestResult()),
    ],
)  # fmt: skip
def test_initrd_result_is_parsed_from_console_output(console: str, test: InitrdTestResult) -> None:
    assert parse_initrd_test_result(console) == test


# --- the root that an initrd is to find ---------------------------------------------------------

UDEV = {"ID_FS_TYPE": "ext4", "ID_FS_UUID": "1-2", "ID_FS_LABEL": "cloudimg"}


@pytest.mark.parametrize("root", ["UUID=1-2", "LABEL=cloudimg"])
def test_root_disk_of_guest_has_same_uuid_label_and_driver_as_on_host(root: str) -> None:
    disk = RootDisk(root=root, uuid="1-2", label="cloudimg", driver="nvme")
    assert choose_root_disk(f"quiet root={root} ro", UDEV, frozenset({"nvme"})) == disk
    guest = VirtualMachineBoot(
        kernel="k", initrd="i", words=kernel_args_for_root_disk(disk), disk="d", driver="nvme"
    )
    command = " ".join(build_qemu_command(guest, "/f"))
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
def test_unsupported_root_disk_gives_unknown_with_reason(
    command_line: str, changed: dict[str, str], drivers: set[str], why: str
) -> None:
    assert choose_root_disk(command_line, UDEV | changed, frozenset(drivers)) == Unknown(why)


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
def test_rehearsal_waits_on_low_memory_low_disk_or_io_pressure(
    meminfo: str, pressure: dict[str, str], why: str
) -> None:
    assert why_rehearsal_must_wait(meminfo, pressure, 1 << 30) == why
    assert why_rehearsal_must_wait("MemAvailable:    4000000 kB\n", {}, (1 << 30) - 1).endswith(
        "disk is free"
    )
