"""Writes one sentence about what the next boot will change."""

from collections.abc import Mapping, Sequence
from typing import Final

from trialboot.core.status_enums import ChangeArea
from trialboot.core.update.next_boot_change import Change, ChangeKind

NOTHING: Final = "The next boot changes nothing."
NOTHING_SEEN: Final = "The next boot changes nothing that could be seen."
"""Used if a part could not be read, so that changes may be missing."""
USED_LATELY: Final = "used lately"
"""The state of a module that this node needs, but has not loaded now."""
_MAX_NAMES: Final = 3
_BROKEN: Final = (ChangeKind.GRUB_MISFIT, ChangeKind.LOADER_DAMAGED, ChangeKind.LOADER_REVOKED)


def format_count(number: int, thing: str) -> str:
    """Return a number of things: `1 file`, `2 files`."""
    return f"{number} {thing}{'' if number == 1 else 's'}"


def format_truncated_name_list(names: Sequence[str]) -> str:
    """Return the first of these names: `a, b, c, …`."""
    return ", ".join(names[:_MAX_NAMES]) + (", …" if len(names) > _MAX_NAMES else "")


def summarize_changes(rows: Sequence[Change]) -> str:
    """Return the sentence: first what changes, then, after a semicolon, what will be missing."""
    if not rows:
        return NOTHING
    of = {kind: [row for row in rows if row.kind is kind] for kind in ChangeKind}
    only_loader = all(row.area is ChangeArea.LOADER for row in rows)
    nothing = "changes nothing" if only_loader else "changes what is listed below"
    parts = list(filter(None, _build_change_clauses(of))) or [nothing]
    head = f"{', '.join(parts[:-1])} and {parts[-1]}" if len(parts) > 1 else parts[0]
    text = "; ".join([f"The next boot {head}", *filter(None, _build_warning_clauses(of))])
    return text if text.endswith("…") else f"{text}."


_Rows = Mapping[ChangeKind, Sequence[Change]]


def _build_change_clauses(of: _Rows) -> list[str]:
    return [
        *(
            f"switches the kernel {row.before} → {row.after}"
            for row in of[ChangeKind.KERNEL_SWITCHED]
        ),
        *(f"loads a rebuilt {row.subject}" for row in of[ChangeKind.KERNEL_REBUILT]),
        "loads another device tree" if of[ChangeKind.DEVICE_TREE] else "",
        _describe_module_changes(of),
        _describe_driver_changes(of),
        _describe_firmware_changes(of),
        _describe_initrd_changes(of),
        "starts another boot loader" if of[ChangeKind.LOADER_REPLACED] else "",
        "loads other CPU microcode" if of[ChangeKind.MICROCODE] else "",
        "changes the kernel command line" if of[ChangeKind.COMMAND_LINE] else "",
        _describe_missing_kernel_options(of[ChangeKind.OPTION_LOST]),
        _format_clause_with_count(
            of[ChangeKind.DEVICE_FIRMWARE], "activates firmware that waits in", "device"
        ),
        _format_clause_with_count(of[ChangeKind.SETTING], "changes", "setting"),
    ]


def _build_warning_clauses(of: _Rows) -> list[str]:
    """Return what will be missing, and what may boot instead."""
    unbuilt = ", ".join(row.subject for row in of[ChangeKind.DKMS_NOT_BUILT])
    firmware = format_truncated_name_list([row.subject for row in of[ChangeKind.FIRMWARE_MISSING]])
    return [
        "but a kernel is staged for kexec, and a reboot may start that one"
        if of[ChangeKind.KEXEC_STAGED]
        else "",
        *(f"but {row.after} boots once before that" for row in of[ChangeKind.ONE_SHOT]),
        *(
            f"but UEFI starts {row.after} first, not this loader"
            for row in of[ChangeKind.BOOT_NEXT]
        ),
        *(f"but {row.subject} is {row.after}" for kind in _BROKEN for row in of[kind]),
        "Secure Boot does not start its kernel, which is not signed"
        if of[ChangeKind.KERNEL_UNSIGNED]
        else "",
        f"dkms has not built {unbuilt} for it" if unbuilt else "",
        _describe_affected_modules(of[ChangeKind.MODULE_MISSING], "missing from it"),
        f"firmware that it asks for is missing: {firmware}" if firmware else "",
        _describe_affected_modules(of[ChangeKind.MODULE_REJECTED], "not signed as it demands"),
        _describe_rehearsal_refusals(of),
        *(
            f"the libraries of {row.module} would not be rolled back"
            for row in of[ChangeKind.MODULE_VERSION]
            if row.why
        ),
    ]


