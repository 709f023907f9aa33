"""What the history says that a failed boot changed, and the page of one that is inconclusive."""

from dataclasses import replace
from pathlib import Path

from tests.fakes.folder import folder_host
from tests.unit.core.changed import FIRMWARE
from tests.unit.report.states import condemned, trial
from trialboot.core.basic_host_facts import BootId
from trialboot.core.status_enums import Phase
from trialboot.features.history.history_file import HISTORY, read_changes_of_failed_update
from trialboot.features.history.rules.boots import BootResult, PastBoot
from trialboot.features.history.rules.past_trial import PastTrial
from trialboot.features.history.trial_html_page import render_trial_page

(FAILED,) = condemned("r")


def boot(day: int, fingerprint: str, end: BootResult) -> PastBoot:
    at = f"2025-01-0{day}T00:00:00Z"
    return PastBoot(boot=BootId(str(day)), at=at, release="6.1", end=end, fingerprint=fingerprint)


BAD = replace(
    boot(5, FAILED.fingerprint, BootResult.CONDEMNED), condemned_at=FAILED.at, trial=True
)


def test_changes_count_from_the_first_boot_of_the_known_good(tmp_path: Path) -> None:
    host, after = folder_host(tmp_path), trial(Phase.RECOVERED, condemned=(FAILED,))
    good = boot(2, "good", BootResult.BLESSED)
    earlier = (
        boot(1, "old", BootResult.SOUND),
        good,
        boot(3, "good", BootResult.SOUND),
        boot(4, "x", BootResult.WORSE),
    )
    HISTORY.save(host, earlier)
    assert read_changes_of_failed_update(host, after) is None
    HISTORY.save(host, (*earlier, replace(BAD, changes=(FIRMWARE,))))
    found = read_changes_of_failed_update(host, after)
    assert found
    assert (found.since, found.changes) == (good.at, (FIRMWARE,))


def test_page_of_an_inconclusive_failure_announces_the_second_trial() -> None:
    page = render_trial_page(PastTrial(boot=BAD), "node", BAD.at, caveats=(FAILED,))
    assert "on node was inconclusive," in page
    assert "gets a second trial" in page
    assert "second trial" not in render_trial_page(PastTrial(boot=BAD), "node", BAD.at)
