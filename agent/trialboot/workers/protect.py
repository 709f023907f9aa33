"""trialboot-protect.service: gives an armed host the default settings that it lacks.

It may have been armed by a file, or before such a setting was a default. No setting is an update,
so none leads to a reboot. One that cannot be written is logged, and `doctor` shows its lack.
"""

import sys

from trialboot.config import is_armed
from trialboot.core.errors import TrialbootError
from trialboot.features.doctor.default_settings import (
    read_default_setting_facts,
    write_default_setting,
)
from trialboot.features.doctor.rules.default_settings import list_missing_default_settings
from trialboot.host.host import Host
from trialboot.host.output import print_error, print_line
from trialboot.workers import service


def work(host: Host) -> None:
    """Write each missing setting."""
    if is_armed(host) is not True:
        return
    for setting in list_missing_default_settings(read_default_setting_facts(host)):
        try:
            write_default_setting(host, setting)
        except TrialbootError as error:  # noqa: PERF203  there are four settings
            print_error(f"{setting} is not set: {error}")
        else:
            print_line(f"{setting} is set; «trialboot doctor --unset {setting}» removes it")


if __name__ == "__main__":
    sys.exit(service.run_worker_main("protect", work))
