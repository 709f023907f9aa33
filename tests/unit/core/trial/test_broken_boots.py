"""A boot that is no trial: which verdicts break the node, and what the node does about it."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.next_boots import NEXT_BOOT, describe_reboot_obstacles
from tests.unit.core.trial.samples import (
    AT,
    BACK,
    BLIND,
    DEFAULTS,
    GOOD,
    HERE,
    LATER,
    NEW,
    RECOVERED,
    SOUND,
    STEADY,
    STRANDED,
    TRYING,
    UNSURE,
    WAITING,
    WORSE,
    booted,
    judged,
    outcome,
)
from trialboot.config import parse_config
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer, KnownGoodComparison
from trialboot.core.trial.checks_of_this_boot import (
    EVERY_CHECK,
    find_latest_time_of_suspect_packages,
    is_boot_still_being_judged,
    list_passed_checks,
)
from trialboot.core.trial.desired_node_state import would_half_of_nodes_stay_in_service
from trialboot.core.trial.events import Blessed
from trialboot.core.trial.execution.reboot_cordon import desired_state_after_boot
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import KnownGoodComparisonState
from trialboot.core.verdict import Check, CheckAnswer

NOW = "2026-02-02T00:00:00Z"
RUNC = PackageChange(name="runc", architecture="amd64", before="1.3.1", after="1.3.2")
MOUNTS, PINGS = (Check(name=name, answer=CheckAnswer.PASS) for name in ("mounts", "proof"))
NO_SERVER = Check(name="cluster", answer=CheckAnswer.NO_VERDICT, reasons=("no answer",))
ROUTES = Check(name="routes", answer=CheckAnswer.FAIL)
ELSEWHERE, BEARABLE = replace(WORSE, elsewhere=True), replace(WORSE, is_bearable=True)
CUT_OFF = replace(WORSE, checks=(NO_SERVER,))


def after(trial, *events, policy=DEFAULTS):
    for event in events:
        trial = step(trial, event, policy).trial
    return trial


BROKEN = after(STEADY, judged(WORSE))


@pytest.mark.parametrize("trial", [STEADY, WAITING, RECOVERED])
def test_node_that_comes_up_broken_cordons_itself_and_does_not_reboot(trial):
    assert outcome(trial, judged(WORSE), DEFAULTS) == f"{trial.phase}: cordon"
    assert after(trial, judged(WORSE)).broken == "because worse"


@pytest.mark.parametrize("verdict", [ELSEWHERE, BEARABLE, UNSURE])
def test_other_verdicts_break_nothing(verdict):
    trial = after(STEADY, judged(verdict))
    assert (trial.broken, trial.cordon) == ("", False)


def test_fault_after_a_sound_verdict_is_not_the_boots():
    trial = after(STEADY, judged(SOUND), judged(WORSE), judged(WORSE))
    assert (trial.broken, trial.cordon, list_passed_checks(trial)) == ("", False, (EVERY_CHECK,))


def test_same_fault_is_the_next_boots():
    trial = after(STEADY, judged(SOUND), judged(WORSE), booted(GOOD), judged(WORSE, LATER))
    assert (trial.broken, trial.cordon) == ("because worse", True)


def test_learning_what_runs_keeps_what_has_passed():
    trial = after(STEADY, booted(BLIND), judged(SOUND, LATER), booted(GOOD))
    assert (trial.judged, list_passed_checks(trial)) == (None, (EVERY_CHECK,))


def test_passed_checks_add_up_until_the_next_boot():
    verdicts = (replace(WORSE, checks=(check, ROUTES)) for check in (MOUNTS, PINGS))
    trial = after(STEADY, *map(judged, verdicts), judged(UNSURE))
    assert list_passed_checks(trial) == ("mounts", "proof")
    assert list_passed_checks(after(trial, booted(GOOD))) == ()


@pytest.mark.parametrize(
    ("events", "stays"),
    [
        ([judged(WORSE)], True),
        ([judged(UNSURE)], True),
        ([booted(GOOD)], True),
        ([judged(replace(CUT_OFF, elsewhere=True))], True),
        ([judged(CUT_OFF)], True),
        ([judged(SOUND)], False),
        ([judged(ELSEWHERE)], False),
        ([judged(BEARABLE)], False),
        ([booted(GOOD), judged(SOUND, LATER)], False),
    ],
)
def test_node_stays_broken_and_cordoned_until_its_fault_is_gone(events, stays):
    trial = after(BROKEN, *events)
    assert (bool(trial.broken), trial.cordon) == (stays, stays)


@pytest.mark.parametrize(
    "check",
    [NO_SERVER, replace(NO_SERVER, name="node"), replace(NO_SERVER, answer=CheckAnswer.FAIL)],
)
def test_node_that_is_cut_off_asks_for_no_cordon_until_it_is_judged_again(check):
    trial = after(STEADY, judged(replace(WORSE, checks=(check,))))
    assert (bool(trial.broken), trial.cordon, is_boot_still_being_judged(trial)) == (
        True,
        False,
        True,
    )
    assert after(trial, judged(WORSE)).cordon


@pytest.mark.parametrize(
    "check",
    [
        replace(NO_SERVER, name="mounts"),
        replace(NO_SERVER, name="node", reasons=()),
        replace(NO_SERVER, name="node", answer=CheckAnswer.FAIL),
    ],
)
def test_other_open_checks_do_not_mean_that_a_node_is_cut_off(check):
    assert after(STEADY, judged(replace(WORSE, checks=(check,)))).cordon


@pytest.mark.parametrize(
    ("verdicts", "is_awaited"),
    [([], True), ([UNSURE], False), ([WORSE], False), ([SOUND], False), ([SOUND, CUT_OFF], False)],
)
def test_verdict_is_awaited_until_one_has_seen_the_cluster(verdicts, is_awaited):
    assert is_boot_still_being_judged(after(STEADY, *map(judged, verdicts))) is is_awaited


@pytest.mark.parametrize(
    ("settings", "cordoned", "needs_room"),
    [
        ("", True, True),
        ("verify.cordon_at_rest = false", False, False),
        ("verify.cordon_at_rest = true", True, False),
        ("verify.cordon_after_boot = false", False, False),
        ("[verify]\ncordon_at_rest = false\ncordon_after_boot = true", True, True),
    ],
)
def test_settings_decide_the_cordon_but_not_whether_the_node_is_broken(
    settings, cordoned, needs_room
):
    policy = parse_config(f'mode = "armed"\n{settings}').policy
    decision = step(STEADY, judged(WORSE), policy)
    desired = decision.todo[0].desired
    assert (desired.cordoned, desired.needs_room) == (cordoned, needs_room)
    assert decision.trial.broken


@pytest.mark.parametrize(
    ("verdict", "cordoned", "said"),
    [
        (replace(BEARABLE, has_work_failed_later=True), True, "so no reboot: "),
        (BEARABLE, False, "no cordon while the node can work"),
        (ELSEWHERE, False, "may lie elsewhere"),
    ],
)
def test_cordon_at_rest_is_only_for_a_node_whose_work_fails(verdict, cordoned, said):
    policy = replace(DEFAULTS, cordon_at_rest=True)
    desired = step(after(STEADY, judged(SOUND)), judged(verdict), policy).todo[0].desired
    assert (desired.cordoned, said in desired.message) == (cordoned, True)


def test_cordon_keeps_its_limit_across_a_reboot_unless_that_is_a_trial():
    before = step(STEADY, judged(WORSE), DEFAULTS).todo[0].desired
    desired = desired_state_after_boot(after(BROKEN, booted(GOOD)), before, AT)
    assert (desired.cordoned, desired.needs_room) == (True, True)
    assert not desired_state_after_boot(replace(TRYING, boot=LATER), before, AT).needs_room


@pytest.mark.parametrize(
    ("others", "has_room"), [("", False), ("y", True), ("yn", False), ("yy", True), ("yyn", True)]
)
def test_cordon_needs_half_of_the_nodes_in_service(others, has_room):
    nodes = {"this": True} | {str(number): word == "y" for number, word in enumerate(others)}
    assert would_half_of_nodes_stay_in_service(nodes, "this") is has_room


def test_event_and_timeline_name_the_fault_and_the_packages():
    decision = step(STEADY, replace(judged(WORSE), packages=(RUNC,)), DEFAULTS)
    text = (
        "this boot has broken the node: because worse; "
        "changed since it was last sound: runc 1.3.1 → 1.3.2"
    )
    assert decision.todo[0].desired.notices[0].message == text
    trial = after(decision.trial, judged(WORSE), judged(SOUND), judged(SOUND))
    assert [one.text for one in trial.story] == [
        text,
        "the fault that had broken the node is gone",
    ]


@pytest.mark.parametrize("cordons", [True, False])
def test_observe_mode_records_what_it_would_have_done(cordons):
    policy = replace(DEFAULTS, armed=False, cordon_after_boot=cordons)
    decision = step(STEADY, judged(WORSE), policy)
    assert decision.todo == ()
    assert ("would have cordoned itself" in decision.trial.story[-1].text) is cordons


def test_failed_trial_does_not_break_the_node_but_a_stranded_one_is_broken():
    assert not after(TRYING, judged(WORSE)).broken
    decision = step(BACK, replace(judged(WORSE), packages=(RUNC,)), DEFAULTS)
    assert decision.trial.broken
    assert [one.text.partition(":")[0] for one in decision.trial.story] == ["stranded"]
    assert "runc 1.3.1 → 1.3.2" in decision.todo[-1].desired.message


def test_outage_of_the_api_server_releases_no_stranded_node():
    assert outcome(STRANDED, judged(replace(CUT_OFF, elsewhere=True)), DEFAULTS) == "stranded"
    assert outcome(STRANDED, judged(ELSEWHERE), DEFAULTS) == "recovered: uncordon"


@pytest.mark.parametrize("trial", [TRYING, after(BACK, judged(WORSE))])
def test_blessed_boot_is_not_cordoned_by_its_next_verdict(trial):
    blessed = after(trial, Blessed(at=AT, boot=HERE, why="intended"))
    assert not blessed.broken
    assert not after(blessed, judged(WORSE)).cordon


def obstacles(trial, next_boot=NEXT_BOOT, **more):
    return describe_reboot_obstacles(
        trial, next_boot, package_run="", unfinished=False, stale=False, **more
    )


def test_broken_node_may_reboot_for_its_fix():
    assert obstacles(WAITING, no_permission="n2 goes first")
    assert obstacles(replace(WAITING, broken="x"), no_permission="n2 goes first") == ()
    assert obstacles(STRANDED)
    assert obstacles(replace(STRANDED, broken="x")) == ()
    assert obstacles(replace(STRANDED, broken="x", running=NEW))
    assert obstacles(replace(STRANDED, broken="x", running=None))


def test_broken_peers_are_one_reason_against_a_reboot():
    full = LastBoardAnswer(at="", permission=Permission(answer=BoardAnswer.GO, why=""))
    full = replace(full, reboot_waits="full")
    assert obstacles(WAITING, asked=full) == ("full",)
    assert obstacles(WAITING, no_permission="full", asked=full) == ("full",)
    other = "paused"
    assert obstacles(WAITING, no_permission=other, asked=full) == ("paused", "full")


SHARED = (
    replace(
        RECOVERED.condemned[0],
        comparison=KnownGoodComparisonState(result=KnownGoodComparison.OVER),
    ),
)


@pytest.mark.parametrize(
    ("trial", "until"),
    [
        (STEADY, ""),
        (after(BROKEN, booted(GOOD)), NOW),
        (replace(STEADY, judged=ELSEWHERE), NOW),
        (replace(RECOVERED, judged=SOUND), ""),
        (replace(RECOVERED, judged=SOUND, condemned=SHARED), AT),
        (replace(STRANDED, judged=WORSE), AT),
        (replace(STRANDED, judged=WORSE, running=NEW), ""),
        (replace(TRYING, judged=WORSE), ""),
    ],
)
def test_packages_are_suspects_only_if_no_update_explains_a_fault(trial, until):
    assert find_latest_time_of_suspect_packages(trial, NOW) == until


LATER_FAULT = judged(replace(BEARABLE, has_work_failed_later=True))
IN_TURN = replace(LATER_FAULT, had_turn=True)
SERVING = after(STEADY, judged(SOUND))


def test_upgrade_that_had_a_turn_cordons_a_node_that_cannot_work():
    trial = after(SERVING, IN_TURN)
    assert (trial.broken, trial.cordon) == ("because worse", True)
    assert trial.story[-1].text == "an upgrade has broken the node: because worse"
    assert after(trial, LATER_FAULT).cordon
    assert not after(trial, judged(SOUND)).cordon


@pytest.mark.parametrize("event", [LATER_FAULT, replace(judged(BEARABLE), had_turn=True)])
def test_package_run_without_a_turn_or_without_failed_work_cordons_nothing(event):
    assert not after(SERVING, event).cordon
