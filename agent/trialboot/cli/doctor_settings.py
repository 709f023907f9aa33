"""Implements `doctor --set` and `--unset`: settings for more protection, each in its own file.

A setting without the intended effect is removed again. If it needs a restart of systemd or a new
initrd, the command says so and does neither.
"""

from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from trialboot.cli.terminal import print_message_to_stderr
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError, LoaderError, TrialbootError
from trialboot.core.formats.networkd_files import find_enabled_cleanup
from trialboot.core.menus.menu import OUR_ENTRIES, resolve_wanted_entry
from trialboot.core.protection.protection_assessment import (
    hardware_watchdog_obstacles,
    obstacles_to_reboot_after_panic,
    runtime_watchdog_obstacles,
)
from trialboot.features.doctor import grubby
from trialboot.features.doctor.read_host_settings import read_metrics_socket_status
from trialboot.features.doctor.read_networkd import read_networkd
from trialboot.features.doctor.rules.cluster import METRICS_SOCKET
from trialboot.features.doctor.rules.facts_and_rows import MetricsSocket
from trialboot.features.doctor.rules.networkd import (
    check_setting_keeps_gateways,
    check_setting_suffices,
)
from trialboot.features.doctor.rules.watchdogs_and_units import initrd_rebuild_command
from trialboot.host.host import Host
from trialboot.host.systemd import is_booted_with_systemd
from trialboot.loaders import panic_and_watchdog_settings
from trialboot.loaders.detection import loader_for_menu
from trialboot.loaders.grub import Grub
from trialboot.loaders.grub_bls import GrubBls
from trialboot.loaders.menu_files import menu_path_to_host_path, read_menu
from trialboot.readers.boot_time_settings import find_systemd_drop_in_that_sets, read_networkd_conf
from trialboot.records.skipped_upgrade_records import forget_skipped_upgrade
from trialboot.records.waiting_package_records import LEFT_OUT
from trialboot.writers import doctor_setting_files
from trialboot.writers.doctor_setting_files import DROP_INS, DoctorSetting, list_drop_in_paths

_TRIAL: Final = "is an update: armed, the next boot is a trial"
_PANIC: Final = "panic=10"
_DRACUT: Final = "/usr/bin/dracut"
_LOST_ROOT: Final = (
    "dracut ignores panic= when it cannot find the root, and waits: «--set watchdog-in-initrd» "
    "ends that, or «rd.timeout=180 rd.shell=0 rd.emergency=reboot» if no password is typed at boot"
)
_IN_FORCE: Final[Mapping[DoctorSetting, str]] = {
    DoctorSetting.PANIC: f"a changed command line {_TRIAL}",
    DoctorSetting.WATCHDOG: (
        "in force from the next boot on, or now with «systemctl daemon-reexec»"
    ),
    # An initrd that still starts the watchdog sees that the file is gone, and stops it again.
    DoctorSetting.WATCHDOG_IN_INITRD: (
        f"in force in initrds that are built from now on: «{{rebuild}}». A rebuilt initrd {_TRIAL}"
    ),
    DoctorSetting.METRICS: "in force now",
    DoctorSetting.NETWORKD: "in force from networkd's next start on; it need not be restarted now",
    DoctorSetting.UPGRADES: "in force from the next automatic upgrade on",
}
"""When setting or removing each setting takes effect."""


def apply_setting(host: Host, setting: DoctorSetting) -> int:
    """Write a setting. Raises `HostError` or `LoaderError`; then nothing has changed."""
    if already := _write_setting(host, setting):
        print_message_to_stderr(f"{already} already: nothing to do")
        return 0
    print_message_to_stderr(f"written: {', '.join(list_drop_in_paths(host, setting))}")
    print_message_to_stderr(_describe_when_setting_takes_effect(host, setting))
    return 0


