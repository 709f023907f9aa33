"""Lists what the next boot changes, and rates each change by what this host uses now."""

from collections.abc import Iterable, Iterator
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import ChangeRisk
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.core.update.boot_loader_changes import (
    boot_program_changes,
    changes_for_unsigned_kernel,
)
from trialboot.core.update.disabled_modules import (
    changes_for_blacklisted_modules,
    changes_for_lost_controllers,
    find_essential_drivers,
)
from trialboot.core.update.firmware_changes import changes_for_missing_firmware, firmware_changes
from trialboot.core.update.host_snapshot import BootSetDetails, FactsOutsideBootSet, Snapshot
from trialboot.core.update.kernel_config import CNI_OPTIONS
from trialboot.core.update.module_changes import dkms_changes, driver_changes, module_changes
from trialboot.core.update.modules_and_devices import BootTimeSetting, Module
from trialboot.core.update.next_boot_change import (
    NOT_SET,
    Change,
    ChangeKind,
    make_change,
    sort_by_risk,
)
from trialboot.core.update.part import GONE, mask_command_line
from trialboot.core.update.pre_checks import (
    BLACKLISTED,
    SWITCHED_OFF,
    pre_check_failure_for_change,
)
from trialboot.core.update.running_kernel import Kernel

# These options only control how modules are checked on loading: they affect no CNI program.
_MODULE_CHECK_OPTIONS: Final = frozenset({"MODVERSIONS", "MODULE_SIG", "MODULE_SIG_FORCE"})
_INITRD_OF: Final = "initrd of "
_EMPTY_INITRD: Final = (ChangeKind.INITRD_DAMAGED, "empty")
_REMOVED: Final = (
    (ChangeKind.MODULE_MISSING, BLACKLISTED),
    (ChangeKind.OPTION_LOST, SWITCHED_OFF),
)
# Network and panic sysctls: a change to one of these is a caution instead of a notice.
_NETWORK_SETTINGS: Final = ("net.", "kernel.unprivileged_bpf", "kernel.panic")

_PACKAGE_HINT: Final = "is a package such as linux-modules-extra missing?"
_BUILD_HINT: Final = "has DKMS built it? «dkms status» shows that; it needs the kernel's headers"

_NO_OTHERS: Final = FactsOutsideBootSet()

# Files that the boot itself does not read. The files of GRUB and of initrds are input to
# generators, whose output is compared. A CNI's files are read for each pod, and Calico renews a
# token there.
_NOT_READ_AT_BOOT: Final = (
    *("file /etc/default/grub", "file /etc/initramfs-tools/", "file /etc/dracut.conf.d/"),
    "file /etc/cni/net.d/",
)
_NEWER_FOLDERS: Final = (
    "file /etc/NetworkManager/",
    "file /etc/firewalld/",
    "file /etc/sysconfig/network-scripts/",
)
"""An older `BootSetDetails` lacks these. Their files are not new after an upgrade of ours."""


def list_boot_changes(
    before: BootSetDetails,
    after: BootSetDetails,
    taken: Snapshot,
    ahead: FactsOutsideBootSet = _NO_OTHERS,
) -> tuple[Change, ...]:
    """List what booting `after` instead of `before` changes, most dangerous first.

    The risk of a change depends on what this host uses now, as `taken` shows it.
    """
    essential = find_essential_drivers(taken, ahead)
    lacking = [*changes_for_missing_firmware(before, after, taken.modules, essential)]
    rows = [
        *_kernel_changes(before, after),
        *module_changes(before, after, taken, ahead.used_modules),
        *driver_changes(before, after, taken),
        *firmware_changes(before, after, taken.modules),
        *lacking,
        *changes_for_blacklisted_modules(before, after, taken, ahead),
        *changes_for_lost_controllers(before, after, ahead),
        *_device_tree_changes(before, after),
        *_initrd_changes(before, after),
        *_microcode_changes(before, after),
        *_command_line_changes(before, after),
        *_kernel_config_changes(before, after),
        *dkms_changes(before, after, taken, ahead.used_modules),
    ]
    if rows:
        # These two need another change: the known-good may have proved itself while stale.
        if ahead.stale and not isinstance(ahead.stale, Unknown):
            older = f"older than {', '.join(ahead.stale)}"
            subject = f"{_INITRD_OF}{after.boot_set.release}"
            rows.append(make_change(ChangeKind.INITRD_STALE, subject, "up to date", older))
        if ahead.fell_back:
            what = ("default", "an entry by name", "the first one")
            rows.append(make_change(ChangeKind.FIRST_ENTRY, *what, why=ahead.fell_back))
    rows += changes_for_unsigned_kernel(ahead.signed, after.boot_set.release)
    rows += boot_program_changes(ahead.programs_then, taken.programs)
    rows += _changes_outside_boot_set(ahead, taken)
    return sort_by_risk(tuple(rows))


