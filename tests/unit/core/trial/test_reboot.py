"""What a reboot would do now: one answer for status, next, the message of the day and kured."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.outlooks import HELD, OUTLOOK, ROW
from tests.unit.core.trial.samples import (
    BACK,
    BLIND,
    GOOD,
    NEW,
    OTHER,
    RECOVERED,
    REFUSED,
    STEADY,
    STRANDED,
    TRYING,
    WAITING,
    condemned,
)
from trialboot.core.facts import Unknown
from trialboot.core.nextboot.change import Kind
from trialboot.core.trial.reboot import next_boot_differs, why_held_back
from trialboot.core.trial.values import Choice, Hold, Trial
from trialboot.core.words import KNOWN_GOOD, Area

HELD_UNTIL = replace(STEADY, hold=Hold(at="", why="freeze", until="2026-01-05T06:00:00Z"))
HINDERED = replace(STEADY, refused=replace(REFUSED, obstacles=("no one-shot",)))
FAILED = replace(STEADY, condemned=(condemned(NEW),))
ONE_SHOT = replace(ROW, kind=Kind.ONE_SHOT, area=Area.LOADER)
CALM = replace(OUTLOOK, wanted=GOOD, changes=())


@pytest.mark.parametrize(
    ("trial", "why", "another"),
    [
        (STEADY, "", True),
        (WAITING, "", True),
        (HELD, "the operator holds it (freeze)", False),
        (HELD_UNTIL, "the operator holds it until 2026-01-05T06:00:00Z (freeze)", False),
        (FAILED, "6.1-new has failed here and is not booted again", False),
        (replace(FAILED, pinned=False), "", True),
        (replace(FAILED, running=None), "6.1-new has failed here and is not booted again", None),
        (RECOVERED, "6.1-new has failed here and is not booted again", False),
        (BACK, "6.1-new has failed here and is not booted again", False),
        (replace(STEADY, refused=REFUSED), "a pre-check speaks against 6.1-new", False),
        (HINDERED, "this host cannot try 6.1-new", False),
        (TRYING, "this boot is on trial, and not proven yet", True),
        (STRANDED, "nothing else is tried until somebody has looked at this node", False),
        (Trial(), "", True),
    ],
)
def test_held_back_change_has_reason_and_does_not_require_reboot(
    trial: Trial, why: str, another: object
) -> None:
    assert why_held_back(trial, OUTLOOK) == why
    assert next_boot_differs(trial, OUTLOOK) is another


def test_nothing_is_held_back_when_known_good_is_wanted() -> None:
    same = replace(OUTLOOK, wanted=GOOD, changes=())
    assert (why_held_back(TRYING, same), next_boot_differs(TRYING, same)) == ("", True)
    assert why_held_back(FAILED, replace(OUTLOOK, wanted=GOOD)) == ""


def test_missing_outlook_or_unknown_wanted_is_reported_as_unknown() -> None:
    assert (why_held_back(STEADY, None), next_boot_differs(STEADY, None)) == ("", None)
    blind = replace(OUTLOOK, wanted=BLIND, changes=Unknown("x"))
    assert why_held_back(STEADY, blind) == "what this host itself would boot is not known"
    assert next_boot_differs(STEADY, blind) is False
    assert next_boot_differs(Trial(), blind) is None


def test_armed_candidate_without_permission_is_held_back() -> None:
    first = "worker-1 tries it first"
    assert why_held_back(WAITING, OUTLOOK, no_permission=first) == first
    assert next_boot_differs(WAITING, OUTLOOK, no_permission=first) is False
    newer = replace(OUTLOOK, wanted=OTHER)
    told = why_held_back(WAITING, newer, no_permission=first)
    assert told == "it is not armed yet", "the answer is about what was armed before"
    picked = replace(WAITING, running=OTHER)
    assert next_boot_differs(picked, OUTLOOK, no_permission=first) is True


def test_new_change_is_held_back_until_known_good_is_sound_after_rollback() -> None:
    newer = replace(OUTLOOK, wanted=OTHER)
    assert why_held_back(BACK, newer) == "the known-good has to prove itself first"
    assert next_boot_differs(BACK, newer) is False
    assert why_held_back(BACK, OUTLOOK) == "6.1-new has failed here and is not booted again"
    assert why_held_back(BACK, CALM) == ""
    assert why_held_back(STEADY, newer) == ""
    assert why_held_back(BACK, None) == ""


@pytest.mark.parametrize(("once", "another"), [(GOOD, False), (OTHER, True)])
def test_foreign_one_shot_takes_precedence_over_known_good(once: Choice, another: object) -> None:
    seen = replace(OUTLOOK, changes=(ROW, ONE_SHOT), once=once)
    assert next_boot_differs(FAILED, seen) is another
    assert next_boot_differs(replace(FAILED, running=None), seen) is None


def test_reboot_during_trial_changes_boot_set_even_if_known_good_is_wanted() -> None:
    assert next_boot_differs(TRYING, CALM) is True
    assert next_boot_differs(STEADY, CALM) is False


def test_lost_record_requires_no_reboot_while_known_good_is_default() -> None:
    """Its default is still the kept boot set: a reboot daemon would reboot it for ever."""
    lost = Trial(report_only="the record was set aside")
    kept = replace(OUTLOOK, next_entry=KNOWN_GOOD)
    assert next_boot_differs(lost, kept) is None
    assert next_boot_differs(lost, replace(kept, running=replace(GOOD, entry=KNOWN_GOOD))) is False
    assert next_boot_differs(lost, OUTLOOK) is True
