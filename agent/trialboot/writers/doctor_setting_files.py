"""Writes and deletes the settings of a host that `trialboot doctor` offers, one file for each.

Each file begins with `MARK`. A file without it is not ours, and is neither replaced nor deleted.
"""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final

from trialboot.core.daemon_paths import (
    APT_CONFIG,
    CLUSTER_METRICS_SETTING,
    PANIC_SETTING,
    UNSTORED_UPGRADE_STOPS,
    UPGRADE_STOPS,
)
from trialboot.core.errors import HostError
from trialboot.core.formats.kernel_command_line import OUR_PANIC
from trialboot.core.kubernetes.address_lists import PRIVATE_NETWORKS
from trialboot.core.protection.doctor_setting import DEFAULT_SETTINGS, DoctorSetting
from trialboot.host.files import remove_durably, write_durably
from trialboot.host.host import Host

MARK: Final = "# Written by trialboot"
OPT_OUTS: Final = "/etc/trialboot/unset"
"""A file here, with the name of a default setting, keeps an armed host from getting it."""


@dataclass(frozen=True, slots=True)
class DropIn:
    """A file that makes a setting effective by its presence."""

    path: str
    lines: str
    paths_with_dnf: tuple[str, ...] = ()
    """They take the place of `path` on a host that dnf runs."""
    lines_without_dnf: str = ""
    """They precede `lines` in `path`."""


_TAKES_TURNS: Final = "/etc/systemd/system/{}.service.d/50-trialboot-take-turns.conf"
_SHARE_BLACKLIST: Final = f"""\
[Service]
# may-upgrade lists the stopped packages in a file that only this run of apt reads. It does so only
# if it gets that file's name in APT_CONFIG too. Otherwise a stopped version skips the whole run.
RuntimeDirectory=trialboot-upgrade
EnvironmentFile=-/run/trialboot-upgrade/environment
ExecCondition=-/bin/sh -c '[ -n "$$APT_CONFIG" ] || {{ true >{APT_CONFIG} && \\
    echo APT_CONFIG={APT_CONFIG} >/run/trialboot-upgrade/environment; }}'

"""
_ASK_BEFORE_UPGRADE: Final = f"""\
[Service]
# A yes (0) starts the upgrade, and so does a dead daemon while nothing stands against it (74).
# A no (3), the timeout (124) and a signal skip it. If trialboot is missing or crashes, the
# upgrade runs, unless this node has heard of a pause or of a stopped version.
# A wait during the boot would keep the system «starting», so then there is only one question.
# Newer versions of apt fail their service if one of its commands takes 12 hours.
# With KillMode=process, a stop signals only the shell. Any status but 0 would then fail the unit.
ExecCondition=/bin/sh -c '\\
    [ "$$(systemctl is-system-running)" = starting ] || set -- --wait 690m; \\
    quit() {{ kill $$!; wait; [ "$$(systemctl is-active %n)" = deactivating ]; exit $$?; }}; \\
    timeout 715m trialboot may-upgrade --automatic "$$@" & \\
    trap quit HUP INT TERM; \\
    wait $$!; code=$$?; \\
    case $$code in 0 | 74) exit 0 ;; 3) exit 1 ;; esac; \\
    [ $$code != 124 ] && [ $$code -lt 128 ] && [ ! -e {UPGRADE_STOPS} ] && \\
        [ ! -s {UNSTORED_UPGRADE_STOPS} ] && exit 0; \\
    echo "no: trialboot may-upgrade has ended with status $$code"; exit 1'
ExecStopPost=-timeout 60 trialboot may-upgrade --done
"""
_ADD_PANIC: Final = f"""\
case " $GRUB_CMDLINE_LINUX $GRUB_CMDLINE_LINUX_DEFAULT" in
*" panic="[-1-9]*) ;;
*) GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX {OUR_PANIC}" ;;
esac
"""
_SERVE_CLUSTER: Final = f"""\
[Socket]
ListenStream=
ListenStream=9477
# On a socket with this name, the server answers only /run/trialboot/metrics-clients.
FileDescriptorName=cluster
IPAddressDeny=any
IPAddressAllow=localhost {" ".join(PRIVATE_NETWORKS)}
"""

