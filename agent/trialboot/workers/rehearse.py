"""Starts the work of trialboot-rehearse.service."""

import sys

from trialboot.features.rehearsal.worker import rehearse_and_store_result
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(service.run_worker_main("rehearse", rehearse_and_store_result))
