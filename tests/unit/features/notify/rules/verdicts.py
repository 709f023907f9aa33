"""Verdicts for the tests of notifications."""

from trialboot.core.verify.verdict import Verdict
from trialboot.core.words import Outcome

SOUND, WORSE, UNSURE = (
    Verdict(outcome=outcome, reasons=("no route", "no rule")) for outcome in Outcome
)
