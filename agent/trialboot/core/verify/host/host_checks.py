"""Compares the host's devices, mounts, RAIDs and kernel with the contract.

A driver, mount or member that a boot lacks from its start fails that boot. One that is removed
later is a note, and the next contract no longer has the line. A pinned line always fails.
"""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import replace
from enum import Enum, auto
from functools import partial
from typing import Final, NamedTuple, TypeVar

from trialboot.core.facts import Unknown
from trialboot.core.verify.check_name import CheckName
from trialboot.core.verify.learned.contract import Contract, promise_matches_any_pattern
from trialboot.core.verify.learned.host_promises import (
    KERNEL_FAULTS,
    KERNEL_WARNINGS,
    DeviceDriver,
    HostMount,
    KernelHealth,
    RaidMembers,
    group_devices_by_model,
    index_by_mount_point,
    zfs_pool_name,
)
from trialboot.core.verify.learned.promises import Promise
from trialboot.core.verify.sample.host_facts import HostState
from trialboot.core.verify.verdict import UNPROMISED, Check, Finding, make_check

_P = TypeVar("_P", bound=Promise)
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
    """The promise holds, even if it is pinned."""


def _fails_trial(weight: _Severity) -> bool:
    return weight in {_Severity.LOST, _Severity.MISSING}


class _Difference(NamedTuple):
    promise: Promise
    weight: _Severity
    words: str
    is_proof: bool = False
    """False if a slow check, a server or a dying disk could explain it too."""


def build_host_checks(
    contract: Contract, state: HostState, *, strict: Collection[str], pinned: tuple[str, ...]
) -> tuple[Check, ...]:
    """Compare one sample of the host with an amended contract: one check for each kind.

    `strict` are the checks whose losses came with this boot.
    """
    check = partial(_check_promises, state=state, strict=strict, pinned=pinned)
    return (
        check(CheckName.DEVICES, contract.devices, _compare_devices),
        check(CheckName.MOUNTS, contract.mounts, _compare_mounts),
        check(CheckName.RAIDS, contract.raids, _compare_raids),
        _check_kernel_health(contract.kernel_health, state),
    )


def _check_promises(
    name: CheckName,
    promises: Sequence[_P],
    compare: Callable[[Sequence[_P], HostState], Iterable[_Difference] | Unknown],
    *,
    state: HostState,
    strict: Collection[str],
    pinned: tuple[str, ...],
) -> Check:
    if not promises:
        return make_check(name, idle=UNPROMISED)
    differences = compare(promises, state)
    if isinstance(differences, Unknown):
        return make_check(name, undecided=[f"{name}: {differences.why}"])
    failed, awaited, notes, clear = [], [], [], []
    has_proof = False
    for promise, weight, words, is_proof in differences:
        is_pinned = weight is not _Severity.HARMLESS and promise_matches_any_pattern(
            promise, pinned
        )
        if is_pinned or (name in strict and _fails_trial(weight)):
            failed.append(Finding(promise.subject, words))
            has_proof |= is_proof
            if weight is _Severity.LOST:
                clear.append(promise.subject)
        elif name in strict and weight is _Severity.AWAITED:
            awaited.append(words)
        else:
            notes.append(words)
    return replace(
        make_check(name, failed, notes, awaited, waits=True),
        clear=tuple(clear),
        is_proof=has_proof,
    )


# --- devices ------------------------------------------------------------------------------------


def _compare_devices(
    promises: Sequence[DeviceDriver], state: HostState
) -> list[_Difference] | Unknown:
    """Compare devices by model and number, because their addresses may have changed."""
    if isinstance(state.devices, Unknown):
        return state.devices
    present, differences = group_devices_by_model(state.devices), []
    for promised in promises:
        devices, had = present.get(promised.model, []), " or ".join(promised.drivers)
        useless = {"", _NO_SUBSTITUTE} if "nvidia" in promised.drivers else {""}
        without = [device for device in devices if device.driver in useless]
        working = [device.driver for device in devices if device.driver not in useless]
        name = f"device {promised.model}"
        if len(working) < promised.count and len(without) > promised.others:
            places = ", ".join(device.address for device in without)
            now = " or ".join(sorted({device.driver or "no driver" for device in without}))
            words = f"{name} at {places} has {now}, had {had}"
            weight = (
                _Severity.MISSING if promised.model.startswith(_SLOW_DEVICES) else _Severity.LOST
            )
            if promised.is_from_pod:
                weight, words = _Severity.AWAITED, f"{words}, which a pod loads"
        elif len(working) < promised.count:
            weight = _Severity.EXCUSED
            words = f"{name}: {promised.count - len(working)} of {promised.count} are gone"
        elif set(working).isdisjoint(promised.drivers):
            weight = _Severity.HARMLESS
            words = f"{name} has {' or '.join(sorted(set(working)))}, had {had}"
        else:
            continue
        differences.append(_Difference(promised, weight, words, is_proof=_fails_trial(weight)))
    return differences