def list_failed_pre_checks(rows: Iterable[Change]) -> tuple[str, ...]:
    """Return why a boot set must not be tried: the pre-checks that failed.

    Only certain failures count: a module that this node's network, storage or accelerators use
    and that the next kernel has neither as a file, nor built in, nor under another name, or
    that DKMS has not built, or that is blacklisted; no firmware for the uplink or the root disk;
    a lost cgroup controller; a missing or empty initrd; a refusal by the next kernel in a
    rehearsal; and anything that keeps the kernel from starting.
    """
    found = []
    for row in rows:
        if (row.kind, row.after) in _REMOVED:
            found.append(f"{row.subject} is {row.after} in the next boot ({row.why})")
        elif row.kind is ChangeKind.FIRMWARE_MISSING and row.risk is ChangeRisk.DANGER:
            hint = "install a firmware package that has it"
            found.append(f"the firmware {row.subject} is {row.after} ({row.why}); {hint}")
        elif row.kind is ChangeKind.MODULE_MISSING and row.risk is ChangeRisk.DANGER:
            hint = _BUILD_HINT if row.is_out_of_tree else _PACKAGE_HINT
            found.append(f"{row.subject} is missing from the next kernel ({row.why}); {hint}")
        elif row.kind is ChangeKind.DKMS_NOT_BUILT and row.module:
            found.append(
                f"{row.subject}: {row.why}, whose own {row.module} would replace the one in use; "
                "build it («dkms status»), or remove its package if the kernel's own will do"
            )
        elif row.kind is ChangeKind.INITRD_MISSING or (row.kind, row.after) == _EMPTY_INITRD:
            # Unless it is given the release, update-initramfs skips a missing initrd.
            release = row.subject.removeprefix(_INITRD_OF)
            found.append(
                f"the {row.subject} is {row.after}: rebuild it (update-initramfs -u -k "
                f"{release}, or dracut -f --kver {release}), and then the boot menu (update-grub)"
            )
        elif why := pre_check_failure_for_change(row):
            found.append(why)
    return tuple(found)


# --- kernel, initrd, command line -------------------------------------------------------------


def _kernel_changes(before: BootSetDetails, after: BootSetDetails) -> Iterator[Change]:
    old, new = before.boot_set, after.boot_set
    if old.release != new.release:
        yield make_change(ChangeKind.KERNEL_SWITCHED, "release", old.release, new.release)
    elif old.kernel != new.kernel:
        builds = (before.build, after.build)
        known = all(builds) and builds[0] != builds[1]
        before_after = builds if known else ("as before", "rebuilt")
        yield make_change(ChangeKind.KERNEL_REBUILT, f"image of {new.release}", *before_after)


def _device_tree_changes(before: BootSetDetails, after: BootSetDetails) -> Iterator[Change]:
    old, new = before.boot_set.devicetree, after.boot_set.devicetree
    if old != new:
        then, now = (each[:12] or "the firmware's" for each in (old, new))
        why = "it tells the kernel which hardware there is"
        yield make_change(ChangeKind.DEVICE_TREE, "device tree", then, now, why=why)


def _initrd_changes(before: BootSetDetails, after: BootSetDetails) -> Iterator[Change]:
    old, new = before.boot_set, after.boot_set
    subject = f"{_INITRD_OF}{new.release}"
    if old.initrd and not new.initrd:
        why = "the host boots with one now"
        if after.has_second_start:
            yield make_change(
                ChangeKind.INITRD_LEFT_OUT, subject, "there", "left out", ChangeRisk.DANGER, why
            )
        else:
            yield make_change(
                ChangeKind.INITRD_MISSING, subject, "there", "missing", ChangeRisk.DANGER, why
            )
    elif after.initrd_damage and old.initrd != new.initrd:
        why = "was /boot full when it was made?"
        yield make_change(
            ChangeKind.INITRD_DAMAGED,
            subject,
            "whole",
            after.initrd_damage,
            ChangeRisk.DANGER,
            why,
        )
    elif old.release == new.release and old.initrd != new.initrd:
        how = "with other firmware" if after.has_kept_initrd else "rebuilt"
        yield make_change(ChangeKind.INITRD_REBUILT, subject, "as before", how)


def _microcode_changes(before: BootSetDetails, after: BootSetDetails) -> Iterator[Change]:
    if isinstance(before.microcode, Unknown) or isinstance(after.microcode, Unknown):
        return
    old, new = dict(before.microcode), dict(after.microcode)
    for name in sorted({*old, *new}):
        if old.get(name) != new.get(name):
            hashes = (old.get(name, "absent")[:12], new.get(name, "absent")[:12])
            why = _describe_microcode_revision(before, after)
            yield make_change(ChangeKind.MICROCODE, name.rpartition("/")[2], *hashes, why=why)


def _describe_microcode_revision(before: BootSetDetails, after: BootSetDetails) -> str:
    old, new = (boot.microcode_revision.partition(" ")[2] for boot in (before, after))
    if not (old and new):
        return ""
    return (
        "not for this CPU" if old == new else f"for this CPU {old} → {new}".replace(GONE, "none")
    )


