"""Starts the work of trialboot-rehearse.service."""

import sys

from trialboot.features.rehearsal.worker import work
from trialboot.workers import service

if __name__ == "__main__":
    sys.exit(service.run("rehearse", work))
