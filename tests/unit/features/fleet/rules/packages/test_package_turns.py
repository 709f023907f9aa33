"""Upgrades, and reboots with new packages, take turns and stop for a version that has failed."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import HERE, SOUND, STEADY, TRYING, UNSURE, WAITING, WORSE
from tests.unit.features.fleet.rules.package_polls import (
    ASKS,
    FAILURE,
    HAS,
    HEALTHY,
    NOW,
    PLAN,
    PROOF,
    TURN,
    TWO,
    failed,
    fleet,
    poll,
    this,
    turn_after,
    upgrading,
    wait,
    with_failures,
)
from tests.unit.features.fleet.rules.samples import NEW, at
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.moment import Moment
from trialboot.core.rollout.board import (
    BoardMembership,
    BoardSettings,
    Budget,
    Gate,
    LastTakenTurn,
)
from trialboot.core.rollout.board_entries import (
    REBOOT,
    Broken,
    Failed,
    Proven,
    Rebooting,
    Soaking,
)
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.state import Trial
from trialboot.core.verdict import Check, CheckAnswer
from trialboot.features.fleet.rules.board.board_format import (
    MAX_ENTRY_BYTES,
    parse_board,
    serialize_entry,
)
from trialboot.features.fleet.rules.board.evidence_on_update import DAY
from trialboot.features.fleet.rules.entries.deleted_node_entries import find_obsolete_entries
from trialboot.features.fleet.rules.packages.package_reports import digest_version
from trialboot.features.fleet.rules.packages.package_turns import (
    find_upgrade_stops,
    must_reserve_for_packages,
)
from trialboot.features.fleet.rules.polls.entry_and_permission import must_list_nodes
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import (
    decide_poll,
    decide_shutdown,
)
from trialboot.features.fleet.rules.polls.poll_times import (
    RARELY,
    SOON,
    LocalFleetState,
    seconds_until_next_poll,
)
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission
from trialboot.features.fleet.rules.turns.etcd_quorum import new_control_plane_turn
from trialboot.features.fleet.rules.turns.free_turn import ask_for_turn
from trialboot.package_rollout.failures.package_results import (
    PackageFacts,
    PackageResults,
    UpgradeRequest,
)
from trialboot.package_rollout.stops.upgrade_stops import UpgradeStops
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn

REPLACED = replace(FAILURE, suspects=("systemd@1", "tzdata@2"))
BOTH_WAYS = pytest.mark.parametrize("facts", [ASKS, HAS], ids=["upgrade", "reboot"])


def following(node, minute):
    """Return the turn of a node whose versions have passed their soak."""
    return replace(upgrading(node, minute), proven=tuple(sorted(map(digest_version, PLAN))))


def test_yes_is_on_the_board_and_remembers_what_the_node_lacked():
    lacking = replace(WORSE, checks=(Check(name="raids", answer=CheckAnswer.FAIL),))
    found = poll(fleet(rules=replace(TWO, soak=60)), ASKS, replace(STEADY, judged=lacking))
    assert found.orders.grant == UpgradeTurn(
        at=NOW, plan=PLAN, losses=("raids",), sound_for=60, takers=("",), server_time=NOW
    )
    assert (found.entry, found.asked.upgrade_asked_at) == (following("x", 20), NOW)


@pytest.mark.parametrize("clock", ["2025-01-01T00:00:00Z", "2027-01-01T00:00:00Z"])
def test_node_with_a_wrong_clock_has_its_turn_on_the_board_by_the_servers(clock):
    request = UpgradeRequest(at=at(0), boot=HERE, uptime=50, plan=PLAN)
    node = this(PackageFacts(request=request), boot=HERE, uptime=51)
    found = decide_poll(fleet(), node, None, renews=False, boot=HERE, clock=clock, now=NOW)
    assert found.entry == following("x", 20)


def test_reboot_with_new_packages_is_on_the_board_once_it_is_reserved():
    assert isinstance(poll(fleet(), HAS).entry, Rebooting)
    assert poll(fleet(), HAS, renews=False).entry is None


def test_reboot_waits_for_the_first_verdict_on_an_upgrade():
    upgraded = replace(HAS, turn=TURN)
    assert wait(fleet(), upgraded).why == "its upgrade has no verdict yet"
    assert (
        wait(
            fleet(),
            replace(upgraded, turn=replace(TURN, sound_since=Moment(at=NOW, boot="b", uptime=0))),
        )
        is None
    )


@BOTH_WAYS
def test_no_more_nodes_go_than_the_budget(facts):
    rebooting = Rebooting(node="b", at=NOW, update=REBOOT, boot="b")
    assert wait(fleet(upgrading("a")), facts) is None
    found = poll(fleet(upgrading("a"), rebooting), facts)
    assert (found.entry, found.orders.grant) == (None, None)
    waits = found.asked.upgrade_wait or found.asked.package_wait
    assert waits.why == "the budget is in use by b (rebooting), a (upgrading): 2 of 2"
    assert (waits.package, waits.is_stopped) == ("tzdata", False)


def test_silent_nodes_keep_counting_against_everything():
    silent, later = (
        fleet(upgrading("a"), upgrading("b"), down=frozenset("ab")),
        add_seconds(NOW, 30 * DAY),
    )
    asks = PackageFacts(request=UpgradeRequest(at=later, plan=PLAN))
    assert "a (not reporting)" in wait(silent, asks, now=later).why
    assert ask_for_turn(silent, "x", later).budget
    assert not decide_permission(
        fleet(upgrading("a"), upgrading("b")), "x", NEW, now=NOW
    ).is_granted


def test_nodes_that_only_lack_load_delay_no_upgrade():
    idle = [Proven(node=name, at=at(0), update=NEW, idle=True) for name in "ab"]
    assert wait(fleet(*idle, rules=replace(TWO, soak=60)), ASKS) is None


def test_node_that_has_its_turn_or_is_broken_may_fetch_its_fix():
    full = (upgrading("a"), upgrading("b"))
    assert turn_after(fleet(*full), replace(ASKS, turn=TURN)) == TURN
    assert wait(fleet(*full), replace(ASKS, turn=TURN)) is None
    broken = Broken(node="x", at=at(0), update=REBOOT, why="no runc")
    faulty = replace(STEADY, judged=WORSE, broken="no runc")
    on = fleet(*full, broken, servers=frozenset("ax"))
    assert wait(on, ASKS, faulty, is_control_plane=True) is None


def test_servers_go_one_at_a_time():
    on = fleet(upgrading("a"), servers=frozenset("ax"))
    assert "control plane node a" in wait(on, ASKS, is_control_plane=True).why
    assert poll(on, PackageFacts(), is_control_plane=True).asked.quorum_waits
    assert (
        wait(fleet(upgrading("a"), servers=frozenset("bx")), ASKS, is_control_plane=True) is None
    )


@BOTH_WAYS
@pytest.mark.parametrize("failures", [[failed("a")], [failed("a", 1), failed("b", 1)]])
def test_a_conclusive_failure_or_those_of_two_nodes_stop_a_version(facts, failures):
    waits = wait(fleet(*failures), facts)
    assert waits.why == "systemd@2 has failed on a: no routes"
    assert (waits.package, waits.is_stopped) == ("systemd", True)
    assert wait(fleet(*failures, rules=replace(TWO, gate=Gate.OPEN)), facts) is None


@BOTH_WAYS
def test_two_symptoms_on_one_node_are_one_inconclusive_failure(facts):
    application = replace(failed("a", 1), at=at(6), applications=True, blamed=("0123abcd",))
    on = fleet(replace(failed("a", 1), earlier=(application,)))
    assert (wait(on, facts), find_upgrade_stops(on)) == (None, None)


@BOTH_WAYS
@pytest.mark.parametrize("gone", ["", "a"])
def test_damaged_entry_holds_new_packages_and_names_the_way_out(facts, gone):
    (damaged,) = parse_board({"node.a": serialize_entry(failed("a"))[:-1]}, "").entries
    on = fleet(damaged, gone=frozenset(gone))
    assert "the entry of a cannot be read" in wait(on, facts).why
    assert "remove the entry" in find_upgrade_stops(on).pause
    assert wait(on, PackageFacts()) is None
    assert wait(replace(on, rules=replace(TWO, gate=Gate.OPEN)), facts) is None


@BOTH_WAYS
def test_another_version_is_not_stopped(facts):
    assert wait(fleet(failed("a", version="systemd@1")), facts) is None


def test_node_does_not_install_again_what_has_failed_on_it():
    assert wait(fleet(failed("x")), replace(ASKS, turn=TURN)).is_stopped


@BOTH_WAYS
@pytest.mark.parametrize(("budget", "others"), [(1, "b"), (2, "b"), (4, "bcd")])
def test_node_keeps_its_place_in_the_budget_after_an_inconclusive_failure(facts, budget, others):
    rules, busy = replace(TWO, budget=Budget(budget)), [*map(upgrading, others)]
    assert wait(fleet(failed("a", 1), *busy[1:], rules=rules), facts) is None
    waits = wait(fleet(failed("a", 1), *busy, rules=rules), facts)
    assert (waits.why.endswith(f"{budget} of {budget}"), waits.is_stopped) == (True, False)


@BOTH_WAYS
@pytest.mark.parametrize("node", ["a", "x"])
def test_newer_version_of_one_suspect_frees_no_other_on_any_node(facts, node):
    report = replace(failed(node), suspects=REPLACED.suspects)
    assert wait(fleet(report), with_failures(facts, REPLACED)).package == "tzdata"


HOLD = replace(
    failed("a"), is_unhealthy=True, is_in_service=True, applications=True, failing=("0123abcd",)
)


def test_failing_application_holds_upgrades_but_needs_a_control_to_hold_reboots():
    assert wait(fleet(replace(HOLD, at=add_seconds(NOW, -1800))), ASKS).is_stopped
    assert wait(fleet(HOLD), HAS) is None
    assert wait(fleet(replace(HOLD, blamed=HOLD.failing)), HAS).is_stopped


@pytest.mark.parametrize(
    ("blamed", "days", "waits"),
    [((), 0, False), (HOLD.failing, 0, True), (HOLD.failing, 2, False)],
)
def test_other_versions_go_on_within_the_budget(blamed, days, waits):
    now = add_seconds(NOW, days * DAY)
    other = PackageFacts(request=UpgradeRequest(at=now, plan=("curl@2",)))
    on = fleet(replace(HOLD, blamed=blamed), upgrading("b"))
    assert bool(wait(on, other, now=now)) is waits


def test_version_whose_list_of_suspects_is_cut_off_is_marked():
    on = fleet(replace(failed("a"), complete=False), failed("b", version="curl@2"))
    assert find_upgrade_stops(on).incomplete == ("systemd@2",)


def test_node_that_is_deleted_in_its_turn_is_an_inconclusive_failure():
    assert wait(fleet(upgrading("a"), proof=(), gone=frozenset("a")), ASKS) is None
    on = fleet(upgrading("a"), failed("b", 1), proof=(), gone=frozenset("ab"))
    assert wait(on, ASKS).is_stopped
    assert find_obsolete_entries(on, add_seconds(NOW, 30 * DAY)) == []


@pytest.mark.parametrize(
    ("soak", "stopped"),
    [
        (PROOF, ()),
        (replace(PROOF, proven=(digest_version("tzdata@2"),)), ("systemd@2",)),
        (replace(PROOF, idle=True), ("systemd@2", "tzdata@2")),
    ],
)
def test_deleted_nodes_stop_only_what_has_not_passed_its_soak(soak, stopped):
    on = fleet(upgrading("a"), upgrading("b"), proof=(soak,), gone=frozenset("ab"))
    assert (find_upgrade_stops(on) or UpgradeStops()).versions == stopped


def test_deleted_nodes_stop_nothing_once_the_note_of_the_soak_is_replaced():
    turns = (replace(poll(fleet(), ASKS).entry, node=name) for name in "ab")
    assert wait(fleet(*turns, proof=(), gone=frozenset("ab")), ASKS) is None


def test_deleted_node_is_no_second_failure_of_a_version_that_has_passed_its_soak():
    assert wait(fleet(upgrading("a"), failed("b", 1), gone=frozenset("a")), ASKS) is None


@pytest.mark.parametrize(
    ("trial", "failures"),
    [
        (replace(HEALTHY, broken="no routes"), ()),
        (flat_replace(HEALTHY, wants_reboot="recalled"), ()),
        (Trial(judged=SOUND), ()),
        (HEALTHY, (replace(FAILURE, losses=("gpu",)),)),
    ],
)
def test_reboot_for_a_repair_and_an_unarmed_node_never_wait(trial, failures):
    facts = PackageFacts(results=PackageResults(unbooted=PLAN, failures=failures))
    assert wait(fleet(failed("a")), facts, trial) is None


def test_no_trial_boots_with_a_suspect_even_if_nobody_has_asked():
    claim = LastTakenTurn(fingerprint=WAITING.candidate.boot_set.fingerprint, update=NEW, at=NOW)
    permission, entry = decide_shutdown(fleet(failed("a")), this(HAS, WAITING), claim)
    assert (permission.is_granted, entry) == (False, None)


def test_trial_keeps_the_nodes_reports_on_packages():
    claim = LastTakenTurn(fingerprint=WAITING.candidate.boot_set.fingerprint, update=NEW, at=NOW)
    facts = PackageFacts(
        results=PackageResults(failures=(FAILURE,)),
        turn=replace(TURN, earlier_failures=(FAILURE.at,)),
    )
    _, entry = decide_shutdown(fleet(), this(facts, WAITING), claim)
    assert {following("x", 10), failed("x")} < set(entry.all_reports)


@pytest.mark.parametrize(
    ("on", "trial", "must"),
    [
        (fleet(), HEALTHY, True),
        (fleet(), WAITING, False),
        (fleet(Failed(node="c", at=at(0), update=NEW)), WAITING, True),
        (fleet(failed("a", 1)), WAITING, True),
    ],
)
def test_which_reboots_with_new_packages_are_reserved(on, trial, must):
    assert must_reserve_for_packages(on, this(HAS, trial), NOW) is must


def test_trial_needs_no_second_place_for_its_packages():
    busy = [Rebooting(node=name, at=NOW, update=REBOOT, boot="b") for name in "ab"]
    assert wait(fleet(*busy), HAS, WAITING) is None
    assert wait(fleet(*busy, Failed(node="c", at=at(0), update=NEW)), HAS, WAITING)


@pytest.mark.parametrize(
    "pause", [{"gate": Gate.CLOSED}, {"gate": Unknown("misspelt")}, {"budget": Budget(0)}]
)
def test_pause_holds_a_reboot_into_new_packages_but_no_other(pause):
    on, repair = fleet(rules=replace(TWO, **pause)), replace(FAILURE, losses=("routes",))
    downgraded = PackageFacts(results=PackageResults(unbooted=("systemd@1",)))
    assert not wait(on, HAS).is_stopped
    assert wait(on, PackageFacts()) is None
    for failure in (repair, replace(repair, is_of_applications=True, put_back=repair.suspects)):
        assert wait(on, with_failures(downgraded, failure)) is None
    assert wait(on, HAS, flat_replace(HEALTHY, wants_reboot="recalled")) is None


def test_upgrade_leaves_nothing_out_while_other_nodes_may_yet_lift_a_hold():
    assert wait(fleet(HOLD), ASKS).is_stopped is False
    assert wait(fleet(replace(HOLD, blamed=HOLD.failing)), ASKS).is_stopped
    assert wait(fleet(HOLD, failed("b", version="tzdata@2")), ASKS).package == "tzdata"


@pytest.mark.parametrize(
    ("rules", "trial", "why"),
    [
        (replace(TWO, gate=Gate.CLOSED), HEALTHY, "paused"),
        (replace(TWO, gate=Unknown("a typo")), HEALTHY, "a typo"),
        (BoardSettings(budget=Budget(0)), HEALTHY, "the budget is 0"),
        (TWO, replace(TRYING, judged=SOUND), "could not be judged"),
        (TWO, replace(HEALTHY, report_only="set aside"), "could not be judged"),
        (TWO, replace(STEADY, judged=None), "could not be judged"),
        (TWO, replace(STEADY, judged=UNSURE), "could not be judged"),
    ],
)
def test_upgrade_waits_for_the_operator_and_for_a_verdict(rules, trial, why):
    assert why in wait(fleet(rules=rules), ASKS, trial).why


def test_old_question_takes_no_turn_and_waits_only_for_some_days():
    assert turn_after(fleet(), ASKS, now=at(30)) is None
    assert wait(fleet(failed("a")), ASKS, now=at(30)).is_stopped
    assert wait(fleet(failed("a")), ASKS, now=add_seconds(NOW, 3 * DAY)) is None


def test_second_question_joins_an_open_turn_unless_the_rollout_is_paused():
    request = UpgradeRequest(at=NOW, plan=("curl@2", "tzdata@2"), taker="timer")
    facts = PackageFacts(request=request, turn=TURN)
    joined = replace(TURN, plan=("curl@2", *PLAN), takers=("", "timer"))
    assert turn_after(fleet(upgrading("a"), upgrading("b")), facts) == joined
    paused = poll(fleet(rules=replace(TWO, gate=Gate.CLOSED)), facts)
    assert (paused.orders.grant, "paused" in paused.asked.upgrade_wait.why) == (None, True)


@pytest.mark.parametrize(
    ("on", "stops"),
    [
        (fleet(failed("a", 1), upgrading("b")), None),
        (fleet(failed("a"), rules=replace(TWO, gate=Gate.OPEN)), None),
        (fleet(failed("a"), failed("b", 1, "curl@2")), UpgradeStops(versions=("systemd@2",))),
        (fleet(rules=replace(TWO, gate=Gate.CLOSED)), UpgradeStops(pause="the rollout is paused")),
        (fleet(rules=BoardSettings(budget=Budget(0))), UpgradeStops(pause="the budget is 0")),
    ],
)
def test_node_remembers_a_pause_and_stopped_versions(on, stops):
    assert find_upgrade_stops(on) == stops


@pytest.mark.parametrize("days", [0, 80])
def test_unknown_plan_takes_a_turn_unless_a_version_is_stopped(days):
    now = add_seconds(NOW, days * DAY)
    blind = PackageFacts(request=UpgradeRequest(at=now, plan=Unknown("no python3-apt")))
    assert turn_after(fleet(), blind, now=now)
    assert wait(fleet(failed("a")), blind, now=now).why.endswith("is not known: no python3-apt")
    assert wait(fleet(upgrading("a"), upgrading("b")), blind, now=now).package == "unknown"


@pytest.mark.parametrize(
    ("failure", "forgiven_at", "entry"),
    [
        (FAILURE, "", failed("x")),
        (replace(FAILURE, in_doubt=True), "", failed("x", 1)),
        (replace(FAILURE, losses=("routes",)), "", replace(failed("x"), is_unhealthy=True)),
        (
            replace(FAILURE, losses=("gpu",), digests=("1",), is_certain=False, stops_work=False),
            "",
            replace(failed("x"), is_unhealthy=True, is_in_service=True, failing=("1",)),
        ),
        (FAILURE, at(5), None),
    ],
)
def test_failure_is_on_the_board_until_a_retry(failure, forgiven_at, entry):
    facts = PackageFacts(results=PackageResults(failures=(failure,)))
    assert (
        poll(fleet(failed("x")), facts, replace(HEALTHY, forgiven_at=forgiven_at)).entry == entry
    )


def test_largest_reports_fit_the_board_and_are_read_as_written():
    many = tuple(f"some-source-package-{n}@1:2.3.4-5+deb12u6" for n in range(300, 0, -1))
    failures = tuple(replace(FAILURE, at=at(n), why="w" * 900, suspects=many) for n in range(3))
    facts = PackageFacts(results=PackageResults(failures=failures), turn=replace(TURN, plan=many))
    entry = poll(fleet(), facts).entry
    text = serialize_entry(entry)
    assert (len(entry.all_reports), len(text) <= MAX_ENTRY_BYTES) == (4, True)
    assert all(many[0] in each.suspects for each in entry.all_reports)
    assert not any(each.complete for each in entry.all_reports)
    assert parse_board({"node.x": text}, "").entries == (entry,)


def test_many_short_suspects_are_read_as_written():
    failure = replace(FAILURE, suspects=tuple(f"{n}@1" for n in range(80)))
    entry = poll(fleet(), with_failures(PackageFacts(), failure)).entry
    assert parse_board({"node.x": serialize_entry(entry)}, "").entries == (entry,)


def test_nodes_are_counted_for_an_upgrade_and_for_a_reboot_if_the_budget_is_in_use():
    asks, has = (replace(this(x), wanted=Unknown("nothing is armed")) for x in (ASKS, HAS))
    assert must_list_nodes(fleet(), asks, NOW)
    assert must_list_nodes(fleet(upgrading("a")), has, NOW)
    assert not must_list_nodes(fleet(Proven(node="a", at=at(0), update=NEW)), has, NOW)


def seconds_to_poll(on, facts, later=None):
    found = poll(on, facts)
    known = LocalFleetState(
        trial=HEALTHY,
        wanted=None,
        membership=BoardMembership(seen=True, polled_at=NOW),
        asked=found.asked,
        last=found.poll_state,
        share=0.9,
        packages=later or replace(facts, turn=found.orders.grant or facts.turn),
    )
    return seconds_until_next_poll(known, now=NOW)


def test_node_polls_while_others_wait_for_it_and_at_once_with_news():
    assert seconds_to_poll(fleet(), PackageFacts()) > RARELY
    assert seconds_to_poll(fleet(), ASKS) == seconds_to_poll(fleet(), HAS) == SOON
    assert seconds_to_poll(fleet(failed("a")), ASKS) == RARELY
    assert seconds_to_poll(fleet(failed("a")), HAS) == SOON
    assert seconds_to_poll(fleet(), ASKS, later=PackageFacts()) == 0
    news = PackageFacts(results=PackageResults(failures=(FAILURE,)))
    assert seconds_to_poll(fleet(), PackageFacts(), later=news) == 0


def test_loss_that_a_working_server_has_not_accepted_holds_no_upgrade():
    turn = new_control_plane_turn("a", STEADY, NOW)
    assert wait(fleet(turn), ASKS, is_control_plane=True)
    assert wait(fleet(replace(turn, is_in_service=True)), ASKS, is_control_plane=True) is None


@pytest.mark.parametrize("minute", [5, 20])
@pytest.mark.parametrize(("kind", "is_stopped"), [(Proven, True), (Soaking, False)])
def test_deletion_in_the_soak_of_a_kernel_counts_against_no_package(minute, kind, is_stopped):
    turn = replace(upgrading("a"), earlier=(kind(node="a", at=at(minute), update=NEW),))
    on = fleet(turn, failed("b", 1), proof=(), gone=frozenset("ab"))
    assert bool(find_upgrade_stops(on)) is is_stopped


def test_server_that_works_with_a_loss_uses_none_of_the_budget():
    turn = new_control_plane_turn("a", STEADY, NOW)
    assert wait(fleet(turn, upgrading("b")), ASKS)
    assert wait(fleet(replace(turn, is_in_service=True), upgrading("b")), ASKS) is None


def test_stopped_k3s_holds_no_upgrade_even_if_its_plan_is_unknown():
    on = fleet(replace(failed("a"), suspects=("k3s@v1.36.3+k3s1",)))
    blind = PackageFacts(request=UpgradeRequest(at=NOW, plan=Unknown("no python3-apt")))
    assert turn_after(on, blind)
    assert find_upgrade_stops(on) is None