# --- mounts -------------------------------------------------------------------------------------


def _compare_mounts(
    promises: Sequence[HostMount], state: HostState
) -> list[_Difference] | Unknown:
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
    for promised in promises:
        mount = present.get(promised.place)
        name = f"file system {promised.place} ({promised.file_system})"
        if mount is None:
            weight, why = _classify_missing_mount(promised, promised.place in wanted, pools)
            differences.append(_Difference(promised, weight, f"{name} is not mounted{why}"))
        elif promised.is_writable and mount.is_read_only:
            is_wanted = "ro" in declared.get(promised.place, ())
            weight = _Severity.EXCUSED if is_wanted else _Severity.LOST
            differences.append(
                _Difference(
                    promised, weight, f"{name} is read-only, was writable", is_proof=not is_wanted
                )
            )
    return differences


def _classify_missing_mount(
    promised: HostMount,
    is_wanted: bool,  # noqa: FBT001  a fact, not a switch
    pools: set[str],
) -> tuple[_Severity, str]:
    """Return what it means that a file system is not mounted, and the end of the sentence."""
    if promised.pool:
        if promised.pool in pools:
            return _Severity.EXCUSED, f", but other datasets of the pool {promised.pool} are"
        return _Severity.MISSING, f", nor is any other dataset of the pool {promised.pool}"
    if not is_wanted:
        return _Severity.EXCUSED, ", and neither /etc/fstab nor a unit asks for it any more"
    return _Severity.MISSING, "; its server may be down" if promised.is_remote else ""


# --- RAIDs --------------------------------------------------------------------------------------


def _compare_raids(
    promises: Sequence[RaidMembers], state: HostState
) -> list[_Difference] | Unknown:
    if isinstance(state.raids, Unknown):
        return state.raids
    if isinstance(state.boot_raids, Unknown):
        return state.boot_raids
    present, differences = {array.uuid: array for array in state.raids}, []
    for promised in promises:
        array = present.get(promised.uuid)
        if array is None:
            weight = _Severity.MISSING
            words = f"RAID {promised.name} ({promised.level}, {promised.uuid}) is not running"
            if promised.uuid not in state.boot_raids:  # a script may make a new one at each boot
                weight, words = _Severity.EXCUSED, f"{words}, and mdadm.conf does not list it"
        elif len(array.in_sync) < min(promised.count, array.size):
            weight = _Severity.LOST
            words = (
                f"RAID {array.name} ({array.level}) has {len(array.in_sync)} of {array.size} "
                f"members in sync ({', '.join(array.in_sync) or 'none'}), had {promised.count}"
            )
            if array.is_rebuilding:
                weight, words = _Severity.HARMLESS, f"{words}; it is being rebuilt"
        else:
            continue
        differences.append(_Difference(promised, weight, words))
    return differences


# --- the kernel ---------------------------------------------------------------------------------


def _check_kernel_health(promises: Sequence[KernelHealth], state: HostState) -> Check:
    """Fail on a fault that the last good boot did not have, in a trial or not.

    A paused virtual machine has a soft lockup too, and goes on unharmed. So that is no proof, and
    counts only on the first day of a boot.
    """
    if not promises or not state.kernel:
        return make_check(CheckName.KERNEL, idle=UNPROMISED)
    if isinstance(state.kernel, Unknown):
        return make_check(CheckName.KERNEL, undecided=[f"kernel: {state.kernel.why}"])
    promised = {promise.fault: promise for promise in promises}
    failed, notes, has_proof = [], [], False
    for event in (*KERNEL_FAULTS, *KERNEL_WARNINGS):
        if evidence := event.find_evidence(state.kernel):
            words = (
                f"kernel {event.name} in this boot ({', '.join(evidence)}): see «journalctl -k»"
            )
            is_soft = event.name == "lockup" and not dict(state.kernel).get("hardlockup_count")
            if event.name in promised and not (is_soft and state.is_up_for_a_day):
                has_proof |= not is_soft
                failed.append(Finding(promised[event.name].subject, words))
            else:
                notes.append(words)
    check = make_check(CheckName.KERNEL, failed, notes, conclusive=bool(failed))
    return replace(check, is_proof=has_proof)
