"""Declares the record of what a shutdown expects the next boot to be."""

from typing import Final

from trialboot.core.places import STATE
from trialboot.core.trial.queries.marks import Foretold
from trialboot.host.records import Record

FORETOLD: Final = Record(f"{STATE}/foretold.json", Foretold)
