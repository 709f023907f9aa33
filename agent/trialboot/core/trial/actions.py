"""Defines the actions of a decision as data. Each of them may be performed twice."""

from dataclasses import dataclass
from typing import ClassVar, TypeAlias

from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.boot_set import BootSet
from trialboot.core.trial.desired_node_state import DesiredNodeState


@dataclass(frozen=True, slots=True)
class Keep:
    """Copy a whole boot set into the boot store, and verify it by hash."""

    boot_set: BootSet
    entry: EntryId
    """The menu entry that loads this boot set now."""


@dataclass(frozen=True, slots=True)
class PinKnownGood:
    """Make the kept boot set the known-good menu entry and the loader's persistent default."""

    boot_set: BootSet


@dataclass(frozen=True, slots=True)
class BootOnce:
    """Boot this entry at the next start, and only then."""

    entry: EntryId


@dataclass(frozen=True, slots=True)
class ForgetOnce:
    """Delete a one-shot."""

    spent: bool = False
    """Delete only the remains of a consumed one-shot. A pending one is not ours, and stays.

    Firmware may keep BootNext, or add our entry to BootOrder.
    """


@dataclass(frozen=True, slots=True)
class Unpin:
    """Restore the host's own configuration of the boot loader."""


@dataclass(frozen=True, slots=True)
class Repair:
    """Restore what the known-good has lost on disk: module files, menu entry, default."""

    STORED_AS: ClassVar[str] = "Mend"
    boot_set: BootSet


@dataclass(frozen=True, slots=True)
class SecureRollback:
    """Make sure that a restart boots this kept boot set and nothing else.

    Check it by hash, correct its entry and the default, and delete the one-shot. Then read the
    files on disk as the boot loader reads them.
    """

    STORED_AS: ClassVar[str] = "Secure"
    boot_set: BootSet


@dataclass(frozen=True, slots=True)
class Discard:
    """Delete a boot set that is no longer needed from the boot store, to free its space."""

    STORED_AS: ClassVar[str] = "GiveUp"
    boot_set: BootSet


@dataclass(frozen=True, slots=True)
class UpdateNode:
    """Store the desired state of the Node object until the API server can be reached."""

    STORED_AS: ClassVar[str] = "Tell"
    STORED_KEYS: ClassVar[dict[str, str]] = {"desired": "wish"}

    desired: DesiredNodeState


@dataclass(frozen=True, slots=True)
class Reboot:
    """Restart the machine, unless the running boot is no longer `leaving`."""

    why: str
    leaving: BootId


Action: TypeAlias = (
    Keep
    | PinKnownGood
    | BootOnce
    | ForgetOnce
    | Unpin
    | Repair
    | SecureRollback
    | Discard
    | UpdateNode
    | Reboot
)

PIN_ACTIONS = (Keep, PinKnownGood, BootOnce, ForgetOnce, Unpin, Repair, SecureRollback, Discard)
"""Actions that change the boot loader or the boot store: only the pin worker performs them."""
