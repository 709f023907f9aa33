"""Verdicts for the tests of notifications."""

from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Verdict

SOUND, WORSE, UNSURE = (
    Verdict(outcome=outcome, reasons=("no route", "no rule")) for outcome in Outcome
)
