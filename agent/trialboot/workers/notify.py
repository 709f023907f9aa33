"""Starts the work of trialboot-notify.service."""

import sys

from trialboot.features.notify.worker import deliver_queued_notifications
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(service.run_worker_main("notify", deliver_queued_notifications))