def _write_setting(host: Host, setting: DoctorSetting) -> str:
    """Write a setting. If there is nothing to do, return what is the case already."""
    match setting:
        case DoctorSetting.PANIC:
            return "" if _set_panic_argument(host) else "panic= is on the next command line"
        case DoctorSetting.WATCHDOG:
            _enable_runtime_watchdog(host)
        case DoctorSetting.WATCHDOG_IN_INITRD:
            _enable_initrd_watchdog(host)
        case DoctorSetting.NETWORKD:
            _keep_foreign_routes(host)
        case DoctorSetting.UPGRADES:
            is_changed = doctor_setting_files.write_drop_in(host, setting)
            _reload_units(host)
            return "" if is_changed else "automatic upgrades take turns"
        case DoctorSetting.METRICS:
            if not _expose_metrics(host):
                return "metrics are served on all addresses"
            print_message_to_stderr(
                "anybody who reaches port 9477 can read the metrics, with the kernel's version"
            )
    return ""


def remove_setting(host: Host, setting: DoctorSetting) -> int:
    """Remove one of our settings. Raises `HostError` or `LoaderError`; then it stays."""
    if not doctor_setting_files.drop_in_exists(host, setting):
        path = list_drop_in_paths(host, setting)[0]
        print_message_to_stderr(f"{path} is not there: nothing to remove")
        return 0
    needs_it = doctor_setting_files.drop_in_exists(host, DoctorSetting.WATCHDOG_IN_INITRD)
    if setting is DoctorSetting.WATCHDOG and needs_it:
        raise HostError("first «trialboot doctor --unset watchdog-in-initrd»: systemd feeds it")
    grub = _require_grub_loader(host) if setting is DoctorSetting.PANIC else None
    doctor_setting_files.remove_drop_in(host, setting)
    try:
        if grub:
            _add_or_remove_panic_in_boot_entries(host, grub)
        if setting is DoctorSetting.METRICS:
            _restart_metrics_socket(host)
        if setting is DoctorSetting.UPGRADES:
            _reload_units(host)
            forget_skipped_upgrade(host)
            LEFT_OUT.remove(host)
    except TrialbootError:
        doctor_setting_files.write_drop_in(host, setting)
        raise
    print_message_to_stderr(f"removed; {_describe_when_setting_takes_effect(host, setting)}")
    return 0


def _describe_when_setting_takes_effect(host: Host, setting: DoctorSetting) -> str:
    return _IN_FORCE[setting].format(
        rebuild=initrd_rebuild_command(has_dracut=host.exists(_DRACUT))
    )


def _set_panic_argument(host: Host) -> bool:
    """Put panic= on the next command line; return False if it is there already."""
    if host.exists(_DRACUT):
        print_message_to_stderr(_LOST_ROOT)
    if not _panic_reset_obstacles_for_next_boot(host):
        return False
    grub = _require_grub_loader(host)
    doctor_setting_files.write_drop_in(host, DoctorSetting.PANIC)
    try:
        _add_or_remove_panic_in_boot_entries(host, grub)
        if against := _panic_reset_obstacles_for_next_boot(host):
            cause = "; another file sets GRUB_CMDLINE_LINUX after ours" * isinstance(grub, Grub)
            raise LoaderError(f"{against[0]}{cause}")
    except TrialbootError:
        doctor_setting_files.remove_drop_in(host, DoctorSetting.PANIC)
        _add_or_remove_panic_in_boot_entries(host, grub)
        raise
    if isinstance(grub, GrubBls):
        print_message_to_stderr(
            f"added {_PANIC} with grubby, and to /etc/default/grub and /etc/kernel/cmdline"
        )
    return True


def _add_or_remove_panic_in_boot_entries(host: Host, grub: Grub | GrubBls) -> None:
    """Give the host's own entries our panic= if its file exists; otherwise take it from them."""
    if isinstance(grub, Grub):
        grub.regenerate_menu_file()
        return
    own = [entry for entry in grub.state().entries if entry.kernel and entry.id not in OUR_ENTRIES]
    if doctor_setting_files.drop_in_exists(host, DoctorSetting.PANIC):
        edit = grubby.add_kernel_argument
        entries = [
            entry for entry in own if obstacles_to_reboot_after_panic("next", entry.arguments)
        ]
    else:
        edit = grubby.remove_kernel_argument
        entries = [entry for entry in own if _PANIC in entry.arguments.split()]
    paths = {menu_path_to_host_path(host, entry.kernel) for entry in entries}
    edit(host, _PANIC, sorted(path for path in paths if isinstance(path, str)))


