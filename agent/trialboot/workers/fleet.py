"""Starts the work of trialboot-fleet.service."""

import sys

from trialboot.features.fleet.poll_worker import work
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(service.run_worker_main("fleet", work))
