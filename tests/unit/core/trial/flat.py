"""Builds a trial from the fields of its flat record, as if that had been read from disk."""

from dataclasses import replace

from trialboot.core.record import convert
from trialboot.core.trial.state import Trial
from trialboot.core.trial.stored_trial import StoredTrial


def flat_trial(**fields):
    return convert(StoredTrial(**fields), Trial)


def flat_replace(trial, **fields):
    return convert(replace(convert(trial, StoredTrial), **fields), Trial)
