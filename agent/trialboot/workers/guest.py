"""Starts the work of trialboot-guest.service."""

import sys

from trialboot.features.rehearsal.qemu_worker import run_qemu_from_stored_guest_spec
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(service.run_worker_main("guest", run_qemu_from_stored_guest_spec))
