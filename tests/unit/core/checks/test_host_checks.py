"""Tests the comparison of devices, mounts, RAIDs and the kernel with the last good boot."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, NamedTuple

import pytest

from tests.unit.core.checks.host_states import (
    ROOT,
    SERVER,
    UUID,
    card,
    fstab,
    gpu,
    kernel,
    mirror,
    mounted,
    pci,
)
from tests.unit.core.checks.samples import baseline
from trialboot.core.baseline.baseline import Baseline, BaselineAmendments, apply_amendments
from trialboot.core.baseline.host_items import (
    learn_baseline_devices,
    learn_baseline_kernel_health,
    learn_baseline_mounts,
    learn_baseline_raids,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.host_checks import build_host_checks
from trialboot.core.sample.devices_and_mounts import BootMount, HostState
from trialboot.core.verdict import Check, CheckAnswer

EMPTY = baseline()
Parts = dict[str, Any]


class Change(NamedTuple):
    """How the last good boot and this one differ from `SERVER`, and the sentence about it."""

    before: Parts
    now: Parts
    words: str = ""
    clear: tuple[str, ...] = ()
    """The subjects that fail a trial without waiting for the deadline."""


def learned(state: HostState) -> Baseline:
    parts: Parts = {
        "devices": learn_baseline_devices(state),
        "mounts": learn_baseline_mounts(state),
        "raids": learn_baseline_raids(state),
        "kernel_health": learn_baseline_kernel_health(state),
    }
    return replace(EMPTY, **parts)


def remarkable(change: Change, *, on_trial: bool = True, pin: bool = False) -> list[Check]:
    """Return the checks that do more than pass. Parts that `now` lacks are as they were."""
    before = replace(SERVER, **change.before)
    checks = build_host_checks(
        learned(before),
        replace(before, **change.now),
        strict=set(CheckName) if on_trial else (),
        pinned=("*",) if pin else (),
    )
    return [check for check in checks if check.answer is not CheckAnswer.PASS or check.notes]


def assert_fails(checks: list[Check], words: str, *, conclusive: bool = False) -> None:
    (check,) = checks
    assert (check.answer, check.reasons, check.notes) == (CheckAnswer.FAIL, (words,), ())
    assert check.conclusive is conclusive


def assert_note(checks: list[Check], words: str) -> None:
    (check,) = checks
    assert (check.answer, check.reasons, check.notes) == (CheckAnswer.PASS, (), (words,))
    assert not check.conclusive


TANK = (ROOT, mounted("/tank", "zfs", "tank"), mounted("/tank/db", "zfs", "tank/db"))
ONLY_ROOT = {"mounts": (ROOT,)}
READ_ONLY = (ROOT, mounted("/data", is_read_only=True))
DEGRADED = "RAID md0 (raid1) has 1 of 2 members in sync (sda1), had 2"
STOPPED = f"RAID md0 (raid1, {UUID}) is not running"
CARD, MIRROR = ("device: network 8086:1572",), (f"raid: {UUID}",)

LOSSES = [
    Change(
        {},
        {"devices": (card(""), card("", 1), gpu())},
        "device network 8086:1572 at 0000:3b:00.0, 0000:3b:00.1 has no driver, had i40e",
        CARD,
    ),
    Change(
        {},
        {"devices": (card(), card("", 1), gpu())},
        "device network 8086:1572 at 0000:3b:00.1 has no driver, had i40e",
        CARD,
    ),
    Change(
        {"devices": (gpu(),)},
        {"devices": (gpu("nouveau"), replace(gpu(""), address="0000:b0:00.0"))},
        "device gpu 10de:20b5 at 0000:af:00.0, 0000:b0:00.0 has no driver or nouveau, had nvidia",
    ),
    Change(
        {"devices": (pci("1da3:1020", "1200", "habanalabs"),)},
        {"devices": (pci("1da3:1020", "1200", ""),)},
        "device accelerator 1da3:1020 at 0000:01:00.0 has no driver, had habanalabs",
    ),
    Change(
        {"devices": (card(), card("i40e_dkms", 1))},
        {"devices": (card(""),)},
        "device network 8086:1572 at 0000:3b:00.0 has no driver, had i40e or i40e_dkms",
        CARD,
    ),
    Change({}, ONLY_ROOT, "file system /data (xfs) is not mounted"),
    Change(
        {},
        {"mounts": (ROOT, mounted("/data", "autofs"))},
        "file system /data (xfs) is not mounted",
    ),
    Change(
        {},
        {"mounts": READ_ONLY},
        "file system /data (xfs) is read-only, was writable",
        ("mount: /data",),
    ),
    Change(
        ONLY_ROOT,
        {"mounts": (replace(ROOT, is_read_only=True),)},
        "file system / (ext4) is read-only, was writable",
        ("mount: /",),
    ),
    Change(
        {"mounts": TANK[:2]},
        {"mounts": (ROOT, mounted("/mnt", "virtiofs", "tank"))},
        "file system /tank (zfs) is not mounted, nor is any other dataset of the pool tank",
    ),
    Change(
        {"mounts": TANK, "boot_mounts": fstab("/tank/db")},
        {"mounts": TANK[:2]},
        "file system /tank/db (zfs) is not mounted",
    ),
    Change({}, {"raids": (mirror("sda1"),)}, DEGRADED, MIRROR),
    Change({"boot_raids": ()}, {"raids": (mirror("sda1"),)}, DEGRADED, MIRROR),
    Change(
        {"raids": (mirror("a", "b", "c", size=3),)},
        {"raids": (mirror("a", "b", name="md127", size=3),)},
        "RAID md127 (raid1) has 2 of 3 members in sync (a, b), had 3",
        MIRROR,
    ),
    Change(
        {},
        {"raids": (mirror(),)},
        "RAID md0 (raid1) has 0 of 2 members in sync (none), had 2",
        MIRROR,
    ),
    Change({}, {"raids": ()}, STOPPED),
    *(
        Change(
            {"mounts": (ROOT, mounted("/data", kind)), "boot_mounts": fstab("/data", option)},
            ONLY_ROOT,
            f"file system /data ({kind}) is not mounted; its server may be down",
        )
        for kind, option in (
            *((kind, "rw") for kind in ("nfs4", "cifs", "smb3", "ceph", "lustre")),
            *((kind, "rw") for kind in ("glusterfs", "fuse.s3fs")),
            ("xfs", "_netdev"),
        )
    ),
    *(
        Change(
            {"mounts": (ROOT, mounted(place)), "boot_mounts": fstab(place)},
            {**ONLY_ROOT, "boot_mounts": ()},
            f"file system {place} (xfs) is not mounted",
        )
        for place in ("/boot", "/boot/efi", "/efi")
    ),
]


@pytest.mark.parametrize("change", LOSSES)
def test_lost_driver_mount_or_raid_fails_check_only_on_trial_or_if_line_is_pinned(
    change: Change,
) -> None:
    assert_fails(remarkable(change), change.words)
    assert remarkable(change)[0].clear == change.clear
    is_proof = change.words.startswith("device") or "read-only" in change.words
    assert remarkable(change)[0].is_proof is is_proof
    assert_note(remarkable(change, on_trial=False), change.words)
    assert_fails(remarkable(change, on_trial=False, pin=True), change.words)


@pytest.mark.parametrize(
    "change",
    [
        Change(
            {"devices": (gpu(is_driver_from_pod=True), gpu("nouveau"))},
            {"devices": (gpu(""),)},
            "device gpu 10de:20b5 at 0000:af:00.0 has no driver, had nouveau or nvidia, which "
            "a pod loads",
        ),
    ],
)
def test_check_waits_for_driver_loaded_by_pod(change: Change) -> None:
    (check,) = remarkable(change)
    assert (check.answer, check.reasons) == (CheckAnswer.NO_VERDICT, (change.words,))
    assert check.waits
    assert_note(remarkable(change, on_trial=False), change.words)
    assert_fails(remarkable(change, pin=True), change.words)


@pytest.mark.parametrize(
    "change",
    [
        Change({}, {"devices": (card(), gpu())}, "device network 8086:1572: 1 of 2 are gone"),
        Change({}, {"devices": (gpu(),)}, "device network 8086:1572: 2 of 2 are gone"),
        Change(
            {"devices": (card(), card("", 1))},
            {"devices": (card("", 1),)},
            "device network 8086:1572: 1 of 1 are gone",
        ),
        Change(
            {},
            {**ONLY_ROOT, "boot_mounts": ()},
            "file system /data (xfs) is not mounted, and neither /etc/fstab nor a unit asks for "
            "it any more",
        ),
        Change(
            {},
            {"mounts": READ_ONLY, "boot_mounts": fstab("/data", "ro")},
            "file system /data (xfs) is read-only, was writable",
        ),
        Change(
            {"mounts": TANK},
            {"mounts": TANK[:2]},
            "file system /tank/db (zfs) is not mounted, but other datasets of the pool tank are",
        ),
        Change({"boot_raids": ()}, {"raids": ()}, f"{STOPPED}, and mdadm.conf does not list it"),
        *(
            Change(
                {"mounts": (ROOT, mounted(place, kind)), "boot_mounts": fstab(place)},
                {"mounts": (ROOT, *now), "boot_mounts": ()},
                f"file system {place} ({kind}) is not mounted, and neither /etc/fstab nor a unit "
                "asks for it any more",
            )
            for place, kind, now in (
                ("/boot", "vfat", [mounted("/boot", "autofs")]),
                ("/data", "nfs4", []),
            )
        ),
    ],
)
def test_deliberate_removal_only_adds_note_unless_baseline_line_is_pinned(change: Change) -> None:
    assert not remarkable(change, pin=True)[0].is_proof
    assert_note(remarkable(change), change.words)
    assert_fails(remarkable(change, pin=True), change.words)


@pytest.mark.parametrize(
    "change",
    [
        Change(
            {},
            {"devices": (card("ice"), card("vfio-pci", 1), gpu())},
            "device network 8086:1572 has ice or vfio-pci, had i40e",
        ),
        Change(
            {},
            {"raids": (mirror("sda1", is_rebuilding=True),)},
            f"{DEGRADED}; it is being rebuilt",
        ),
    ],
)
def test_changed_driver_or_raid_rebuild_only_adds_note_even_if_line_is_pinned(
    change: Change,
) -> None:
    assert_note(remarkable(change, pin=True), change.words)


UNCHANGED = {
    "nothing": Change({}, {}),
    "buses are renumbered": Change({}, {"devices": (gpu(), card(port=6), card(port=7))}),
    "a card is being plugged in": Change({}, {"devices": (card(), card(), card(""), gpu())}),
    "one port is passed through": Change({}, {"devices": (card(), card("vfio-pci", 1), gpu())}),
    "a drained pod had a port": Change(
        {"devices": (card(), card("vfio-pci", 1))}, {"devices": (card(), card("", 1))}
    ),
    "nouveau as before": Change({"devices": (gpu("nouveau"),)}, {}),
    "read-only as before": Change({"mounts": READ_ONLY}, {}),
    "apt had remounted it": Change({"boot_mounts": fstab("/data", "ro")}, {"mounts": READ_ONLY}),
    "a kept tree covers it": Change({}, {"mounts": (ROOT, mounted("/data"), READ_ONLY[1])}),
    "the array has another number": Change({}, {"raids": (mirror("sdc1", "sdd1", name="md127"),)}),
    "degraded as before": Change({"raids": (mirror("sda1"),)}, {}),
    "the array was shrunk": Change({}, {"raids": (mirror("sda1", size=1),)}),
    "it runs in a container now": Change({}, {"kernel": ()}),
    "modules taint the kernel": Change({}, {"kernel": kernel(0, 6, 8, 10, 12, 13, 15)}),
}


@pytest.mark.parametrize("name", UNCHANGED)
def test_harmless_difference_is_not_reported(name: str) -> None:
    assert remarkable(UNCHANGED[name], pin=True) == []


def in_this_boot(event: str, evidence: str) -> str:
    return f"kernel {event} in this boot ({evidence}): see «journalctl -k»"


@pytest.mark.parametrize(
    ("values", "fault", "evidence"),
    [
        (kernel(7), "oops", "taint bit 7 is set"),
        (kernel(7, oops_count=2), "oops", "taint bit 7 is set, oops_count is 2"),
        (kernel(14), "lockup", "taint bit 14 is set"),
        (kernel(softlockup_count=1), "lockup", "softlockup_count is 1"),
        (kernel(hardlockup_count=1), "lockup", "hardlockup_count is 1"),
        (kernel(5), "bad page", "taint bit 5 is set"),
    ],
)
def test_new_kernel_fault_fails_conclusively_even_outside_trial(
    values: object, fault: str, evidence: str
) -> None:
    words = in_this_boot(fault, evidence)
    for on_trial in (True, False):
        checks = remarkable(Change({}, {"kernel": values}), on_trial=on_trial)
        assert_fails(checks, words, conclusive=True)
        assert checks[0].broken == (f"kernel: no {fault}",)
    assert_note(remarkable(Change({"kernel": values}, {})), words)


@pytest.mark.parametrize(
    ("values", "event", "evidence"),
    [
        (kernel(9, warn_count=3), "warning", "taint bit 9 is set, warn_count is 3"),
        (kernel(4), "machine check", "taint bit 4 is set"),
        (kernel(rcu_stall_count=1), "RCU stall", "rcu_stall_count is 1"),
    ],
)
def test_kernel_warning_is_noted_without_failing(
    values: object, event: str, evidence: str
) -> None:
    assert_note(remarkable(Change({}, {"kernel": values})), in_this_boot(event, evidence))


@pytest.mark.parametrize(
    ("part", "name"),
    [
        ("devices", "devices"),
        ("mounts", "mounts"),
        ("boot_mounts", "mounts"),
        ("raids", "raids"),
        ("boot_raids", "raids"),
        ("kernel", "kernel"),
    ],
)
def test_unreadable_host_data_gives_no_verdict_only_for_affected_check(
    part: str, name: str
) -> None:
    (check,) = remarkable(Change({}, {part: Unknown("denied")}))
    assert (check.name, check.answer) == (name, CheckAnswer.NO_VERDICT)
    assert (check.reasons, check.waits) == ((f"{name}: denied",), False)


BROKEN = replace(SERVER, devices=(card(""), gpu()), mounts=(ROOT,), raids=(), kernel=kernel(7))
SUBJECTS = ["device: network 8086:1572", "mount: /data", f"raid: {UUID}", "kernel: no oops"]


def test_host_checks_are_idle_with_baseline_from_older_release() -> None:
    checks = build_host_checks(EMPTY, BROKEN, strict=set(CheckName), pinned=())
    assert [check.name for check in checks] == ["devices", "mounts", "raids", "kernel"]
    assert {(check.answer, check.idle) for check in checks} == {
        (CheckAnswer.PASS, "the baseline has nothing of the kind")
    }


@pytest.mark.parametrize("ignored", SUBJECTS)
def test_each_host_baseline_line_can_be_ignored(ignored: str) -> None:
    expected = apply_amendments(learned(SERVER), BaselineAmendments(ignore=(ignored,)))
    checks = build_host_checks(expected, BROKEN, strict=set(CheckName), pinned=())
    broken = [subject for check in checks for subject in check.broken]
    assert broken == [subject for subject in SUBJECTS if subject != ignored]


@pytest.mark.parametrize(
    ("values", "is_proof"),
    [
        (kernel(14), False),
        (kernel(14, softlockup_count=4, hardlockup_count=0), False),
        (kernel(hardlockup_count=1), True),
        (kernel(5, 14), True),
        (kernel(7), True),
    ],
)
def test_soft_lockup_is_an_inconclusive_failure_that_ends_after_a_day(
    values: object, is_proof: bool
) -> None:
    (early,) = remarkable(Change({}, {"kernel": values}), on_trial=False)
    (late,) = remarkable(Change({}, {"kernel": values, "is_up_for_a_day": True}), on_trial=False)
    assert (early.answer, early.is_proof) == (CheckAnswer.FAIL, is_proof)
    assert late.answer is (CheckAnswer.FAIL if is_proof else CheckAnswer.PASS)


def test_secret_in_a_mount_point_is_masked_but_still_identifies_it() -> None:
    state = replace(SERVER, mounts=(ROOT, mounted("/mnt/token=a")))
    before = {"mounts": state.mounts, "boot_mounts": (BootMount(place="/mnt/token=a"),)}
    (check,) = remarkable(Change(before, ONLY_ROOT))
    assert check.reasons[0].startswith("file system /mnt/token=*** (")
    assert check.broken == ("mount: /mnt/token=a",)
