"""Decides how much to restore of a decision that an older release could not read."""

from dataclasses import replace

from trialboot.core.basic_host_facts import BootId
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.state import Decision, Trial, with_timeline_entry, without_candidate
from trialboot.core.trial.state_types import NO_BOOT


def is_placeholder_record(trial: Trial) -> bool:
    """Return whether a record is only a placeholder for one that could not be read."""
    return bool(trial.report_only) and trial.known_good is None


def restore_pre_downgrade_decision(older: Decision, at: Timestamp, boot: BootId) -> Decision:
    """Return the valid part of a decision that was set aside; `boot` is the running boot.

    In the boot in which it was made, all of it is valid, because trialboot has only reported
    since. After another boot the result of a trial is unknown, so the candidate is neither proven
    nor failed, and the next snapshot arms the change again. The known-good, the failed boot sets
    and the operator's hold are always restored.
    """
    if older.trial.boot == boot:
        return older
    trial = replace(
        without_candidate(older.trial), boot=NO_BOOT, running=None, judged=None, refused=None
    )
    words = "restored the record that an older release could not read"
    return Decision(trial=with_timeline_entry(trial, at, words))
