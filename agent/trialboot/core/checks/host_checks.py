"""Compares the host's devices, mounts, RAIDs and kernel with the baseline.

A driver, mount or member that a boot lacks from its start fails that boot. One that is removed
later is a note, and the next baseline no longer has the line. A pinned line always fails.
After a package run, each loss counts as it does in a boot.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from enum import Enum, auto
from functools import partial
from typing import Final, NamedTuple, TypeVar

from trialboot.core.baseline.baseline import Baseline, item_matches_any_pattern
from trialboot.core.baseline.host_items import (
    KERNEL_FAULTS,
    KERNEL_WARNINGS,
    AbsentKernelFault,
    DeviceDriver,
    HostMount,
    RaidMembers,
    group_devices_by_model,
    index_by_mount_point,
    zfs_pool_name,
)
from trialboot.core.baseline.network_items import BaselineItem
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.sample.devices_and_mounts import HostState
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.core.verdict import NOT_IN_BASELINE, BrokenItemFinding, Check, make_check

_P = TypeVar("_P", bound=BaselineItem)
_NO_SUBSTITUTE: Final = "nouveau"
"""It takes a card if `nvidia` is missing, but programs for that driver cannot use it."""
_SLOW_DEVICES: Final = ("gpu", "accelerator")
"""Kinds of devices whose driver a service or a pod may load minutes after the boot."""
_BOOT_PLACES: Final = ("/boot", "/boot/efi", "/efi")
"""Without these no later update arrives, so a unit that has vanished is no excuse."""


class _Severity(Enum):
    """What a difference means for a trial."""

    LOST = auto()
    """The boot has failed, and waiting for long would not help."""
    MISSING = auto()
    """The boot has failed, unless it appears by the deadline: a file system check takes time."""
    AWAITED = auto()
    """It depends on a pod: the trial waits for it, but never fails by it."""
    EXCUSED = auto()
    """Somebody removed it."""
    HARMLESS = auto()
    """The item holds, even if it is pinned."""


def _fails_trial(weight: _Severity) -> bool:
    return weight in {_Severity.LOST, _Severity.MISSING}


class _Difference(NamedTuple):
    item: BaselineItem
    weight: _Severity
    words: str
    is_proof: bool = False
    """False if a slow check, a server or a dying disk could explain it too."""
    stops_work: bool = False


def build_host_checks(
    baseline: Baseline, state: HostState, *, strict: Collection[str], pinned: tuple[str, ...]
) -> tuple[Check, ...]:
    """Compare one sample of the host with an amended baseline: one check for each kind.

    `strict` are the checks whose losses came with this boot.
    """
    check = partial(_check_items, state=state, strict=strict, pinned=pinned)
    return (
        check(CheckName.DEVICES, baseline.devices, _compare_devices),
        check(CheckName.MOUNTS, baseline.mounts, _compare_mounts),
        check(CheckName.RAIDS, baseline.raids, _compare_raids),
        _check_kernel_health(baseline.kernel_health, state),
    )


def _check_items(
    name: CheckName,
    items: Sequence[_P],
    compare: Callable[[Sequence[_P], HostState], Iterable[_Difference] | Unknown],
    *,
    state: HostState,
    strict: Collection[str],
    pinned: tuple[str, ...],
) -> Check:
    if not items:
        return make_check(name, idle=NOT_IN_BASELINE)
    differences = compare(items, state)
    if isinstance(differences, Unknown):
        return make_check(name, undecided=[f"{name}: {differences.why}"])
    failed, awaited, notes, clear, stopping = [], [], [], [], []
    has_proof = False
    for item, weight, words, is_proof, stops_work in sorted(
        differences, key=lambda x: not x.stops_work
    ):
        is_pinned = weight is not _Severity.HARMLESS and item_matches_any_pattern(item, pinned)
        if is_pinned or (name in strict and _fails_trial(weight)):
            failed.append(BrokenItemFinding(item.subject, words))
            has_proof |= is_proof
            if weight is _Severity.LOST:
                clear.append(item.subject)
            if stops_work:
                stopping.append(item.subject)
        elif name in strict and weight is _Severity.AWAITED:
            awaited.append(words)
        else:
            notes.append(words)
    return replace(
        make_check(name, failed, notes, awaited, waits=True),
        clear=tuple(clear),
        is_proof=has_proof,
        stops_work=tuple(stopping),
    )


# --- devices ------------------------------------------------------------------------------------


def _compare_devices(
    items: Sequence[DeviceDriver], state: HostState
) -> list[_Difference] | Unknown:
    """Compare devices by model and number, because their addresses may have changed."""
    if isinstance(state.devices, Unknown):
        return state.devices
    present, differences = group_devices_by_model(state.devices), []
    for expected in items:
        devices, had = present.get(expected.model, []), " or ".join(expected.drivers)
        useless = {"", _NO_SUBSTITUTE} if "nvidia" in expected.drivers else {""}
        without = [device for device in devices if device.driver in useless]
        working = [device.driver for device in devices if device.driver not in useless]
        name = f"device {expected.model}"
        if len(working) < expected.count and len(without) > expected.others:
            places = ", ".join(device.address for device in without)
            now = " or ".join(sorted({device.driver or "no driver" for device in without}))
            words = f"{name} at {places} has {now}, had {had}"
            weight = (
                _Severity.MISSING if expected.model.startswith(_SLOW_DEVICES) else _Severity.LOST
            )
            if expected.is_from_pod:
                weight, words = _Severity.AWAITED, f"{words}, which a pod loads"
        elif len(working) < expected.count:
            weight = _Severity.EXCUSED
            words = f"{name}: {expected.count - len(working)} of {expected.count} are gone"
        elif set(working).isdisjoint(expected.drivers):
            weight = _Severity.HARMLESS
            words = f"{name} has {' or '.join(sorted(set(working)))}, had {had}"
        else:
            continue
        differences.append(_Difference(expected, weight, words, is_proof=_fails_trial(weight)))
    return differences


# --- mounts -------------------------------------------------------------------------------------


def _compare_mounts(items: Sequence[HostMount], state: HostState) -> list[_Difference] | Unknown:
    if isinstance(state.mounts, Unknown):
        return state.mounts
    if isinstance(state.boot_mounts, Unknown):
        return state.boot_mounts
    present, pools = (
        index_by_mount_point(state.mounts),
        {zfs_pool_name(mount) for mount in state.mounts},
    )
    declared = {mount.place: mount.options for mount in state.boot_mounts}
    # Where something is listed but not present, an automount has taken over.
    wanted = {*declared} | ({*_BOOT_PLACES} - {mount.place for mount in state.mounts})
    differences = []
    for expected in items:
        mount = present.get(expected.place)
        name = f"file system {mask_secrets(expected.place)} ({expected.file_system})"
        is_needed = expected.place in declared and not expected.is_remote
        if mount is None:
            weight, why = _classify_missing_mount(expected, expected.place in wanted, pools)
            words = f"{name} is not mounted{why}"
            differences.append(_Difference(expected, weight, words, stops_work=is_needed))
        elif expected.is_writable and mount.is_read_only:
            is_wanted = "ro" in declared.get(expected.place, ())
            weight = _Severity.EXCUSED if is_wanted else _Severity.LOST
            words = f"{name} is read-only, was writable"
            # The root file system is needed, whether or not fstab lists it.
            stops_work = (is_needed or expected.place == "/") and not is_wanted
            differences.append(_Difference(expected, weight, words, not is_wanted, stops_work))
    return differences


def _classify_missing_mount(
    expected: HostMount,
    is_wanted: bool,  # noqa: FBT001  a fact, not a switch
    pools: set[str],
) -> tuple[_Severity, str]:
    """Return what it means that a file system is not mounted, and the end of the sentence."""
    if expected.pool:
        if expected.pool in pools:
            return _Severity.EXCUSED, f", but other datasets of the pool {expected.pool} are"
        return _Severity.MISSING, f", nor is any other dataset of the pool {expected.pool}"
    if not is_wanted:
        return _Severity.EXCUSED, ", and neither /etc/fstab nor a unit asks for it any more"
    return _Severity.MISSING, "; its server may be down" if expected.is_remote else ""


# --- RAIDs --------------------------------------------------------------------------------------


def _compare_raids(items: Sequence[RaidMembers], state: HostState) -> list[_Difference] | Unknown:
    if isinstance(state.raids, Unknown):
        return state.raids
    if isinstance(state.boot_raids, Unknown):
        return state.boot_raids
    present, differences = {array.uuid: array for array in state.raids}, []
    for expected in items:
        array = present.get(expected.uuid)
        if array is None:
            weight = _Severity.MISSING
            words = f"RAID {expected.name} ({expected.level}, {expected.uuid}) is not running"
            if expected.uuid not in state.boot_raids:  # a script may make a new one at each boot
                weight, words = _Severity.EXCUSED, f"{words}, and mdadm.conf does not list it"
        elif len(array.in_sync) < min(expected.count, array.size):
            weight = _Severity.LOST
            words = (
                f"RAID {array.name} ({array.level}) has {len(array.in_sync)} of {array.size} "
                f"members in sync ({', '.join(array.in_sync) or 'none'}), had {expected.count}"
            )
            if array.is_rebuilding:
                weight, words = _Severity.HARMLESS, f"{words}; it is being rebuilt"
        else:
            continue
        differences.append(_Difference(expected, weight, words))
    return differences


# --- the kernel ---------------------------------------------------------------------------------


def _check_kernel_health(items: Sequence[AbsentKernelFault], state: HostState) -> Check:
    """Fail on a fault that the last good boot did not have, in a trial or not.

    A paused virtual machine has a soft lockup too, and goes on unharmed. So that is no proof, and
    counts only on the first day of a boot.
    """
    if not items or not state.kernel:
        return make_check(CheckName.KERNEL, idle=NOT_IN_BASELINE)
    if isinstance(state.kernel, Unknown):
        return make_check(CheckName.KERNEL, undecided=[f"kernel: {state.kernel.why}"])
    expected = {item.fault: item for item in items}
    failed, notes, has_proof = [], [], False
    for event in (*KERNEL_FAULTS, *KERNEL_WARNINGS):
        if evidence := event.find_evidence(state.kernel):
            words = (
                f"kernel {event.name} in this boot ({', '.join(evidence)}): see «journalctl -k»"
            )
            is_soft = event.name == "lockup" and not dict(state.kernel).get("hardlockup_count")
            if event.name in expected and not (is_soft and state.is_up_for_a_day):
                has_proof |= not is_soft
                failed.append(BrokenItemFinding(expected[event.name].subject, words))
            else:
                notes.append(words)
    check = make_check(CheckName.KERNEL, failed, notes, conclusive=bool(failed))
    return replace(check, is_proof=has_proof)
