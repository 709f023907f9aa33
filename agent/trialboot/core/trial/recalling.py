"""Decides what still counts of a decision that an older release could not read."""

from dataclasses import replace

from trialboot.core.facts import BootId
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.values import (
    NO_BOOT,
    Decision,
    Trial,
    with_story,
    without_candidate,
)


def only_reports(trial: Trial) -> bool:
    """Return whether a record stands in for one that could not be read, and says nothing else."""
    return bool(trial.report_only) and trial.known_good is None


def recalled(older: Decision, at: Timestamp, boot: BootId) -> Decision:
    """Return what counts of a decision that was set aside; `boot` is the boot that runs.

    In the boot of that decision all of it does: only reports were made since. After another boot
    nobody knows how a trial went, so it is neither proven nor failed: the next snapshot arms
    the change anew. What the host has learned before that stays: the known-good, what has
    failed, and the operator's hold.
    """
    if older.trial.boot == boot:
        return older
    trial = replace(
        without_candidate(older.trial),
        boot=NO_BOOT,
        running=None,
        judged=None,
        replaced=None,
        refused=None,
        alone=None,
        drill=None,
    )
    words = "the record counts again that an older release could not read"
    return Decision(trial=with_story(trial, at, words))
