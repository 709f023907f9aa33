"""Runs before the package is downgraded: leaves a boot loader that is safe without the record."""

import sys
from contextlib import suppress

from trialboot.core.errors import HostError
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.trial.execution.known_good_pinning import decision_if_known_good_is_default
from trialboot.host.host import Host
from trialboot.host.output import print_error
from trialboot.records import trial_records
from trialboot.workers import service
from trialboot.workers.node_in_load_balancers import return_to_load_balancers
from trialboot.workers.restore_host import prepare_boot_loader_for_downgrade
from trialboot.writers.doctor_setting_files import remove_drop_in

_WARNING = (
    "WARNING: the older release may not be able to read this node's record.",
    "It then only reports, and each reboot starts the known-good. Upgrade again,",
    "or run 'trialboot retry', which also lets a failed update boot.",
)


def work(host: Host) -> None:
    """Prepare the boot loader of an armed host, and warn of what the older release may do.

    The metrics socket is closed again: an older server would answer more than the cluster. And
    an older release would never let the node back into the load balancers.
    """
    with suppress(HostError):
        remove_drop_in(host, DoctorSetting.CLUSTER_METRICS)
    if decision := decision_if_known_good_is_default(trial_records.read_decision(host)):
        prepare_boot_loader_for_downgrade(host, decision)
        for line in _WARNING:
            print_error(f"trialboot: {line}")
    return_to_load_balancers(host)


if __name__ == "__main__":  # pragma: no cover
    sys.exit(service.run_worker_main("downgrade", work))
