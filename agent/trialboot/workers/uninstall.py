"""Runs when the package is removed: undoes what trialboot has set on the host and on its Node."""

import sys

from trialboot.host.host import Host
from trialboot.host.output import print_error
from trialboot.report.disarm_warning import require_safe_removal
from trialboot.workers import service
from trialboot.workers.node import remove_node_labels_and_condition
from trialboot.workers.restore_host import restore_host_configuration


def work(host: Host) -> None:
    """Give the boot loader and autoremove back, and delete our labels.

    Raises `RemovalRefusedError` first, if a trial has failed since `check_removal.py` has looked.
    """
    warning = require_safe_removal(host)
    restore_host_configuration(host)
    for line in warning:
        print_error(f"trialboot: {line}")
    remove_node_labels_and_condition(host)


if __name__ == "__main__":
    sys.exit(service.run_worker_main("uninstall", work))
