"""Declares the record of baselines."""

from typing import Final

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.daemon_paths import STATE
from trialboot.host.records import Record

BASELINES: Final = Record(f"{STATE}/contracts.json", tuple[Baseline, ...])
"""The learned baselines, newest first."""
BASELINES_KEPT: Final = 3
