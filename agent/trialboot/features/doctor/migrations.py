"""Replaces the drop-in for automatic upgrades that 0.9.0 wrote: a signal made it start them."""

from hashlib import sha256
from typing import Final

from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.host.host import Host
from trialboot.host.systemd import is_booted_with_systemd
from trialboot.writers.doctor_setting_files import list_drop_in_paths, write_drop_in

_OF_0_9_0: Final = "a3a95782ce46b33cf976372348054d5c6a857e26202ed191494ea616cf8332c8"
"""The SHA-256 of that file."""
_UNSAFE: Final = 'trap "kill $$!; wait; exit 0" TERM'


def has_unsafe_drop_in(host: Host) -> bool:
    """Return whether a drop-in still has the script of 0.9.0. Raises `HostError`."""
    paths = list_drop_in_paths(host, DoctorSetting.UPGRADES)
    return any(host.exists(path) and _UNSAFE in host.read_text(path) for path in paths)


def renew_drop_in(host: Host) -> None:
    """Replace the drop-ins, unless somebody has edited or deleted one. Raises `HostError`."""
    paths = list_drop_in_paths(host, DoctorSetting.UPGRADES)
    if all(host.exists(x) and _hash(host.read_text(x)) == _OF_0_9_0 for x in paths):
        write_drop_in(host, DoctorSetting.UPGRADES)
        if is_booted_with_systemd(host):
            host.run(("systemctl", "daemon-reload"))


def _hash(text: str) -> str:
    return sha256(text.encode()).hexdigest()
