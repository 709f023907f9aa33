"""Declares the record of the questions that `may-reboot` was asked."""

from typing import Final

from trialboot.core.gate.questions import Questions
from trialboot.core.places import RUN
from trialboot.host.records import Record

QUESTIONS: Final = Record(f"{RUN}/questions.json", Questions)