def _describe_rehearsal_refusals(of: _Rows) -> str:
    """Return the refusals of a rehearsal that would make a trial fail."""
    if of[ChangeKind.REHEARSAL_INITRD]:
        return "its kernel cannot use its initrd"
    refused = [*of[ChangeKind.REHEARSAL_REFUSED], *of[ChangeKind.REHEARSAL_REFUSED_HERE]]
    return (
        f"its kernel refuses {format_count(len(refused), 'program')} of the CNI" if refused else ""
    )


def _describe_affected_modules(rows: Sequence[Change], what: str) -> str:
    if not rows:
        return ""
    are = "module is" if len(rows) == 1 else "modules are"
    state = "used" if any(row.before == USED_LATELY for row in rows) else "loaded"
    return (
        f"{len(rows)} {state} {are} {what}: "
        f"{format_truncated_name_list([row.module for row in rows])}"
    )


def _describe_module_changes(of: _Rows) -> str:
    if of[ChangeKind.MODULES_NOT_KNOWN]:
        return "may lack modules that are loaded now (not known)"
    if of[ChangeKind.MODULE_FILES] or of[ChangeKind.MODULE_REBUILT]:
        return "loads other module files"
    newer = [row.module for row in of[ChangeKind.MODULE_VERSION]]
    return f"loads another version of {format_truncated_name_list(newer)}" if newer else ""


def _describe_driver_changes(of: _Rows) -> str:
    if lost := of[ChangeKind.DRIVER_MISSING]:
        return f"has no driver for {format_count(len(lost), 'device')}"
    return _format_clause_with_count(
        of[ChangeKind.DRIVER_SWITCHED], "switches the driver of", "device"
    )


def _describe_firmware_changes(of: _Rows) -> str:
    used = [row.subject for row in of[ChangeKind.FIRMWARE_USED]]
    unused, not_known = of[ChangeKind.FIRMWARE_UNUSED], of[ChangeKind.FIRMWARE_NOT_KNOWN]
    number = len(used) + len(unused) + len(not_known)
    if not number:
        return ""
    total = f"changes {format_count(number, 'firmware file')}"
    if not_known:
        return f"{total} (which of them this host uses is not known)"
    if not used:
        return f"{total} (none that a loaded module names)"
    if not unused:
        return f"{total} ({format_truncated_name_list(used)}) that this host uses"
    return (
        f"{total}, of which this host uses {format_count(len(used), 'file')} "
        f"({format_truncated_name_list(used)})"
    )


def _describe_initrd_changes(of: _Rows) -> str:
    if of[ChangeKind.INITRD_MISSING]:
        return "has no initrd"
    if of[ChangeKind.INITRD_LEFT_OUT]:
        return "is started without its initrd"
    if damaged := of[ChangeKind.INITRD_DAMAGED]:
        return f"loads an initrd that is {damaged[0].after}"
    if of[ChangeKind.INITRD_REBUILT]:
        return "loads a changed initrd"
    return "loads an initrd that is older than its parts" if of[ChangeKind.INITRD_STALE] else ""


def _describe_missing_kernel_options(lost: Sequence[Change]) -> str:
    if not lost:
        return ""  # the list below shows options that are new
    names = format_truncated_name_list([row.subject for row in lost])
    return f"lacks {format_count(len(lost), 'kernel option')} that a CNI may need ({names})"


def _format_clause_with_count(rows: Sequence[Change], verb: str, thing: str) -> str:
    return f"{verb} {format_count(len(rows), thing)}" if rows else ""
