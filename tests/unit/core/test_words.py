"""Words that are stored and sent by their released names, and read by people as others."""

from trialboot.core.words import Phase, read_as
from trialboot.features.history.rules.boots import End


def test_people_read_of_a_failure() -> None:
    assert read_as(Phase.CONDEMNED) == read_as(End.CONDEMNED) == "failed"
    assert read_as(Phase.RECOVERED) == "recovered"
    assert Phase.CONDEMNED == End.CONDEMNED == "condemned"
