"""What a reboot would do now: one answer for status, next, the message of the day and kured."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import HELD, NEXT_BOOT, ROW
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
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import KNOWN_GOOD, ChangeArea
from trialboot.core.trial.queries.next_reboot import (
    why_change_held_back,
    will_next_boot_set_differ,
)
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import BootSetWithEntry, Hold
from trialboot.core.update.next_boot_change import ChangeKind

HELD_UNTIL = replace(STEADY, hold=Hold(at="", why="freeze", until="2026-01-05T06:00:00Z"))
HINDERED = replace(STEADY, refused=replace(REFUSED, obstacles=("no one-shot",)))
FAILED = replace(STEADY, condemned=(condemned(NEW),))
ONE_SHOT = replace(ROW, kind=ChangeKind.ONE_SHOT, area=ChangeArea.LOADER)
UNARMED = replace(NEXT_BOOT, next_entry=KNOWN_GOOD)
CALM = replace(NEXT_BOOT, wanted=GOOD, changes=())


@pytest.mark.parametrize(
    ("trial", "why", "another"),
    [
        (STEADY, "", True),
        (WAITING, "", True),
        (HELD, "the operator holds it (freeze)", False),
        (HELD_UNTIL, "the operator holds it until 2026-01-05T06:00:00Z (freeze)", False),
        (FAILED, "6.1-new has failed here and is not booted again", False),
        (flat_replace(FAILED, pinned=False), "", True),
        (replace(FAILED, running=None), "6.1-new has failed here and is not booted again", None),
        (RECOVERED, "6.1-new has failed here and is not booted again", False),
        (BACK, "6.1-new has failed here and is not booted again", False),
        (replace(STEADY, refused=REFUSED), "a pre-check refuses 6.1-new", False),
        (HINDERED, "this host cannot try 6.1-new", False),
        (TRYING, "this boot is on trial, and has not passed", True),
        (STRANDED, "nothing else is tried until somebody has looked at this node", False),
        (Trial(), "", True),
    ],
)
def test_held_back_change_has_reason_and_does_not_require_reboot(
    trial: Trial, why: str, another: object
) -> None:
    assert why_change_held_back(trial, NEXT_BOOT) == why
    assert will_next_boot_set_differ(trial, NEXT_BOOT) is another


@pytest.mark.parametrize(
    ("trial", "why", "another"),
    [
        (STEADY, "it is not armed yet", False),
        (replace(RECOVERED, condemned=(condemned(OTHER),)), "it is not armed yet", False),
        (replace(STEADY, running=None), "", True),
        (replace(BACK, condemned=()), "the known-good has to be checked first", False),
    ],
)
def test_change_that_could_not_be_armed_does_not_require_reboot(
    trial: Trial, why: str, another: object
) -> None:
    """With a full disk, kured would otherwise reboot into the known-good again and again."""
    assert why_change_held_back(trial, UNARMED, is_current=True) == why
    assert will_next_boot_set_differ(trial, UNARMED, is_current=True) is another


def test_change_is_not_held_back_before_the_daemon_has_decided_on_it() -> None:
    """The notice at the end of a package run comes first, and names the change."""
    assert why_change_held_back(STEADY, UNARMED) == ""
    assert will_next_boot_set_differ(STEADY, UNARMED) is True


@pytest.mark.parametrize(
    "other",
    [
        {"changes": Unknown("no menu")},
        {"changes": ()},
        {"wanted": GOOD},
        {"next_entry": NEW.entry},
    ],
    ids=lambda other: next(iter(other)),
)
def test_arming_is_not_overdue_unless_known_good_boots_in_place_of_a_known_change(other) -> None:
    assert why_change_held_back(STEADY, replace(UNARMED, **other), is_current=True) == ""


def test_nothing_is_held_back_when_known_good_is_wanted() -> None:
    same = replace(NEXT_BOOT, wanted=GOOD, changes=())
    assert (why_change_held_back(TRYING, same), will_next_boot_set_differ(TRYING, same)) == (
        "",
        True,
    )
    assert why_change_held_back(FAILED, replace(NEXT_BOOT, wanted=GOOD)) == ""


def test_provisional_known_good_may_differ_from_what_runs() -> None:
    same = replace(NEXT_BOOT, wanted=GOOD, changes=())
    assert will_next_boot_set_differ(STEADY, same) is False
    assert will_next_boot_set_differ(STEADY, replace(same, provisional="why")) is None


def test_next_boot_is_unknown_without_next_boot_or_wanted_boot_set() -> None:
    assert (why_change_held_back(STEADY, None), will_next_boot_set_differ(STEADY, None)) == (
        "",
        None,
    )
    blind = replace(NEXT_BOOT, wanted=BLIND, changes=Unknown("x"))
    assert why_change_held_back(STEADY, blind) == "what this host itself would boot is not known"
    assert will_next_boot_set_differ(STEADY, blind) is False
    assert will_next_boot_set_differ(Trial(), blind) is None


def test_armed_candidate_without_permission_is_held_back() -> None:
    first = "worker-1 tries it first"
    assert why_change_held_back(WAITING, NEXT_BOOT, no_permission=first) == first
    assert will_next_boot_set_differ(WAITING, NEXT_BOOT, no_permission=first) is False
    newer = replace(NEXT_BOOT, wanted=OTHER)
    told = why_change_held_back(WAITING, newer, no_permission=first)
    assert told == "it is not armed yet", "the answer is about what was armed before"
    picked = replace(WAITING, running=OTHER)
    assert will_next_boot_set_differ(picked, NEXT_BOOT, no_permission=first) is True


def test_new_change_is_held_back_until_known_good_is_sound_after_rollback() -> None:
    newer = replace(NEXT_BOOT, wanted=OTHER)
    assert why_change_held_back(BACK, newer) == "the known-good has to be checked first"
    assert will_next_boot_set_differ(BACK, newer) is False
    assert (
        why_change_held_back(BACK, NEXT_BOOT) == "6.1-new has failed here and is not booted again"
    )
    assert why_change_held_back(BACK, CALM) == ""
    assert why_change_held_back(STEADY, newer) == ""
    assert why_change_held_back(BACK, None) == ""


@pytest.mark.parametrize(("once", "another"), [(GOOD, False), (OTHER, True)])
def test_foreign_one_shot_takes_precedence_over_known_good(
    once: BootSetWithEntry, another: object
) -> None:
    seen = replace(NEXT_BOOT, changes=(ROW, ONE_SHOT), once=once)
    assert will_next_boot_set_differ(FAILED, seen) is another
    assert will_next_boot_set_differ(replace(FAILED, running=None), seen) is None


def test_reboot_during_trial_changes_boot_set_even_if_known_good_is_wanted() -> None:
    assert will_next_boot_set_differ(TRYING, CALM) is True
    assert will_next_boot_set_differ(STEADY, CALM) is False


def test_lost_record_requires_no_reboot_while_known_good_is_default() -> None:
    """Its default is still the kept boot set: a reboot daemon would reboot it for ever."""
    lost = Trial(report_only="the record was set aside")
    kept = replace(NEXT_BOOT, next_entry=KNOWN_GOOD)
    assert will_next_boot_set_differ(lost, kept) is None
    assert (
        will_next_boot_set_differ(lost, replace(kept, running=replace(GOOD, entry=KNOWN_GOOD)))
        is False
    )
    assert will_next_boot_set_differ(lost, NEXT_BOOT) is True
