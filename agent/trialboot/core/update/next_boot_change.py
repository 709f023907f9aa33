"""Defines a change of the next boot."""

from collections import Counter
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.python_compat import TextEnum
from trialboot.core.status_enums import ChangeArea, ChangeRisk

MAX_OF_A_KIND: Final = 5000
"""The maximum number of stored changes of one kind and risk: the daemon holds them in memory."""

NOT_SET: Final = "not set"
"""The value of a setting that no file has."""


class ChangeKind(TextEnum):
    """The kind of a change: its area, then the difference. Risk and sentence derive from it.

    These names are stored in records and in the state file: never rename one.
    """

    KERNEL_SWITCHED = "kernel.switched"
    KERNEL_REBUILT = "kernel.rebuilt"
    KERNEL_UNSIGNED = "kernel.unsigned"
    """Secure Boot does not start the next kernel."""
    DEVICE_TREE = "kernel.device_tree"
    MODULES_NOT_KNOWN = "modules.not_known"
    """The modules in use could not be read."""
    MODULE_MISSING = "modules.missing"
    MODULE_RENAMED = "modules.renamed"
    MODULE_VERSION = "modules.version"
    MODULE_REBUILT = "modules.rebuilt"
    MODULE_PARAMETER = "modules.parameter"
    MODULE_UNSIGNED = "modules.unsigned"
    MODULE_REJECTED = "modules.rejected"
    """The module is not signed, and the next kernel loads only signed modules."""
    MODULE_FILES = "modules.files"
    """Other module files have changed, and none of them is known to be in use."""
    DRIVER_MISSING = "drivers.missing"
    DRIVER_SWITCHED = "drivers.switched"
    FIRMWARE_USED = "firmware.used"
    FIRMWARE_MISSING = "firmware.missing"
    """A module of the next kernel asks only for files that do not exist."""
    FIRMWARE_UNUSED = "firmware.unused"
    FIRMWARE_NOT_KNOWN = "firmware.not_known"
    """It is not known whether this host uses the file."""
    INITRD_MISSING = "initrd.missing"
    INITRD_LEFT_OUT = "initrd.left_out"
    """GRUB starts the kernel without the initrd, and with it only after a failure."""
    INITRD_DAMAGED = "initrd.damaged"
    INITRD_REBUILT = "initrd.rebuilt"
    INITRD_STALE = "initrd.stale"
    MICROCODE = "microcode.changed"
    COMMAND_LINE = "command_line.changed"
    OPTION_LOST = "options.lost"
    OPTION_CHANGED = "options.changed"
    DKMS_NOT_BUILT = "dkms.not_built"
    DKMS_VERSION = "dkms.version"
    DEVICE_FIRMWARE = "devices.firmware"
    SETTING = "settings.changed"
    KEXEC_STAGED = "loader.kexec_staged"
    ONE_SHOT = "loader.one_shot"
    BOOT_NEXT = "loader.boot_next"
    FIRST_ENTRY = "loader.first_entry"
    """The default names no entry, so the first one boots."""
    LOADER_REPLACED = "loader.replaced"
    """The next boot starts a different shim or GRUB than this boot did."""
    LOADER_DAMAGED = "loader.damaged"
    LOADER_REVOKED = "loader.revoked"
    """shim refuses the program, because SBAT has revoked its generation."""
    GRUB_MISFIT = "loader.grub_misfit"
    """GRUB and the modules that it loads are from different builds."""
    REHEARSAL_INITRD = "rehearsal.initrd"
    """The next kernel cannot use the initrd that it would get."""
    REHEARSAL_REFUSED = "rehearsal.refused"
    """The next kernel refuses a program of the CNI's image that is in use."""
    REHEARSAL_REFUSED_HERE = "rehearsal.refused_here"
    """The next kernel refuses a program that the CNI compiles on this node."""
    REHEARSAL_LOST = "rehearsal.lost"
    """The next kernel cannot do something else that this node's network does now."""
    NOT_RECORDED = "not_recorded"
    """The change is from a record that has no kinds."""

    @property
    def area(self) -> ChangeArea:
        """The part of a boot that the change is in."""
        return ChangeArea(self.value.partition(".")[0])


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """One difference between two boots."""

    area: ChangeArea
    subject: str
    before: str
    after: str
    risk: ChangeRisk = ChangeRisk.CAUTION
    why: str = ""
    """Why it is dangerous, or what it means here; or empty."""
    kind: ChangeKind = ChangeKind.NOT_RECORDED
    module: str = ""
    """The module that the change is about; or empty."""
    is_out_of_tree: bool = False
    """That module is missing, and is not built with the kernel."""
    unlisted: int = 0
    """The number of changes for which this row stands; 0 if it is a single one."""


def make_change(  # noqa: PLR0917  a table of rows: the columns have one order
    kind: ChangeKind,
    subject: str,
    before: str,
    after: str,
    risk: ChangeRisk = ChangeRisk.CAUTION,
    why: str = "",
    module: str = "",
) -> Change:
    """Return a change; its area is that of its kind."""
    return Change(
        kind=kind,
        area=kind.area,
        subject=subject,
        before=before,
        after=after,
        risk=risk,
        why=why,
        module=module,
    )


_RISKS = list(ChangeRisk)
_AREAS = list(ChangeArea)


def sort_by_risk(rows: tuple[Change, ...]) -> tuple[Change, ...]:
    """Return changes by risk, the most dangerous first, then by area."""
    return tuple(sorted(rows, key=lambda row: (_RISKS.index(row.risk), _AREAS.index(row.area))))


def limit_changes_per_kind(rows: tuple[Change, ...]) -> tuple[Change, ...]:
    """Return the changes with one row for all that are beyond `MAX_OF_A_KIND`."""
    seen: Counter[tuple[ChangeKind, ChangeRisk]] = Counter()
    kept = []
    for row in rows:
        seen[row.kind, row.risk] += 1
        if seen[row.kind, row.risk] <= MAX_OF_A_KIND:
            kept.append(row)
    rest = (
        replace(
            make_change(kind, f"{more} more", "as now", "changed", risk, "not listed"),
            unlisted=more,
        )
        for (kind, risk), number in seen.items()
        if (more := number - MAX_OF_A_KIND) > 0
    )
    return sort_by_risk((*kept, *rest)) if len(kept) < len(rows) else rows
