"""In drawn histories the product makes no mistake but those that have a known reason."""

import pytest

from tests.histories.history import History, Reason


@pytest.mark.parametrize(
    "seeds",
    [
        pytest.param(range(30), id="sample"),
        pytest.param(range(2000), id="all", marks=pytest.mark.long),
    ],
)
def test_each_mistake_has_a_known_reason(seeds):
    found = ((seed, *each) for seed in seeds for each in History(seed).play())
    assert [(seed, mistake) for seed, mistake, reason in found if reason is Reason.NONE] == []
