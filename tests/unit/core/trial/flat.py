"""Builds a trial from the fields of its flat record, and refuses fields that contradict it."""

from dataclasses import replace

from trialboot.core.record_codec import convert_dataclass
from trialboot.core.trial.state import Trial
from trialboot.core.trial.stored_trial import StoredTrial


def flat_trial(**fields):
    """Return a trial with these fields. Raises `ValueError` if no trial has them together."""
    return flat_replace(Trial(), **fields)


def flat_replace(trial, **fields):
    """Return the trial with these fields; others are dropped if their phase or pin has ended.

    Raises `ValueError` if no trial has the given fields together.
    """
    made = convert_dataclass(replace(convert_dataclass(trial, StoredTrial), **fields), Trial)
    if lost := [name for name, value in fields.items() if getattr(made, name) != value]:
        pin = "pinned" if made.pinned else "not pinned"
        raise ValueError(f"a trial that is {made.phase} and {pin} cannot have this {lost}")
    return made
