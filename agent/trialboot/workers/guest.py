"""Starts the work of trialboot-guest.service."""

import sys

from trialboot.features.rehearsal.qemu_worker import work
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(service.run("guest", work))
