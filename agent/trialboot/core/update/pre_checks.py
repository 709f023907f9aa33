"""Decides which changes are objections to a boot set, whatever it is compared with."""

from typing import Final

from trialboot.core.status_enums import ChangeRisk
from trialboot.core.update.next_boot_change import Change, ChangeKind

BLACKLISTED: Final = "blacklisted"
SWITCHED_OFF: Final = "switched off"
_COMPILED_HERE: Final = (
    "the CNI compiles it on this node, and the result may differ for that kernel"
)

_UNBOOTABLE: Final = frozenset(
    {
        ChangeKind.KERNEL_UNSIGNED,
        ChangeKind.GRUB_MISFIT,
        ChangeKind.LOADER_DAMAGED,
        ChangeKind.LOADER_REVOKED,
    }
)


def pre_check_failure_for_change(row: Change) -> str:
    """Return the objection that a change raises; empty if it raises none."""
    match row.kind:
        case kind if kind in _UNBOOTABLE and row.risk is ChangeRisk.DANGER:
            return f"{row.subject} is {row.after}: {row.why}"
        case ChangeKind.INITRD_LEFT_OUT:
            return (
                f"GRUB would start the next kernel without the {row.subject}, and {row.why}: "
                "remove GRUB_FORCE_PARTUUID from the files in /etc/default/grub.d, and run "
                "update-grub"
            )
        case ChangeKind.REHEARSAL_INITRD:
            return f"in a rehearsal its kernel could not use its initrd: {row.why}"
        case ChangeKind.REHEARSAL_REFUSED:
            return f"in a rehearsal its kernel refused the CNI's {row.subject} ({row.why})"
        case ChangeKind.REHEARSAL_REFUSED_HERE:
            words = f"in a rehearsal its kernel refused the CNI's {row.subject} ({row.why})"
            return f"{words}; {_COMPILED_HERE}"
        case _:
            return ""
