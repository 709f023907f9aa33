"""The builders of trials for tests refuse fields that contradict one another."""

import pytest

from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.samples import GOOD, NEW
from trialboot.core.status_enums import Phase


@pytest.mark.parametrize(
    "fields",
    [
        {"candidate": NEW},
        {"pinned": True},
        {"wants_reboot": "it is recalled", "known_good": GOOD.boot_set},
        {"replaced": GOOD, "phase": Phase.TRIAL, "candidate": NEW},
    ],
)
def test_field_that_would_be_dropped_is_refused(fields):
    with pytest.raises(ValueError, match=next(iter(fields))):
        flat_trial(**fields)


def test_field_that_was_not_given_ends_with_its_phase():
    armed = flat_trial(phase=Phase.ARMED, candidate=NEW)
    assert flat_replace(armed, phase=Phase.STEADY) == flat_trial()