def _require_grub_loader(host: Host) -> Grub | GrubBls:
    loader = loader_for_menu(host, read_menu(host))
    if isinstance(loader, GrubBls) and not grubby.is_grubby_installed(host):
        raise LoaderError("grubby is not installed: «dnf install grubby», then try again")
    if isinstance(loader, Grub | GrubBls):
        return loader
    why = loader.why if isinstance(loader, Unknown) else "its boot loader is not GRUB"
    raise LoaderError(
        f"{why}: put {_PANIC} on the command line by hand, with systemd-boot in "
        "/etc/kernel/cmdline; see platforms.md"
    )


def _panic_reset_obstacles_for_next_boot(host: Host) -> tuple[str, ...]:
    menu = read_menu(host)
    wanted = menu if isinstance(menu, Unknown) else resolve_wanted_entry(menu)
    line = wanted if isinstance(wanted, Unknown) else wanted.entry.arguments
    return obstacles_to_reboot_after_panic("next", line)


def _enable_runtime_watchdog(host: Host) -> None:
    _require_hardware_watchdog(host)
    doctor_setting_files.write_drop_in(host, DoctorSetting.WATCHDOG)
    source = find_systemd_drop_in_that_sets(host, "RuntimeWatchdogSec")
    if source != DROP_INS[DoctorSetting.WATCHDOG].path:
        doctor_setting_files.remove_drop_in(host, DoctorSetting.WATCHDOG)
        raise HostError(f"{source} sets RuntimeWatchdogSec after ours")


def _require_hardware_watchdog(host: Host) -> None:
    """Raise `HostError` if no hardware can end a hang."""
    if against := hardware_watchdog_obstacles(
        panic_and_watchdog_settings.read_watchdog_identities(host)
    ):
        raise HostError(f"{against[0]}; nothing was set")


def _enable_initrd_watchdog(host: Host) -> None:
    _require_hardware_watchdog(host)
    # If systemd does not take over a running watchdog, it resets a healthy machine.
    if against := runtime_watchdog_obstacles(
        panic_and_watchdog_settings.read_watchdog_timeout(host)
    ):
        raise HostError(
            f"{against[0]}: first «trialboot doctor --set watchdog», then "
            "«systemctl daemon-reexec»"
        )
    doctor_setting_files.write_drop_in(host, DoctorSetting.WATCHDOG_IN_INITRD)


def _keep_foreign_routes(host: Host) -> None:
    """Keep networkd from deleting the routes of others, unless the host could lose its own."""
    networkd = read_networkd(host)
    if harm := check_setting_keeps_gateways(networkd):
        raise HostError(f"{harm.found}. Nothing was changed: {harm.remedy}")
    is_new = doctor_setting_files.write_drop_in(host, DoctorSetting.NETWORKD)
    for key, source in find_enabled_cleanup(read_networkd_conf(host)).items():
        if is_new:
            doctor_setting_files.remove_drop_in(host, DoctorSetting.NETWORKD)
        raise HostError(f"{source} sets {key} after ours")
    if gap := check_setting_suffices(networkd):
        print_message_to_stderr(f"warning: {gap.found}")
        if gap.remedy:
            print_message_to_stderr(f"→ {gap.remedy}")


def _expose_metrics(host: Host) -> bool:
    """Serve the metrics on all addresses; return False if our file does that already."""
    was_set = doctor_setting_files.drop_in_exists(host, DoctorSetting.METRICS)
    is_changed = doctor_setting_files.write_drop_in(host, DoctorSetting.METRICS)
    socket = read_metrics_socket_status(host)
    if not is_changed and (not isinstance(socket, MetricsSocket) or socket.is_active):
        return False
    try:
        _restart_metrics_socket(host)
    except HostError:
        if not was_set:
            doctor_setting_files.remove_drop_in(host, DoctorSetting.METRICS)
            with suppress(HostError):
                _restart_metrics_socket(host)
        raise
    return True


def _reload_units(host: Host) -> None:
    if is_booted_with_systemd(host):
        host.run(("systemctl", "daemon-reload"))


def _restart_metrics_socket(host: Host) -> None:
    _reload_units(host)
    if is_booted_with_systemd(host):
        # A socket does not start while its service runs.
        host.run(("systemctl", "stop", "trialboot-metrics.service", METRICS_SOCKET))
        host.run(("systemctl", "start", METRICS_SOCKET))
