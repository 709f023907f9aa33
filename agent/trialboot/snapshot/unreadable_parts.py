"""Lists what a snapshot could not see of the next boot."""

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.kernel_command_line import get_argument_value
from trialboot.core.menus.booted_entry import (
    find_booted_candidate_fingerprint,
    was_booted_from_known_good_entry,
)
from trialboot.core.menus.menu import FIRMWARE_WORD, Menu
from trialboot.core.update.host_snapshot import BootSetDetails
from trialboot.host.file_systems.bind_mounts import (
    did_trialboot_run_in_initrd,
    list_kept_trees_not_bind_mounted,
)
from trialboot.snapshot.boot_set_details import NextBootContext


def describe_unreadable_parts(
    context: NextBootContext, base: BootSetDetails | Unknown, after: BootSetDetails | Unknown
) -> tuple[str, ...]:
    """Return what could not be read and might show more changes: the list may be incomplete."""
    taken = context.snapshot
    parts: list[tuple[str, object]] = [
        ("modules in use", taken.modules),
        ("interfaces", taken.equipment.interfaces),
        ("UEFI BootNext", taken.boot_next),
        ("boot loader", taken.programs),
        ("dkms", taken.dkms),
        ("settings", taken.settings),
    ]
    for when, detail in (("before", base), ("next", after)):
        if isinstance(detail, BootSetDetails):
            parts += [
                (f"drivers of devices, {when}", detail.modules.drivers),
                (f"kernel options, {when}", detail.options),
                (f"microcode, {when}", detail.microcode),
            ]
    unknown = [f"{name}: {part.why}" for name, part in parts if isinstance(part, Unknown)]
    unread = () if isinstance(after, Unknown) else after.modules.unread
    return (*_missing_bind_mount_warnings(context), *unknown, *taken.equipment.unread, *unread)


def _missing_bind_mount_warnings(context: NextBootContext) -> tuple[str, ...]:
    """Return which trees of the running known-good may not be the kept ones; or nothing."""
    line, menu = context.kernel.command_line, context.menu
    selected = menu.booted if isinstance(menu, Menu) else ""
    is_ours = was_booted_from_known_good_entry(line, selected) is not False
    is_ours |= bool(find_booted_candidate_fingerprint(line, selected))
    if not is_ours or isinstance(get_argument_value(line, FIRMWARE_WORD), Unknown):
        return ()
    if did_trialboot_run_in_initrd(context.host):
        why = "some may be the packages' own (dmesg | grep trialboot)"
        return tuple(
            f"{kind} of the known-good that runs: {why}"
            for kind in list_kept_trees_not_bind_mounted(context.host)
        )
    why = "its initrd runs no hook of initramfs-tools or dracut, so they may be the packages' own"
    return (f"firmware and modules of the known-good that runs: {why}",)
