"""What the history says that a failed boot changed, and the page of one that is inconclusive."""

from dataclasses import replace
from pathlib import Path

from tests.fakes.folder import folder_host
from tests.unit.core.changed import FIRMWARE
from tests.unit.report.states import condemned, trial
from trialboot.core.facts import BootId
from trialboot.core.shared_terms import Phase
from trialboot.features.history.history_file import HISTORY, read_failed_differences
from trialboot.features.history.page import render_trial_page
from trialboot.features.history.rules.boots import End, PastBoot
from trialboot.features.history.rules.past_trial import PastTrial

(FAILED,) = condemned("r")


def boot(day: int, fingerprint: str, end: End) -> PastBoot:
    at = f"2025-01-0{day}T00:00:00Z"
    return PastBoot(boot=BootId(str(day)), at=at, release="6.1", end=end, fingerprint=fingerprint)


BAD = replace(boot(5, FAILED.fingerprint, End.CONDEMNED), condemned_at=FAILED.at, trial=True)


def test_changes_count_from_the_first_boot_of_the_known_good(tmp_path: Path) -> None:
    host, after = folder_host(tmp_path), trial(Phase.RECOVERED, condemned=(FAILED,))
    good = boot(2, "good", End.BLESSED)
    earlier = (
        boot(1, "old", End.SOUND),
        good,
        boot(3, "good", End.SOUND),
        boot(4, "x", End.WORSE),
    )
    HISTORY.save(host, earlier)
    assert read_failed_differences(host, after) is None
    HISTORY.save(host, (*earlier, replace(BAD, changes=(FIRMWARE,))))
    found = read_failed_differences(host, after)
    assert found
    assert (found.since, found.changes) == (good.at, (FIRMWARE,))


def test_page_of_an_inconclusive_failure_announces_the_second_trial() -> None:
    page = render_trial_page(PastTrial(boot=BAD), "node", BAD.at, doubts=(FAILED,))
    assert "on node was inconclusive," in page
    assert "gets a second trial" in page
    assert "second trial" not in render_trial_page(PastTrial(boot=BAD), "node", BAD.at)
