"""The first node with a new version goes alone and soaks, and each node watches its pods."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import view
from tests.unit.core.trial.samples import HERE, WORSE
from tests.unit.features.fleet.rules.applications import FALL, broken
from tests.unit.features.fleet.rules.package_polls import (
    ASKS,
    HEALTHY,
    NOW,
    PLAN,
    TWO,
    failed,
    fleet,
    poll,
    this,
    turn_after,
    upgrading,
    wait,
)
from tests.unit.features.fleet.rules.samples import at
from tests.unit.features.fleet.rules.soaking_node import (
    DB,
    FAILING,
    RESULTS,
    TURN,
    UNUSED,
    VERIFYING,
    VITAL,
    WATCH,
    WORKED,
    Node,
    answer,
    fresh,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.remembered_pods import KnownWorkloads
from trialboot.core.moment import Moment
from trialboot.core.rollout.board import BoardMembership
from trialboot.core.rollout.board_entries import PackagesFailed, Upgrading
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.application_comparison import build_comparison_report
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.features.fleet.rules.packages.package_soak import (
    follow_packages,
    list_new_versions,
    must_read_pods_for_packages,
)
from trialboot.features.fleet.rules.polls.poll_times import (
    RARELY,
    SOON,
    LocalFleetState,
    seconds_until_next_poll,
)
from trialboot.features.fleet.rules.soaks.soak import SoakObservation
from trialboot.features.fleet.rules.soaks.soak_checks import (
    SoakBaseline,
    check_workloads_during_soak,
)
from trialboot.package_rollout.failures.package_results import (
    PackageFacts,
    PackageFailure,
    PackageResults,
    UpgradeRequest,
    continue_wait,
)

HOUR = 3600


def asks(*, hours=0.0, taker=""):
    since = add_seconds(NOW, -hours * HOUR)
    return PackageFacts(request=UpgradeRequest(at=NOW, plan=PLAN, taker=taker, since=since))


# --- who goes first -----------------------------------------------------------------------------


def test_first_node_soaks_and_later_ones_do_not():
    assert set(turn_after(fresh(), ASKS).new) == set(PLAN)
    assert turn_after(fleet(), ASKS).new == ()


def test_only_node_of_a_cluster_and_node_without_a_known_good_do_not_soak():
    assert turn_after(fresh(count=1), ASKS).new == ()
    assert turn_after(fresh(), ASKS, Trial(judged=HEALTHY.judged)).new == ()


def test_first_node_goes_alone_but_not_for_more_than_a_day():
    assert wait(fresh(upgrading("a")), ASKS).why == "a tries it first"
    assert wait(fresh(replace(upgrading("a"), at=add_seconds(NOW, -24 * HOUR))), ASKS) is None
    assert wait(fresh(upgrading("a"), gone=frozenset("a")), ASKS) is None


@pytest.mark.parametrize("is_complete", [True, False])
def test_other_new_versions_do_not_wait_unless_the_list_may_lack_them(is_complete):
    other = replace(upgrading("a"), suspects=("vim@2",), complete=is_complete)
    assert (wait(fresh(other), ASKS) is None) is is_complete


def test_nobody_waits_for_a_first_node_that_has_failed():
    report = replace(failed("a", version="vim@2"), is_unhealthy=True)
    assert wait(fresh(replace(upgrading("a"), earlier=(report,))), ASKS) is None


def test_node_that_has_failed_neither_waits_for_the_first_node_nor_soaks():
    failure = PackageFailure(at=at(5), why="no GPU", suspects=("vim@2",), losses=("gpu",))
    facts = replace(ASKS, results=PackageResults(failures=(failure,)))
    assert turn_after(fresh(upgrading("a")), facts).new == ()


def test_version_is_new_again_after_an_inconclusive_failure():
    on = fleet(replace(failed("a", 1), at=at(7)))
    assert list_new_versions(on, PLAN) == ("systemd@2",)


@pytest.mark.parametrize("minute", [0, 900], ids=["clock behind", "clock ahead"])
def test_only_a_soak_that_ends_after_a_failure_counts_whatever_their_times(minute):
    failure, before, after = replace(failed("a", 1), at=at(minute)), Node(), Node()
    after.board = fresh(failure)
    for node in (before, after):
        node.poll(52)
        node.poll(82)
    assert list_new_versions(before.board.with_entry("a", failure), PLAN) == ("systemd@2",)
    assert after.has_proof


def test_first_names_the_canary_of_packages_for_six_hours():
    on = fresh(rules=replace(TWO, first=("canary-*",)))
    assert "«first» names canary-*" in wait(on, asks(hours=5.9)).why
    assert wait(on, asks(hours=6)) is None
    assert wait(fresh(rules=replace(TWO, first=("x",))), ASKS, is_control_plane=True) is None
    assert wait(fleet(rules=on.rules), ASKS) is None


def test_server_lets_a_waiting_worker_go_first():
    offer = poll(fresh(upgrading("a")), ASKS).entry
    on = fresh(replace(offer, node="w"))
    assert wait(on, ASKS, is_control_plane=True).why.startswith("w waits with it too")
    assert wait(on, asks(hours=6), is_control_plane=True) is None
    assert poll(fresh(upgrading("a"), *on.entries), ASKS).entry is None, "one offer is enough"
    assert poll(fresh(upgrading("a"), offer), ASKS, now=at(40)).entry is None, "it has gone"


@pytest.mark.parametrize(
    ("facts", "nodes", "waits"),
    [
        (asks(taker="timer"), {"count": 2}, True),
        (asks(taker="timer", hours=1), {"count": 2}, False),
        (asks(), {"count": 2}, False),
        (asks(taker="timer"), {"count": 2, "servers": frozenset("xy")}, False),
        (asks(taker="timer"), {"count": 2, "servers": Unknown("no right")}, False),
    ],
)
def test_timer_of_a_server_waits_an_hour_for_those_of_the_workers(facts, nodes, waits):
    on = fresh(**{"servers": frozenset("x"), **nodes})
    assert bool(wait(on, facts, is_control_plane=True)) is waits


def asks_blindly(*hours):
    """Return the last of the questions that a node without a plan has asked so many hours ago."""
    request = None
    for ago in hours:
        question = UpgradeRequest(at=add_seconds(NOW, -ago * HOUR), plan=Unknown("apt has failed"))
        request = continue_wait(request, question)
    return PackageFacts(request=request)


def test_unknown_plan_waits_for_each_turn_and_says_why():
    assert wait(fleet(upgrading("a")), asks_blindly(0)).why == (
        "a tries it first; what the upgrade would install is not known: apt has failed"
    )


def test_unknown_plan_waits_six_hours_for_the_canary_but_not_again_in_its_turn():
    on = fleet(rules=replace(TWO, first=("canary",)))
    assert "«first» names canary" in wait(on, asks_blindly(5, 2, 0)).why
    turn = turn_after(on, asks_blindly(6, 2, 0))
    assert turn_after(on, replace(asks_blindly(0), turn=turn)) == turn
    assert wait(on, replace(asks_blindly(0), turn=turn)) is None


@pytest.mark.parametrize("worker", [ASKS, asks_blindly(0)])
def test_server_with_an_unknown_plan_lets_a_waiting_worker_go_first(worker):
    offer = replace(poll(fresh(upgrading("a")), worker).entry, node="w")
    assert "w waits with it too" in wait(fresh(offer), asks_blindly(0), is_control_plane=True).why


@pytest.mark.parametrize("turn", [None, replace(TURN, plan=("vim@2",), new=())])
def test_others_wait_for_a_node_whose_plan_is_unknown(turn):
    entry = poll(fresh(), replace(asks_blindly(0), turn=turn)).entry
    assert entry.suspects == (turn.plan if turn else ())
    assert wait(fresh(replace(entry, node="a")), ASKS).why == "a tries it first"


def test_unknown_plan_soaks_and_frees_no_later_one():
    turn = turn_after(fresh(), asks_blindly(0))
    node = Node(replace(turn, at=TURN.at, state=TURN.state))
    assert node.poll(52) == node.poll(81) == [Upgrading]
    assert node.poll(82) == []


# --- the soak -----------------------------------------------------------------------------------


@pytest.mark.parametrize("trial", [HEALTHY, replace(HEALTHY, judged=WORSE)])
def test_turn_of_the_first_node_lasts_one_soak_even_beside_an_old_loss(trial):
    node = Node(trial=trial)
    assert node.poll(52) == node.poll(81) == [Upgrading]
    assert (Upgrading in node.poll(82), node.facts.turn, node.has_proof) == (False, None, True)
    node.poll(500)
    assert node.has_proof


def test_soak_of_a_day_lasts_three_hours_for_packages():
    node = Node(rules=replace(TWO, soak=24 * HOUR))
    node.poll(52)
    node.poll(52 + 180)
    assert node.has_proof


@pytest.mark.parametrize("turn", [VERIFYING, UNUSED])
def test_soak_needs_a_run_and_its_verdicts(turn):
    node = Node(turn)
    assert node.poll(52) == node.poll(90) == [Upgrading]


def test_version_that_apt_keeps_back_needs_no_second_soak():
    node = Node(recent=PLAN[:1])
    node.poll(52)
    node.poll(82)
    assert node.has_proof


def test_node_that_stays_cordoned_leaves_the_soak_to_another():
    node, cordoned = Node(), SoakObservation(out_of_service="it is cordoned")
    assert node.poll(52, seen=cordoned) == node.poll(141, seen=cordoned) == [Upgrading]
    assert (node.poll(142, seen=cordoned), node.has_proof) == ([], False)


def test_first_node_in_service_does_not_reboot_before_its_applications_were_seen():
    node = Node(replace(VERIFYING, sound_since=Moment(at=at(52), boot="b", uptime=0)))
    node.poll(52)
    assert (
        node.asked.package_wait.why == "its applications are still being watched after its upgrade"
    )
    node.poll(53, seen=SoakObservation(out_of_service="it is cordoned"))
    assert node.asked.package_wait is None


def test_further_upgrade_in_a_soak_is_judged_anew():
    facts = PackageFacts(results=RESULTS, turn=replace(TURN, at=at(10)), request=ASKS.request)
    assert turn_after(fresh(), facts).at == NOW


def test_application_that_crashes_ends_the_soak_and_stops_the_versions():
    node = Node()
    assert (Upgrading in node.poll(52, broken("d")), node.has_proof) == (False, False)
    assert (node.failure.blamed, node.failure.why) == ((DB,), f"{FALL}d")
    assert (node.asked.soak_trouble, node.asked.failing_applications) == (f"{FALL}d", ("d",))
    assert node.asked.package_wait.is_stopped, "its drain would hide the failure"
    node.poll(70)
    assert (node.failure.inconclusive_count, node.failure.blamed, node.asked.soak_trouble) == (
        1,
        (),
        "",
    )


@pytest.mark.parametrize("clock", [at(0), at(52), at(900)])
def test_crash_right_after_a_run_blames_it_whatever_the_nodes_clock_shows(clock):
    node = Node(watch=replace(WATCH, since=at(700), boot=HERE, uptime=100))
    node.poll(52, broken("d"), clock=clock, boot=HERE, uptime=160)
    assert (node.failure.blamed, node.facts.turn) == ((DB,), None)


def test_application_that_has_failed_after_a_boot_goes_on_counting_against_reboots():
    node = Node(turn=None, watch=replace(WATCH, booted=PLAN))
    node.poll(52, broken("d"))
    node.poll(70)
    assert (node.failure.inconclusive_count, bool(node.failure.blamed)) == (1, True)


def test_application_that_fails_later_holds_the_versions_only_while_it_fails():
    node = Node(turn=None, watch=VITAL)
    node.poll(200, broken("d"))
    assert (node.failure.is_unhealthy, node.failure.blamed) == (True, ())
    assert node.poll(210) == []


@pytest.mark.parametrize("turn", [None, TURN])
@pytest.mark.parametrize("bound", [20, 52], ids=["old pod", "new pod"])
def test_weak_evidence_holds_only_vital_packages_and_is_reported_without_any(turn, bound):
    vital, plain = Node(turn=turn, watch=VITAL), Node(turn=turn)
    work = KnownWorkloads(good_starts=((DB, at(bound)),))
    for node in (vital, plain):
        node.poll(200, broken("d", bound_at=at(bound)), work=work)
        assert node.asked.failing_applications == ("d",)
    assert (vital.failure.suspects, vital.failure.blamed) == (("systemd@2",), ())
    assert (plain.facts.results.failures, plain.asked.soak_trouble) == ((), "")


def test_first_pod_that_comes_after_a_run_holds_all_its_versions_only_while_it_fails():
    node = Node(turn=None, watch=VITAL)
    node.poll(200, broken("d", bound_at=at(190)))
    assert (set(node.failure.suspects), node.failure.blamed) == (set(PLAN), ())
    assert node.poll(400) == []


def test_pod_that_worked_until_the_run_and_fails_right_after_it_stops_all_versions():
    node = Node(watch=VITAL)
    node.poll(90, broken("d"))
    assert (set(node.failure.suspects), node.failure.blamed) == (set(PLAN), (DB,))


def test_application_that_failed_before_the_run_holds_nothing():
    node = Node(turn=None, watch=replace(WATCH, before=FAILING))
    assert node.poll(52, broken("d"), work=KnownWorkloads(worked=(DB,))) == []
    assert node.asked.failing_applications == ("d",)


def test_application_that_is_new_here_holds_once_another_node_has_seen_it_work():
    node = Node(turn=None, watch=replace(VITAL, before=None))
    node.poll(52, broken("d"))
    other = replace(this(PackageFacts()), node="b", work=KnownWorkloads(worked=(DB,)))
    node.board = node.board.with_entry("b", build_comparison_report(node.board, other, at(53)))
    assert PackagesFailed in node.poll(54, broken("d"))


def test_application_that_the_soak_of_a_kernel_blames_only_holds_the_packages():
    pods = view(*broken("d"))
    seen = check_workloads_during_soak(
        pods, SoakBaseline(), usual=WORKED, ignored=(), soak=1800, now=at(52)
    )
    facts = this(PackageFacts(results=RESULTS), upgraded=seen)
    kernel = replace(facts, observed=SoakObservation(blamed=(DB,)))
    found = (follow_packages(fresh(), x, clock=at(52), now=at(52))[1] for x in (facts, kernel))
    assert [each.is_blamed for each in found] == [True, False]


def test_agent_that_does_not_come_back_fails_the_soak_at_its_end():
    node, seen = Node(), SoakObservation(trouble="agent a does not stay ready")
    assert node.poll(52, seen=seen) == [Upgrading]
    assert (node.poll(82, seen=seen), node.failure.why) == ([PackagesFailed], seen.trouble)


@pytest.mark.parametrize(
    ("recent", "worked", "is_released"), [((), (DB,), True), (PLAN, (DB,), False), ((), (), False)]
)
def test_failure_on_a_node_without_the_versions_releases_them(recent, worked, is_released):
    node = Node(turn=None)
    node.poll(52, broken("d"))
    answer(node, PackageResults(recent=recent), KnownWorkloads(usual=FAILING, worked=worked))
    for minute in (54, 64):
        assert (PackagesFailed not in node.poll(minute, broken("d"))) is is_released
    assert node.asked.failing_applications == ("d",)


CLEARED = replace(VITAL, released=(DB,))
LEFT = replace(WORKED, applications=(), left_failing=((DB, at(150)),))


@pytest.mark.parametrize(
    ("results", "usual", "is_released"),
    [
        (PackageResults(), FAILING, True),
        (PackageResults(), LEFT, True),
        (PackageResults(), replace(LEFT, left_failing=((DB, at(130)),)), False),
        (PackageResults(recent=PLAN, watch=CLEARED), LEFT, True),
        (PackageResults(recent=PLAN, watch=replace(CLEARED, booted=PLAN)), LEFT, True),
        (PackageResults(recent=PLAN, watch=CLEARED), WORKED, False),
        (PackageResults(recent=PLAN, watch=VITAL), LEFT, False),
        (PackageResults(recent=PLAN, watch=replace(CLEARED, vital=(), booted=PLAN)), LEFT, True),
        (PackageResults(recent=PLAN, watch=replace(CLEARED, newest=PLAN[:1])), LEFT, False),
    ],
)
def test_hold_ends_if_the_application_failed_on_any_node_before_the_versions(
    results, usual, is_released
):
    node = Node(turn=None, watch=VITAL)
    node.poll(200, broken("d"))
    answer(node, results, KnownWorkloads(usual=usual))
    assert (PackagesFailed not in node.poll(210, broken("d"))) is is_released


OUTAGE = PackageFailure(at=at(60), why="no peer", suspects=PLAN, digests=("1", "2"), in_doubt=True)


@pytest.mark.parametrize(
    ("failure", "onsets", "is_withdrawn"),
    [
        (OUTAGE, {"1": 70, "2": 50}, True),
        (OUTAGE, {"1": 70, "2": 30}, False),
        (replace(OUTAGE, in_doubt=False), {"1": 60, "2": 60}, False),
        (replace(OUTAGE, in_doubt=False, losses=("x",)), {"1": 60, "2": 60}, False),
        (
            replace(OUTAGE, in_doubt=False, losses=("x",), is_certain=False),
            {"1": 60, "2": 60},
            True,
        ),
    ],
)
def test_loss_that_another_node_had_in_the_same_minutes_counts_against_nothing(
    failure, onsets, is_withdrawn
):
    node = Node(turn=None, failures=(failure,))
    node.poll(80)
    times = tuple((digest, at(minute)) for digest, minute in onsets.items())
    answer(node, PackageResults(onsets=times), KnownWorkloads())
    assert (PackagesFailed not in node.poll(90)) is is_withdrawn


@pytest.mark.parametrize("is_first", [True, False])
def test_outage_of_applications_on_a_node_past_its_turn_clears_all_but_the_first_node(is_first):
    node, other = (
        Node(turn=TURN if is_first else None),
        Node(turn=None, watch=replace(WATCH, since=at(0))),
    )
    for each in (node, other):
        each.poll(52, broken("d"))
    node.poll(90)
    answer(node, other.facts.results, KnownWorkloads())
    assert (PackagesFailed in node.poll(100)) is is_first


# --- polls --------------------------------------------------------------------------------------

HOLDS = replace(OUTAGE, losses=(DB,), is_of_applications=True)


@pytest.mark.parametrize(
    ("results", "more", "reads"),
    [
        (RESULTS, {}, False),
        (RESULTS, {"last": upgrading("x")}, True),
        (RESULTS, {"work": KnownWorkloads(usual=FAILING)}, True),
        (replace(RESULTS, failures=(HOLDS,)), {}, True),
        (PackageResults(), {"last": upgrading("x")}, False),
    ],
)
def test_pods_are_read_in_a_turn_and_while_an_application_fails(results, more, reads):
    node = this(PackageFacts(results=results), **more)
    assert must_read_pods_for_packages(fresh(), node, NOW) is reads


@pytest.mark.parametrize(
    ("facts", "is_failing", "hours", "pause"),
    [
        (PackageFacts(results=RESULTS, turn=TURN), False, 0, 150),
        (PackageFacts(results=RESULTS), True, 0, SOON),
        (PackageFacts(results=RESULTS), True, 25, RARELY),
        (PackageFacts(results=RESULTS), False, 25, RARELY),
        (PackageFacts(results=PackageResults(failures=(OUTAGE,))), False, 7, SOON),
        (PackageFacts(results=PackageResults(failures=(OUTAGE,))), False, 49, RARELY),
        (PackageFacts(), False, 0, None),
    ],
)
def test_node_polls_while_its_soak_or_a_failure_may_change(facts, is_failing, hours, pause):
    now = add_seconds(at(60), hours * HOUR)
    found = poll(fresh(), facts, now=now, renews=False)
    known = LocalFleetState(
        trial=HEALTHY,
        wanted=None,
        membership=BoardMembership(seen=True, polled_at=now),
        asked=found.asked,
        last=found.poll_state,
        share=0.9,
        packages=facts,
        has_failing_application=is_failing,
    )
    seconds = seconds_until_next_poll(known, now=now)
    assert seconds == pause if pause else seconds > RARELY


@pytest.mark.parametrize(("minutes", "pause"), [(59, SOON), (60, RARELY)])
def test_node_polls_soon_after_a_failing_application_has_come_or_gone(minutes, pause):
    now, facts = at(1000), PackageFacts(results=RESULTS)
    found = poll(fresh(), facts, now=now, renews=False)
    known = LocalFleetState(
        trial=HEALTHY,
        wanted=None,
        membership=BoardMembership(seen=True, polled_at=now),
        asked=found.asked,
        last=found.poll_state,
        share=0.9,
        packages=facts,
        failures_changed_at=at(1000 - minutes),
    )
    assert seconds_until_next_poll(known, now=now) == pause


@pytest.mark.parametrize(
    "seen", [{"is_vacant": True}, {"missing_work": "no application runs here"}]
)
def test_soak_without_load_needs_a_second_one(seen):
    node = Node()
    node.poll(52, seen=SoakObservation(**seen))
    node.poll(82, seen=SoakObservation(**seen))
    assert (node.facts.turn, node.has_proof) == (None, False)
    first = parse_board({"node.a": serialize_entry(node.board.entry_for_node("x"))}, "")
    assert list_new_versions(first, PLAN)
    assert not list_new_versions(node.board.with_entry("a", *first.entries), PLAN)
