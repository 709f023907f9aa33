"""Gives a host the settings that make its trials safe: for `arm`, and for an armed host."""

from contextlib import suppress
from typing import Final

from trialboot.cluster.kubelet_credential import has_kubelet_ever_run
from trialboot.config import read_config_ignoring_errors
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import PANIC_SETTING
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.formats.kernel_command_line import OUR_PANIC
from trialboot.core.menus.menu import resolve_wanted_entry
from trialboot.core.protection.doctor_setting import DEFAULT_SETTINGS, DoctorSetting
from trialboot.features.doctor import metrics_socket
from trialboot.features.doctor.read_watchdog import read_watchdog_claim
from trialboot.features.doctor.rules.default_settings import DefaultSettingFacts
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host
from trialboot.host.systemd import is_booted_with_systemd
from trialboot.loaders import panic_and_watchdog_settings, panic_argument
from trialboot.loaders.menu_files import read_menu
from trialboot.writers import doctor_setting_files

_READ_BY_SYSTEMD: Final = frozenset({DoctorSetting.WATCHDOG, DoctorSetting.UPGRADES})


def read_default_setting_facts(host: Host) -> DefaultSettingFacts:
    """Read what decides which default settings this host gets. Raises `HostError`."""
    menu = read_menu(host)
    wanted = menu if isinstance(menu, Unknown) else resolve_wanted_entry(menu)
    seconds = panic_and_watchdog_settings.read_watchdog_timeout(host)
    with reraise_oserror_as(HostError):
        return DefaultSettingFacts(
            written=frozenset(
                x for x in DEFAULT_SETTINGS if doctor_setting_files.drop_in_exists(host, x)
            ),
            opted_out=doctor_setting_files.list_opt_outs(host),
            wanted=wanted if isinstance(wanted, Unknown) else wanted.entry,
            watchdogs=panic_and_watchdog_settings.read_watchdog_identities(host),
            watchdog_seconds=seconds,
            watchdog_claim=read_watchdog_claim(host, seconds),
            is_node=_is_node(host),
            metrics_claim=metrics_socket.find_other_choice_of_clients(host),
        )


def _is_node(host: Host) -> bool:
    """Return whether this host is a node, and may ask its cluster who else belongs to it."""
    config = read_config_ignoring_errors(host).node
    return config.enabled and (bool(config.kubeconfig) or has_kubelet_ever_run(host))


def write_default_setting(host: Host, setting: DoctorSetting) -> bool:
    """Write a setting, and bring it into force; return whether its file has changed.

    Raises `HostError` or `LoaderError`; a new setting is then removed again.
    """
    if setting is DoctorSetting.CLUSTER_METRICS:
        return metrics_socket.serve_cluster(host)
    was_set = doctor_setting_files.drop_in_exists(host, setting)
    is_changed = doctor_setting_files.write_drop_in(host, setting)
    try:
        if setting is DoctorSetting.PANIC:
            panic_argument.add_panic_argument(host)
        _reload_systemd_for(host, setting)
    except TrialbootError:
        if not was_set:
            with suppress(TrialbootError):  # the first error is the one to report
                _take_back(host, setting)
        raise
    return is_changed


def _take_back(host: Host, setting: DoctorSetting) -> None:
    doctor_setting_files.remove_drop_in(host, setting)
    if setting is DoctorSetting.PANIC:
        panic_argument.remove_panic_argument(host, is_marked=True)
    _reload_systemd_for(host, setting)


def remove_default_setting(host: Host, setting: DoctorSetting) -> None:
    """Remove a setting that is there. Raises `HostError` or `LoaderError`; then it stays."""
    if setting is DoctorSetting.CLUSTER_METRICS:
        metrics_socket.stop_serving(host, setting)
        return
    is_panic = setting is DoctorSetting.PANIC
    is_marked = is_panic and OUR_PANIC in host.read_text(PANIC_SETTING)
    doctor_setting_files.remove_drop_in(host, setting)
    try:
        if is_panic:
            panic_argument.remove_panic_argument(host, is_marked=is_marked)
        _reload_systemd_for(host, setting)
    except TrialbootError:
        doctor_setting_files.write_drop_in(host, setting)
        raise


def _reload_systemd_for(host: Host, setting: DoctorSetting) -> None:
    if setting in _READ_BY_SYSTEMD and is_booted_with_systemd(host):
        host.run(("systemctl", "daemon-reload"))
