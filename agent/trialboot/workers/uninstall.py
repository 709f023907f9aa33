"""Runs when the package is removed: undoes what trialboot has set on the host and on its Node."""

import sys

from trialboot.host.door import Host
from trialboot.workers import service
from trialboot.workers.node import leave
from trialboot.workers.release_host import release_host


def work(host: Host) -> None:
    """Give the boot loader and autoremove back, then delete our labels."""
    release_host(host)
    leave(host)


if __name__ == "__main__":
    sys.exit(service.run("uninstall", work))
