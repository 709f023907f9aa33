"""In drawn histories the product makes no mistake but those that have a known reason."""

from tests.histories.history import History, Reason


def test_each_mistake_has_a_known_reason():
    found = ((seed, *each) for seed in range(40) for each in History(seed).play())
    assert [(seed, mistake) for seed, mistake, reason in found if reason is Reason.NONE] == []
