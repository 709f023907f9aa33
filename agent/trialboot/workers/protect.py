"""trialboot-protect.service: gives an armed host the default settings that it lacks.

It may have been armed by a file, or before such a setting was a default. No setting is an update,
so none leads to a reboot. One that cannot be written is logged, and `doctor` shows its lack.
"""

import sys

from trialboot.config import is_armed
from trialboot.core.errors import TrialbootError
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.features.doctor.default_settings import (
    read_default_setting_facts,
    write_default_setting,
)
from trialboot.features.doctor.metrics_socket import renew_cluster_setting
from trialboot.features.doctor.rules.default_settings import list_missing_default_settings
from trialboot.host.host import Host
from trialboot.host.output import print_error, print_line
from trialboot.records.fleet_records import has_seen_board
from trialboot.workers import service


def work(host: Host) -> None:
    """Write each missing setting, and keep that of the metrics up to date."""
    try:
        renew_cluster_setting(host)
    except TrialbootError as error:
        print_error(f"{DoctorSetting.CLUSTER_METRICS} is not up to date: {error}")
    for setting in _list_settings_to_write(host):
        try:
            write_default_setting(host, setting)
        except TrialbootError as error:  # noqa: PERF203  there are five settings
            print_error(f"{setting} is not set: {error}")
        else:
            print_line(f"{setting} is set; «trialboot doctor --unset {setting}» removes it")


def _list_settings_to_write(host: Host) -> list[DoctorSetting]:
    """Return the missing settings that the mode allows.

    A node that observes only serves its metrics, and only to a cluster that has a rollout board:
    the chart that brings the board scrapes all nodes.
    """
    if is_armed(host) is True:
        return list(list_missing_default_settings(read_default_setting_facts(host)))
    if not has_seen_board(host):
        return []
    missing = list_missing_default_settings(read_default_setting_facts(host))
    return [x for x in missing if x is DoctorSetting.CLUSTER_METRICS]


if __name__ == "__main__":
    sys.exit(service.run_worker_main("protect", work))
