"""Declares the record of the questions that `may-reboot` was asked."""

from typing import Final

from trialboot.core.daemon_paths import RUN
from trialboot.core.rollout.may_reboot_polls import MayRebootPolls
from trialboot.host.records import Record

QUESTIONS: Final = Record(f"{RUN}/questions.json", MayRebootPolls)