def _command_line_changes(before: BootSetDetails, after: BootSetDetails) -> Iterator[Change]:
    old, new = before.boot_set.command_line, after.boot_set.command_line
    if old != new:
        shown = mask_command_line(old), mask_command_line(new)
        yield make_change(ChangeKind.COMMAND_LINE, "command line", *shown)


def _kernel_config_changes(before: BootSetDetails, after: BootSetDetails) -> Iterator[Change]:
    if before.boot_set.kernel == after.boot_set.kernel:
        return
    if isinstance(before.options, Unknown) or isinstance(after.options, Unknown):
        return
    old, new = dict(before.options), dict(after.options)
    for name in sorted({*old, *new} & {*CNI_OPTIONS}):
        then, now = old.get(name, "n"), new.get(name, "n")
        if then != now:
            if then in {"y", "m"} and now == "n" and name not in _MODULE_CHECK_OPTIONS:
                yield make_change(
                    ChangeKind.OPTION_LOST,
                    name,
                    then,
                    now,
                    ChangeRisk.CAUTION,
                    "a CNI may need it",
                )
            else:
                yield make_change(ChangeKind.OPTION_CHANGED, name, then, now, ChangeRisk.NOTICE)


# --- changes outside the boot set ---------------------------------------------------------------


def _changes_outside_boot_set(ahead: FactsOutsideBootSet, taken: Snapshot) -> Iterator[Change]:
    if isinstance(taken.kernel, Kernel) and taken.kernel.kexec_staged:
        why = "«systemctl reboot» may start that kernel; which one it is is not known"
        what = ("kexec", "nothing staged", "a kernel is staged")
        yield make_change(ChangeKind.KEXEC_STAGED, *what, ChangeRisk.DANGER, why)
    if ahead.once:
        why = "it boots once, and was not compared"
        yield make_change(
            ChangeKind.ONE_SHOT, "one-shot", "none", f"«{ahead.once}»", ChangeRisk.DANGER, why
        )
    if taken.boot_next and isinstance(taken.boot_next, str):
        why = "UEFI starts it once, instead of this loader"
        what = ("UEFI BootNext", "this loader", taken.boot_next)
        yield make_change(ChangeKind.BOOT_NEXT, *what, ChangeRisk.DANGER, why)
    for device in taken.equipment.devices:
        if device.stored:
            what = (f"{device.kind} {device.name}", device.running, device.stored)
            yield make_change(ChangeKind.DEVICE_FIRMWARE, *what, why="trialboot cannot undo it")
    yield from _host_config_changes_since_boot(ahead.settings_then, taken.settings, taken.modules)


def _host_config_changes_since_boot(
    then: tuple[BootTimeSetting, ...] | Unknown,
    now: tuple[BootTimeSetting, ...] | Unknown,
    loaded: tuple[Module, ...] | Unknown,
) -> Iterator[Change]:
    if isinstance(then, Unknown) or isinstance(now, Unknown):
        return
    names = set() if isinstance(loaded, Unknown) else {module.name for module in loaded}
    old = {(setting.kind, setting.subject): setting for setting in then}
    new = {(setting.kind, setting.subject): setting for setting in now}
    known = [" ".join(key) for key in old]
    unread = [place for place in _NEWER_FOLDERS if not any(k.startswith(place) for k in known)]
    for kind, subject in sorted({*old, *new}):
        was, is_now = old.get((kind, subject)), new.get((kind, subject))
        is_same = (was and was.value) == (is_now and is_now.value)
        if is_same or f"{kind} {subject}".startswith((*_NOT_READ_AT_BOOT, *unread)):
            continue
        if was and was.source.startswith("/run/"):  # only an older record has these
            continue
        matters = (
            subject.replace("-", "_") in names
            if kind == "blacklist"
            else kind == "sysctl" and subject.startswith(_NETWORK_SETTINGS)
        )
        risk = ChangeRisk.CAUTION if matters else ChangeRisk.NOTICE
        source = is_now.source if is_now else ""
        yield make_change(
            ChangeKind.SETTING,
            f"{kind} {subject}",
            *_format_before_and_after(kind, was, is_now),
            risk,
            source,
        )


def _format_before_and_after(
    kind: str, was: BootTimeSetting | None, now: BootTimeSetting | None
) -> tuple[str, str]:
    if kind != "file":
        return _format_setting_value(was), _format_setting_value(now)
    if was is None or now is None:
        return ("there", "gone") if was else ("absent", "new")
    return was.value[:12], now.value[:12]


def _format_setting_value(setting: BootTimeSetting | None) -> str:
    if setting is None:
        return NOT_SET
    # The name may be all that shows the value to be a secret.
    return mask_secrets(f"{setting.subject}={setting.value}").partition("=")[2] or "set"
