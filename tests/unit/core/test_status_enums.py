"""Words that are stored and sent by their released names, and read by people as others."""

from trialboot.core.status_enums import Phase, phase_display_name
from trialboot.features.history.rules.boots import BootResult


def test_condemned_is_displayed_as_failed_but_stored_unchanged() -> None:
    assert (
        phase_display_name(Phase.CONDEMNED) == phase_display_name(BootResult.CONDEMNED) == "failed"
    )
    assert phase_display_name(Phase.RECOVERED) == "recovered"
    assert Phase.CONDEMNED == BootResult.CONDEMNED == "condemned"
