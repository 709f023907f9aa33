"""Tests the rows by which an operator decides whether to arm."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.features.doctor.rules.hosts import WELL
from tests.unit.report.states import WORSE, observed
from trialboot.core.checks.wait_for_baseline import WhyUpdateAwaitsBaseline
from trialboot.core.trial.execution.observe_mode import OutcomeIfArmed
from trialboot.features.doctor.rules.diagnosis import diagnose

EACH = tuple(map(observed, OutcomeIfArmed))


@pytest.mark.parametrize(
    ("subject", "facts", "found"),
    [
        ("this boot", {"verdict": None}, None),
        ("this boot", {"verdict": WORSE}, "to know: eBPF a is missing (and 1 more)"),
        ("observed boots", {"is_armed": True}, None),
        ("observed boots", {"as_root": False}, None),
        (
            "observed boots",
            {"observed": (observed(OutcomeIfArmed.PENDING),)},
            "to know: none yet: no update has booted while trialboot watched",
        ),
        (
            "observed boots",
            {"observed": (observed(OutcomeIfArmed.KEEP),)},
            "fine: of 1 changed boot, an armed node would have kept 1 and rolled back 0",
        ),
        (
            "observed boots",
            {"observed": EACH},
            (
                "to know: of 3 changed boots, an armed node would have kept 1 and rolled back 1; "
                "it would not have tried 1"
            ),
        ),
        (
            "contract",
            {
                "no_trial": WhyUpdateAwaitsBaseline(
                    "there is none", ends_by_itself=True, until="12:05 UTC"
                )
            },
            "to know: updates wait while this node's baseline is learned until 12:05 UTC at least",
        ),
        (
            "contract",
            {"no_trial": WhyUpdateAwaitsBaseline("it is lost")},
            "to know: no update is tried yet: it is lost",
        ),
    ],
)
def test_row(subject: str, facts: dict[str, Any], found: str | None) -> None:
    rows = diagnose(replace(WELL, **facts)).rows
    assert {row.subject: f"{row.severity}: {row.found}" for row in rows}.get(subject) == found


def test_stopped_boots_are_listed_newest_first_until_the_host_is_armed() -> None:
    host = replace(WELL, observed=EACH)
    assert diagnose(host).stopped == (
        observed(OutcomeIfArmed.NOT_TRY),
        observed(OutcomeIfArmed.ROLL_BACK),
    )
    assert diagnose(replace(host, is_armed=True)).stopped == ()


@pytest.mark.parametrize("is_being_kept", [True, False])
def test_known_good_is_not_missed_while_it_is_being_kept(is_being_kept: bool) -> None:
    kept = replace(WELL.kept, fingerprint="new", damage=("no entry",), is_being_kept=is_being_kept)
    rows = diagnose(replace(WELL, kept=kept)).rows
    assert sum("no entry" in row.found for row in rows) == (0 if is_being_kept else 2)
