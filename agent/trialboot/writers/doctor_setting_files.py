"""Writes and deletes the settings of a host that `trialboot doctor` offers, one file for each.

Each file begins with `MARK`. A file without it is not ours, and is neither replaced nor deleted.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from trialboot.core.errors import HostError
from trialboot.core.python_compat import TextEnum
from trialboot.host.files import remove_durably, write_durably
from trialboot.host.host import Host

MARK: Final = "# Written by trialboot"


class DoctorSetting(TextEnum):
    """A setting, by its name on the command line."""

    PANIC = "panic"
    WATCHDOG = "watchdog"
    WATCHDOG_IN_INITRD = "watchdog-in-initrd"
    METRICS = "metrics"
    NETWORKD = "networkd"


@dataclass(frozen=True, slots=True)
class DropIn:
    """A file that makes a setting effective by its presence."""

    path: str
    lines: str


DROP_INS: Final[Mapping[DoctorSetting, DropIn]] = {
    DoctorSetting.PANIC: DropIn(
        "/etc/default/grub.d/trialboot-panic.cfg",
        'GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX panic=10"\n',
    ),
    DoctorSetting.WATCHDOG: DropIn(
        "/etc/systemd/system.conf.d/50-trialboot-watchdog.conf",
        "[Manager]\nRuntimeWatchdogSec=60\nRebootWatchdogSec=10min\n",
    ),
    DoctorSetting.WATCHDOG_IN_INITRD: DropIn(
        "/etc/trialboot/watchdog-in-initrd",
        "# An initrd that is built from now on arms the watchdog; systemd has to take it over.\n"
        "SECONDS=120\n",
    ),
    DoctorSetting.METRICS: DropIn(
        "/etc/systemd/system/trialboot-metrics.socket.d/50-all-addresses.conf",
        "[Socket]\nListenStream=\nListenStream=9477\n",
    ),
    DoctorSetting.NETWORKD: DropIn(
        "/etc/systemd/networkd.conf.d/50-trialboot-keep-routes.conf",
        "[Network]\nManageForeignRoutes=no\nManageForeignRoutingPolicyRules=no\n"
        "# systemd before 256 warns of this key, and ignores it.\nManageForeignNextHops=no\n",
    ),
}
"""The hooks that build initrds read the third. Fedora and RHEL do not read the first: there it
only records that `doctor` has added the argument."""


def write_drop_in(host: Host, setting: DoctorSetting) -> bool:
    """Write the file of a setting; return whether that changed it. Raises `HostError`."""
    drop_in = DROP_INS[setting]
    header = f"{MARK} (doctor --set {setting}); «trialboot doctor --unset {setting}» removes it.\n"
    content = f"{header}{drop_in.lines}".encode()
    path = host.path(drop_in.path)
    try:
        if path.exists() and path.read_bytes() == content:
            return False
        _require_written_by_trialboot(host, drop_in.path)
        path.parent.mkdir(parents=True, exist_ok=True)
        write_durably(path, content, mode=0o644)
    except OSError as error:
        raise HostError(f"{drop_in.path}: {error.strerror}; are you root?") from error
    return True


def remove_drop_in(host: Host, setting: DoctorSetting) -> bool:
    """Delete the file of a setting; return whether there was one. Raises `HostError`."""
    drop_in = DROP_INS[setting]
    path = host.path(drop_in.path)
    try:
        if not path.exists():
            return False
        _require_written_by_trialboot(host, drop_in.path)
        remove_durably(path)
    except OSError as error:
        raise HostError(f"{drop_in.path}: {error.strerror}; are you root?") from error
    return True


def drop_in_exists(host: Host, setting: DoctorSetting) -> bool:
    """Return whether the file of a setting exists."""
    return host.exists(DROP_INS[setting].path)


def _require_written_by_trialboot(host: Host, path: str) -> None:
    if host.exists(path) and not host.read_text(path).startswith(MARK):
        raise HostError(f"{path} was not written by trialboot: it is left alone")
