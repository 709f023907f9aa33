"""Reads which firmware the boot sets had that failed under 0.6.0, which stored that apart."""

from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.boot_set import Fingerprint
from trialboot.core.daemon_paths import STATE
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.failure_list import assign_blame_where_missing
from trialboot.core.update.changed_parts import list_requests_for_changed_firmware
from trialboot.core.update.update import Update
from trialboot.host.host import Host
from trialboot.host.records import Record


@dataclass(frozen=True, slots=True, kw_only=True)
class FirmwareOfFailedUpdate:
    """The firmware in use and the microcode in which a boot set differed from the known-good."""

    STORED_AS: ClassVar[str] = "BroughtFirmware"
    fingerprint: Fingerprint
    parts: tuple[str, ...]
    is_alone: bool
    """Kernel, modules and arguments were those of the known-good."""


BROUGHT: Final = Record(f"{STATE}/brought-firmware.json", tuple[FirmwareOfFailedUpdate, ...])
"""It is no longer written."""


def with_suspects_of_older_failures(host: Host, trial: Trial) -> Trial:
    """Return a trial whose old failures have their suspects, so that those stay held back."""
    stored = BROUGHT.load(host) if trial.condemned else None
    updates = {
        each.fingerprint: Update(
            parts=each.parts if each.is_alone else (*each.parts, "other parts"),
            requests=list_requests_for_changed_firmware(each.parts),
        )
        for each in (stored if isinstance(stored, tuple) else ())
    }
    return assign_blame_where_missing(trial, updates)
