"""Starts the work of trialboot-ask.service."""

import sys

from trialboot.features.fleet.ask_worker import work
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(service.run_worker_main("ask-fleet", work))