DROP_INS: Final[Mapping[DoctorSetting, DropIn]] = {
    DoctorSetting.PANIC: DropIn(PANIC_SETTING, _ADD_PANIC),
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
    DoctorSetting.CLUSTER_METRICS: DropIn(CLUSTER_METRICS_SETTING, _SERVE_CLUSTER),
    DoctorSetting.NETWORKD: DropIn(
        "/etc/systemd/networkd.conf.d/50-trialboot-keep-routes.conf",
        "[Network]\nManageForeignRoutes=no\nManageForeignRoutingPolicyRules=no\n"
        "# systemd before 256 warns of this key, and ignores it.\nManageForeignNextHops=no\n",
    ),
    DoctorSetting.UPGRADES: DropIn(
        _TAKES_TURNS.format("apt-daily-upgrade"),
        _ASK_BEFORE_UPGRADE,
        tuple(
            map(_TAKES_TURNS.format, ("dnf-automatic", "dnf-automatic-install", "dnf5-automatic"))
        ),
        _SHARE_BLACKLIST,
    ),
}
"""The hooks that build initrds read the third. Only Debian's GRUB reads the first: elsewhere it
only records that the argument was added."""


def list_drop_in_paths(host: Host, setting: DoctorSetting) -> tuple[str, ...]:
    """Return the files of a setting on this host."""
    drop_in = DROP_INS[setting]
    has_dnf = host.exists("/etc/dnf") and not host.exists("/var/lib/dpkg/status")
    return drop_in.paths_with_dnf if has_dnf and drop_in.paths_with_dnf else (drop_in.path,)


def write_drop_in(host: Host, setting: DoctorSetting, more_lines: str = "") -> bool:
    """Write the files of a setting; return whether that changed one. Raises `HostError`."""
    header = f"{MARK}; «trialboot doctor --unset {setting}» removes it.\n"
    drop_in, paths = DROP_INS[setting], list_drop_in_paths(host, setting)
    content = header + (drop_in.lines_without_dnf if drop_in.path in paths else "") + drop_in.lines
    content += more_lines
    found = _read_own_files(host, setting)
    outdated = [x for x in paths if found.get(x) != content]
    for path in outdated:
        with _as_host_error(path):
            host.path(path).parent.mkdir(parents=True, exist_ok=True)
            write_durably(host.path(path), content.encode(), mode=0o644)
    return bool(outdated)


def remove_drop_in(host: Host, setting: DoctorSetting) -> bool:
    """Delete the files of a setting; return whether there was one. Raises `HostError`."""
    found = _read_own_files(host, setting)
    for path in found:
        with _as_host_error(path):
            remove_durably(host.path(path))
    return bool(found)


@contextmanager
def _as_host_error(path: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise HostError(f"{path}: {error.strerror}; are you root?") from error


def drop_in_exists(host: Host, setting: DoctorSetting) -> bool:
    """Return whether a file of a setting exists."""
    return any(map(host.exists, list_drop_in_paths(host, setting)))


def list_opt_outs(host: Host) -> frozenset[DoctorSetting]:
    """Return the default settings that the operator has unset. Raises `OSError`."""
    return frozenset(x for x in DEFAULT_SETTINGS if host.exists(f"{OPT_OUTS}/{x}"))


def store_opt_out(host: Host, setting: DoctorSetting, *, is_out: bool) -> None:
    """Store whether an armed host goes without a default setting. Raises `HostError`."""
    path = f"{OPT_OUTS}/{setting}"
    with _as_host_error(path):
        if not is_out:
            remove_durably(host.path(path))
        elif setting in DEFAULT_SETTINGS:
            host.path(OPT_OUTS).mkdir(parents=True, exist_ok=True)
            note = f"{MARK}; «trialboot doctor --set {setting}» removes it.\n"
            write_durably(host.path(path), note.encode(), mode=0o644)


def _read_own_files(host: Host, setting: DoctorSetting) -> dict[str, str]:
    """Return the text of each existing file of a setting. Raises `HostError` for a foreign one."""
    try:
        found = {x: host.read_text(x) for x in list_drop_in_paths(host, setting) if host.exists(x)}
    except OSError as error:
        raise HostError(f"{error.filename}: {error.strerror}; are you root?") from error
    for path, text in found.items():
        if not text.startswith(MARK):
            raise HostError(f"{path} was not written by trialboot: it is left alone")
    return found
