"""Runs when the package is upgraded: renews the drop-in that makes upgrades take turns."""

import sys

from trialboot.features.doctor.migrations import has_unsafe_drop_in, renew_drop_in
from trialboot.host.host import Host
from trialboot.host.output import print_error
from trialboot.workers import service


def work(host: Host) -> None:
    """Renew the drop-in, or say how to do that if it was edited."""
    renew_drop_in(host)
    if has_unsafe_drop_in(host):
        print_error("trialboot: your edited drop-in still starts an upgrade after a signal;")
        print_error("trialboot: 'trialboot doctor --set upgrades' replaces it")


if __name__ == "__main__":
    sys.exit(service.run_worker_main("renew-drop-in", work))
