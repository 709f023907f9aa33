"""May this host be rebooted now? Every reason against it, and none that is made up."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.trial import next_boots
from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.next_boots import describe_reboot_obstacles
from tests.unit.core.trial.samples import GOOD, LACKING, NEW, REFUSED, SOUND, STEADY, condemned
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.transaction import HalfInstalledPackage, PackageDatabaseState
from trialboot.core.status_enums import (
    KNOWN_GOOD,
    NOT_LOOKED_AT,
    ChangeArea,
    ChangeRisk,
    Outcome,
    Phase,
)
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import Hold
from trialboot.core.update.next_boot_change import Change

NEXT_BOOT = replace(next_boots.NEXT_BOOT, running=NEW, changes=())
ELSEWHERE = Change(
    area=ChangeArea.LOADER,
    subject="kexec",
    before="",
    after="a kernel is staged",
    risk=ChangeRisk.DANGER,
    why="it may start",
)
NOTED = replace(ELSEWHERE, risk=ChangeRisk.NOTICE)
PINNED = flat_trial(pinned=True, known_good=GOOD.boot_set)


def reasons(
    trial: Trial | None = None, next_boot: NextBoot | None = NEXT_BOOT, **more: Any
) -> tuple[str, ...]:
    known = {"package_run": "", "unfinished": False, "stale": False, **more}
    return describe_reboot_obstacles(trial or Trial(), next_boot, **known)


@pytest.mark.parametrize("phase", [Phase.STEADY, Phase.ARMED, Phase.RECOVERED])
def test_reboot_is_allowed_when_steady_armed_or_recovered(phase: Phase) -> None:
    assert reasons(flat_trial(phase=phase)) == ()


@pytest.mark.parametrize(
    ("phase", "word"),
    [(Phase.TRIAL, "on trial"), (Phase.CONDEMNED, "failed"), (Phase.STRANDED, "human")],
)
def test_reboot_is_refused_when_on_trial_failed_or_stranded(phase: Phase, word: str) -> None:
    (why,) = reasons(flat_trial(phase=phase))
    assert word in why


@pytest.mark.parametrize(
    ("trial", "meaning"),
    [
        (replace(PINNED, running=NEW), "the known-good has not booted"),
        (replace(PINNED, running=GOOD), "no working fallback is left"),
        (PINNED, "no working fallback is left"),
        (Trial(running=NEW), "no working fallback is left"),
    ],
)
def test_stranded_node_refuses_reboot_and_says_whether_known_good_has_booted(
    trial: Trial, meaning: str
) -> None:
    assert f"{meaning}: this node needs a human" in reasons(
        flat_replace(trial, phase=Phase.STRANDED)
    )


def test_rollback_in_progress_hides_other_reboot_obstacles() -> None:
    trial = flat_replace(PINNED, phase=Phase.CONDEMNED, hold=Hold(at="", why="no"))
    (why,) = reasons(trial, replace(NEXT_BOOT, changes=(NOTED,)))
    assert "failed" in why


@pytest.mark.parametrize(
    ("trial", "changes", "armed", "speaks"),
    [
        (Trial(running=NEW), (NOTED,), True, True),
        (Trial(running=NEW), (NOTED,), False, False),  # an observed host tries nothing
        (Trial(running=NEW), (), True, False),
        (Trial(running=NEW, judged=SOUND), (NOTED,), True, True),  # it could not be kept
        (Trial(), Unknown("what runs is not known"), True, True),
        (flat_trial(running=NEW, known_good=GOOD.boot_set), (NOTED,), True, True),
        (flat_replace(PINNED, phase=Phase.ARMED, candidate=NEW), (NOTED,), True, False),
        (Trial(running=NEW, report_only="lost"), (NOTED,), True, False),  # it may be pinned
    ],
)
def test_armed_host_refuses_reboot_into_change_until_it_has_a_known_good(
    trial: Trial, changes: tuple[Change, ...] | Unknown, *, armed: bool, speaks: bool
) -> None:
    found = reasons(trial, replace(NEXT_BOOT, changes=changes), armed=armed)
    assert [why for why in found if "would be no trial" in why] == list(found)
    assert bool(found) is speaks


def test_provisional_known_good_allows_a_reboot_only_for_a_trial() -> None:
    next_boot = replace(NEXT_BOOT, provisional="it has never booted")
    no_fallback = "a reboot would be no trial, and has no fallback: it has never booted"
    assert reasons(PINNED, next_boot, armed=True) == (no_fallback,)
    assert (
        reasons(flat_replace(PINNED, phase=Phase.ARMED, candidate=NEW), next_boot, armed=True)
        == ()
    )


def test_unpinned_host_with_unknown_next_boot_has_same_obstacles_in_both_modes() -> None:
    assert reasons(Trial(), BLIND, armed=True) == reasons(Trial(), BLIND)
    assert reasons(Trial(), None, armed=True) == reasons(Trial(), None)


FAILED = Trial(condemned=(condemned(NEW),))
FIRST = "worker-1 tries it first"


@pytest.mark.parametrize(
    ("made", "no_permission", "why"),
    [
        (flat_trial(phase=Phase.ARMED, candidate=NEW), FIRST, FIRST),
        (Trial(hold=Hold(at="", why="holidays")), None, "the operator holds it (holidays)"),
        (Trial(refused=REFUSED), None, "a pre-check refuses 6.1-new"),
        (FAILED, None, "6.1-new has failed here and is not booted again"),
    ],
)
def test_held_back_change_gives_exactly_one_reboot_obstacle(
    made: Trial, no_permission: str, why: str
) -> None:
    pinned = flat_replace(made, pinned=True, known_good=GOOD.boot_set)
    lacking = replace(NEXT_BOOT, wanted=LACKING, changes=(ELSEWHERE,))
    calm = replace(lacking, changes=(replace(ELSEWHERE, area=ChangeArea.KERNEL),))
    assert reasons(pinned, calm, no_permission=no_permission) == (why,)
    assert len(reasons(pinned, lacking, no_permission=no_permission)) == 2, (
        "something else boots first"
    )


BLIND = replace(NEXT_BOOT, wanted=Unknown("no kernel"), changes=Unknown("no kernel"))


def test_unknown_wanted_boot_set_and_unknown_next_boot_give_different_reasons() -> None:
    assert reasons(PINNED, BLIND) == ("what this host itself would boot is not known",)
    no_menu = replace(BLIND, next_entry=Unknown("no menu"))
    assert reasons(PINNED, no_menu) == ("what the next boot loads is not known: no kernel",)


HELD = replace(PINNED, hold=Hold(at="", why="holidays"))
CHANGED = replace(NEXT_BOOT, changes=(NOTED,))


@pytest.mark.parametrize(
    ("trial", "next_boot", "is_waived"),
    [
        (HELD, CHANGED, True),
        (flat_replace(PINNED, phase=Phase.RECOVERED, condemned=FAILED.condemned), CHANGED, True),
        (flat_replace(PINNED, phase=Phase.ARMED, candidate=NEW), CHANGED, False),  # it waits
        (replace(PINNED, refused=REFUSED), replace(CHANGED, wanted=LACKING), False),
        (HELD, BLIND, False),
        (flat_replace(HELD, phase=Phase.STRANDED), CHANGED, False),
    ],
)
def test_option_without_change_allows_reboot_only_for_held_or_failed_change(
    trial: Trial, next_boot: NextBoot, *, is_waived: bool
) -> None:
    waits = FIRST if trial.phase is Phase.ARMED else ""
    (why,) = reasons(trial, next_boot, no_permission=waits)
    found = reasons(trial, next_boot, no_permission=waits, without_change=True)
    assert found == (() if is_waived else (why,))


def test_option_without_change_does_not_waive_other_reboot_obstacles() -> None:
    damaged = replace(CHANGED, damage=("/lib is gone",))
    assert reasons(HELD, damaged, without_change=True) == (
        "the known-good is not whole: /lib is gone",
    )


HALF_DONE = HalfInstalledPackage(name="libc6", architecture="amd64", state="half-configured")
BROKEN = replace(NEXT_BOOT, condition=PackageDatabaseState(half_done=(HALF_DONE,)))
ROWS = (ELSEWHERE, NOTED, replace(ELSEWHERE, area=ChangeArea.KERNEL))


@pytest.mark.parametrize(
    ("next_boot", "why"),
    [
        (BROKEN, "libc6 is half-configured: «dpkg --configure -a» first"),
        (None, "what the next boot loads was not looked at yet"),
        (BLIND, "what the next boot loads is not known: no kernel"),
        (
            replace(NEXT_BOOT, damage=("/lib is gone",)),
            "the known-good is not whole: /lib is gone",
        ),
        (replace(NEXT_BOOT, changes=ROWS), "kexec: a kernel is staged: it may start"),
    ],
    ids=["packages", "not looked at", "not known", "damage", "another loader first"],
)
def test_problem_with_next_boot_blocks_reboot(next_boot: NextBoot | None, why: str) -> None:
    assert reasons(next_boot=next_boot) == (why,)


def test_half_installed_packages_are_not_reported_during_package_run() -> None:
    assert reasons(next_boot=BROKEN, package_run="apt") == ("a package run is under way (apt)",)


def test_package_run_and_pending_loader_update_block_reboot() -> None:
    assert reasons(package_run="apt", unfinished=True) == (
        "a package run is under way (apt)",
        "the boot loader is not set as decided yet",
    )


def test_stale_snapshot_blocks_reboot() -> None:
    (why,) = reasons(stale=True)
    assert "not looked at yet" in why
    assert reasons(stale=True, package_run="apt") == ("a package run is under way (apt)",)


def test_failed_pre_check_blocks_reboot_until_allowed() -> None:
    lacking = replace(NEXT_BOOT, wanted=LACKING)
    for trial in (
        Trial(),
        flat_trial(pinned=True, known_good=GOOD.boot_set),
        Trial(refused=REFUSED),
    ):
        assert reasons(trial, lacking) == ("ice is missing",)
    assert reasons(Trial(allowed=(NEW.boot_set.fingerprint,)), lacking) == ()


def test_obstacle_blocks_reboot_even_after_allow() -> None:
    hindered = replace(NEXT_BOOT, wanted=replace(LACKING, obstacles=("no one-shot reaches it",)))
    pinned = flat_trial(pinned=True, known_good=GOOD.boot_set)
    assert reasons(pinned, hindered) == ("no one-shot reaches it", "ice is missing")
    allowed = flat_trial(
        pinned=True, known_good=GOOD.boot_set, allowed=(NEW.boot_set.fingerprint,)
    )
    assert reasons(allowed, hindered) == ("no one-shot reaches it",)


def test_obstacle_does_not_block_reboot_of_unpinned_host() -> None:
    hindered = replace(NEXT_BOOT, wanted=replace(NEW, obstacles=("no one-shot reaches it",)))
    assert reasons(next_boot=hindered) == ()


def test_failed_boot_set_blocks_reboot_unless_known_good_is_pinned() -> None:
    trial = Trial(condemned=(condemned(GOOD), condemned(NEW)))
    assert reasons(trial) == ("the next boot loads 6.1-new, which failed its trial: bad",)
    assert reasons(flat_replace(trial, pinned=True, known_good=GOOD.boot_set)) == ()


def test_reboot_is_refused_while_a_change_could_not_be_armed() -> None:
    unarmed = replace(next_boots.NEXT_BOOT, next_entry=KNOWN_GOOD)
    assert reasons(STEADY, unarmed) == ("it is not armed yet",)
    assert reasons(STEADY, unarmed, stale=True) == (NOT_LOOKED_AT,)


def test_no_trial_begins_while_no_verdict_can_be_reached() -> None:
    unsure = replace(SOUND, outcome=Outcome.UNSURE, reasons=("too many pods",))
    armed = flat_trial(phase=Phase.ARMED, candidate=NEW, judged=unsure)
    assert reasons(armed) == ("a trial could reach no verdict: too many pods",)
    assert reasons(flat_replace(armed, alone=NEW.boot_set.fingerprint)) == ()
    assert reasons(replace(armed, judged=SOUND)) == reasons(Trial(judged=unsure)) == ()
