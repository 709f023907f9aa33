"""Implements `doctor --set` and `--unset`: settings for more protection, each in its own file.

A setting without the intended effect is removed again. `--unset` of a default setting lasts: an
armed host does not get it back by itself.
"""

from collections.abc import Mapping
from typing import Final

from trialboot.cli.terminal import print_message_to_stderr
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.formats.networkd_files import find_enabled_cleanup
from trialboot.core.protection.doctor_setting import DEFAULT_SETTINGS, DoctorSetting
from trialboot.core.protection.protection_assessment import (
    hardware_watchdog_obstacles,
    obstacles_to_reboot_after_panic,
    runtime_watchdog_obstacles,
)
from trialboot.features.doctor import metrics_socket
from trialboot.features.doctor.default_settings import (
    remove_default_setting,
    write_default_setting,
)
from trialboot.features.doctor.read_networkd import read_networkd
from trialboot.features.doctor.rules.networkd import (
    check_setting_keeps_gateways,
    check_setting_suffices,
)
from trialboot.features.doctor.rules.watchdogs_and_units import initrd_rebuild_command
from trialboot.host.host import Host
from trialboot.loaders import panic_and_watchdog_settings
from trialboot.loaders.menu_files import read_menu
from trialboot.readers.boot_time_settings import find_systemd_conf_that_sets, read_networkd_conf
from trialboot.records.skipped_upgrade_records import forget_skipped_upgrade
from trialboot.records.waiting_package_records import LEFT_OUT
from trialboot.writers import doctor_setting_files
from trialboot.writers.doctor_setting_files import DROP_INS, drop_in_exists, list_drop_in_paths

_DRACUT: Final = "/usr/bin/dracut"
_LOST_ROOT: Final = (
    "dracut ignores panic= when it cannot find the root, and waits: «--set watchdog-in-initrd» "
    "ends that, or «rd.timeout=180 rd.shell=0 rd.emergency=reboot» if no password is typed at boot"
)
_IN_FORCE: Final[Mapping[DoctorSetting, str]] = {
    DoctorSetting.PANIC: "in force from the next update's trial on",
    DoctorSetting.WATCHDOG: "in force now",
    # An initrd that still starts the watchdog sees that the file is gone, and stops it again.
    DoctorSetting.WATCHDOG_IN_INITRD: (
        "in force in initrds that are built from now on: «{rebuild}». A rebuilt initrd is an "
        "update: armed, the next boot is a trial"
    ),
    DoctorSetting.METRICS: "in force now",
    DoctorSetting.CLUSTER_METRICS: "in force now",
    DoctorSetting.NETWORKD: "in force from networkd's next start on; it need not be restarted now",
    DoctorSetting.UPGRADES: "in force from the next automatic upgrade on",
}
"""When setting or removing each setting takes effect."""
_ALREADY: Final[Mapping[DoctorSetting, str]] = {
    DoctorSetting.UPGRADES: "automatic upgrades take turns",
    DoctorSetting.CLUSTER_METRICS: "metrics are served only to the cluster",
}


def apply_setting(host: Host, setting: DoctorSetting) -> int:
    """Write a setting. Raises `HostError` or `LoaderError`; then nothing has changed."""
    already = _write_setting(host, setting)
    doctor_setting_files.store_opt_out(host, setting, is_out=False)
    if already:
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
        case DoctorSetting.UPGRADES | DoctorSetting.CLUSTER_METRICS:
            return "" if write_default_setting(host, setting) else _ALREADY[setting]
        case DoctorSetting.METRICS:
            if not metrics_socket.serve_everybody(host):
                return "metrics are served on all addresses"
            print_message_to_stderr(
                "anybody who reaches port 9477 can read the metrics, with the kernel's version"
            )
    return ""


def remove_setting(host: Host, setting: DoctorSetting) -> int:
    """Remove one of our settings. Raises `HostError` or `LoaderError`; then it stays.

    Without `metrics`, a host serves only itself: not even its cluster.
    """
    lasting = DoctorSetting.CLUSTER_METRICS if setting is DoctorSetting.METRICS else setting
    doctor_setting_files.store_opt_out(host, lasting, is_out=True)
    if setting is DoctorSetting.WATCHDOG:  # only systemd can take it over from an initrd
        doctor_setting_files.remove_drop_in(host, DoctorSetting.WATCHDOG_IN_INITRD)
    written = [x for x in sorted({setting, lasting}) if drop_in_exists(host, x)]
    for each in reversed(written):  # the cluster's filter goes last
        _remove_setting(host, each)
    if written:
        print_message_to_stderr(f"removed; {_describe_when_setting_takes_effect(host, setting)}")
    else:
        path = list_drop_in_paths(host, setting)[0]
        print_message_to_stderr(f"{path} is not there: nothing to remove")
    if setting is DoctorSetting.METRICS:
        print_message_to_stderr(
            f"the cluster cannot read the metrics either, until «trialboot doctor --set {lasting}»"
            if not metrics_socket.find_other_choice_of_clients(host)
            else "your own settings of the socket stay"
        )
    elif setting in DEFAULT_SETTINGS:
        print_message_to_stderr(f"it stays unset until «trialboot doctor --set {setting}»")
    return 0


def _remove_setting(host: Host, setting: DoctorSetting) -> None:
    if setting in DEFAULT_SETTINGS:
        remove_default_setting(host, setting)
    elif setting is DoctorSetting.METRICS:
        metrics_socket.stop_serving(host, setting)
    else:
        doctor_setting_files.remove_drop_in(host, setting)
    try:
        if setting is DoctorSetting.UPGRADES:
            forget_skipped_upgrade(host)
            LEFT_OUT.remove(host)
    except TrialbootError:
        doctor_setting_files.write_drop_in(host, setting)
        raise


def _describe_when_setting_takes_effect(host: Host, setting: DoctorSetting) -> str:
    return _IN_FORCE[setting].format(
        rebuild=initrd_rebuild_command(has_dracut=host.exists(_DRACUT))
    )


def _set_panic_argument(host: Host) -> bool:
    """Put panic= on the next command line; return False if it is there already."""
    if host.exists(_DRACUT):
        print_message_to_stderr(_LOST_ROOT)
    line = panic_and_watchdog_settings.find_next_command_line(read_menu(host))
    if not obstacles_to_reboot_after_panic("next", line):
        return False
    write_default_setting(host, DoctorSetting.PANIC)
    return True


def _enable_runtime_watchdog(host: Host) -> None:
    _require_hardware_watchdog(host)
    write_default_setting(host, DoctorSetting.WATCHDOG)
    source = find_systemd_conf_that_sets(host, "RuntimeWatchdogSec")
    if source != DROP_INS[DoctorSetting.WATCHDOG].path:
        remove_default_setting(host, DoctorSetting.WATCHDOG)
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
        raise HostError(f"{against[0]}: first «trialboot doctor --set watchdog»")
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
