"""Words that are stored and sent by their released names, and read by people as others."""

from trialboot.core.shared_terms import Phase, phase_display_name
from trialboot.features.history.rules.boots import End


def test_condemned_is_displayed_as_failed_but_stored_unchanged() -> None:
    assert phase_display_name(Phase.CONDEMNED) == phase_display_name(End.CONDEMNED) == "failed"
    assert phase_display_name(Phase.RECOVERED) == "recovered"
    assert Phase.CONDEMNED == End.CONDEMNED == "condemned"
