"""Runs when the package is removed: undoes what trialboot has set on the host and on its Node."""

import sys

from trialboot.host.host import Host
from trialboot.host.output import print_error
from trialboot.report.disarm_warning import read_warning_before_disarm
from trialboot.workers import service
from trialboot.workers.node import remove_node_labels_and_condition
from trialboot.workers.restore_host import restore_host_configuration


def work(host: Host) -> None:
    """Give the boot loader and autoremove back, warn of a bad default, and delete our labels."""
    restore_host_configuration(host)
    for line in read_warning_before_disarm(host):
        print_error(f"trialboot: {line}")
    remove_node_labels_and_condition(host)


if __name__ == "__main__":
    sys.exit(service.run_worker_main("uninstall", work))
