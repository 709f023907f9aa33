"""Declares the record of what a shutdown expects the next boot to be."""

from typing import Final

from trialboot.core.daemon_paths import STATE
from trialboot.core.trial.queries.boot_marker_evidence import PredictedBoot
from trialboot.host.records import Record

FORETOLD: Final = Record(f"{STATE}/foretold.json", PredictedBoot)
