"""Starts the work of trialboot-notify.service."""

import sys

from trialboot.features.notify.worker import work
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(service.run("notify", work))
