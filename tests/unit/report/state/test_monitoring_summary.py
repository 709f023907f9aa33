"""status --short and --exit-code: one line and one number for however a host stands."""

from typing import Any

import pytest

from tests.unit.report.states import NEW, REFUSED, WORSE, condemned, next_boot, state, trial
from trialboot.core.packages.transaction import HalfInstalledPackage, PackageDatabaseState
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import Hold
from trialboot.core.verdict import Verdict
from trialboot.report.state.monitoring_summary import (
    BAD,
    FINE,
    LOOK,
    format_one_line_status,
    monitoring_exit_code,
)

SOUND = Verdict(outcome=Outcome.SOUND, reasons=("all passed",))
UNSURE = Verdict(outcome=Outcome.UNSURE, reasons=("not known",))
HALF = HalfInstalledPackage(name="libc6", architecture="amd64", state="unpacked")


@pytest.mark.parametrize(
    ("made", "other", "line", "level"),
    [
        (trial(Phase.STEADY, judged=SOUND), {}, "steady: 6.1-good, sound", FINE),
        (trial(Phase.STEADY), {"mode": "observe"}, "no verdict yet; only observed", FINE),
        (trial(Phase.STEADY, judged=WORSE), {}, "steady: 6.1-good, worse", BAD),
        (trial(Phase.TRIAL, judged=UNSURE), {}, "trial: 6.1-good, unsure", LOOK),
        (
            trial(Phase.ARMED, judged=SOUND, candidate=NEW),
            {},
            "armed: 6.1-good, sound; 6.1-new is tried at the next boot",
            FINE,
        ),
        (
            trial(Phase.ARMED, judged=SOUND, candidate=NEW),
            {"no_permission": "worker-1 tries it first", "is_member": True},
            "; 6.1-new waits",
            FINE,
        ),
        (
            trial(Phase.RECOVERED, judged=SOUND, condemned=condemned()),
            {},
            "recovered: 6.1-good, sound; 6.1-new has failed",
            LOOK,
        ),
        (trial(Phase.STRANDED, judged=SOUND), {}, "stranded: 6.1-good, sound", BAD),
        (trial(Phase.STEADY), {"next_boot": next_boot(damage=("gone",))}, "steady: 6.1-good", BAD),
        (trial(Phase.STEADY, refused=REFUSED), {}, "; 6.1-new is refused", LOOK),
        (trial(Phase.STEADY, hold=Hold(at="", why="x")), {}, "; updates are held", FINE),
        (trial(Phase.STEADY), {"trouble": ("disk: full",)}, "; trouble", LOOK),
        (
            trial(Phase.STEADY),
            {"next_boot": next_boot(condition=PackageDatabaseState(half_done=(HALF,)))},
            "; packages are half installed",
            LOOK,
        ),
        (Trial(), {}, "steady: what runs is not known, no verdict yet", FINE),
    ],
)
def test_each_state_gives_expected_one_line_status_and_exit_code(
    made: Trial, other: dict[str, Any], line: str, level: int
) -> None:
    found = state(made, **other)
    assert line in format_one_line_status(found)
    assert monitoring_exit_code(found) == level
