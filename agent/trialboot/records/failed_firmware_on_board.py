"""Stores the firmware and microcode that have failed on other nodes, for the snapshot."""

from typing import Final

from trialboot.core.daemon_paths import STATE
from trialboot.core.trial.held_back_firmware import FirmwareFailure
from trialboot.host.host import Host
from trialboot.host.records import Record

_RECORD: Final = Record(f"{STATE}/fleet-firmware.json", tuple[FirmwareFailure, ...])


def load_fleet_firmware_failures(host: Host) -> tuple[FirmwareFailure, ...]:
    """Return what the last poll found. If that is lost, the board still stops those changes."""
    stored = _RECORD.load(host)
    return stored if isinstance(stored, tuple) else ()


def save_fleet_firmware_failures(host: Host, failures: tuple[FirmwareFailure, ...]) -> None:
    """Store what a poll has found, if it is new. Raises `StoreError`."""
    if failures != (_RECORD.load(host) or ()):
        _RECORD.save(host, failures)
