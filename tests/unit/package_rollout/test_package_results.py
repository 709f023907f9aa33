"""What a node concludes from its package runs: failures, their suspects, and the end of a turn."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.samples import SOUND, STEADY, TRYING, UNSURE, WORSE
from tests.unit.package_rollout.package_node import (
    BOTH,
    CUT_OFF,
    NO_DAEMONSET,
    NO_GPU,
    NO_RAID,
    NO_ROUTES,
    ONE_ROUTE,
    START,
    Node,
    lost,
    retry,
    upgraded,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.remembered_pods import (
    Application,
    UsualApplicationHealth,
    digest_text,
)
from trialboot.core.packages.transaction import PackageRunState
from trialboot.core.rollout.board import PackageFinding
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.state import Trial
from trialboot.core.verdict import Check, CheckAnswer
from trialboot.package_rollout.failures.failure_states import FailureEvent
from trialboot.package_rollout.failures.follow_polls import with_finding
from trialboot.package_rollout.failures.follow_verdicts import (
    has_turn_brought_loss,
    list_losses,
    weaken_if_packages_explain,
)
from trialboot.package_rollout.failures.package_results import (
    PackageResults,
    UpgradeRequest,
    continue_wait,
    list_past_runs,
    name_version,
    split_version,
    with_accepted_losses,
    with_retry,
    withdraw_failures,
)
from trialboot.package_rollout.turn.upgrade_turn import (
    UNUSED_UPGRADE_TURN_LASTS,
)


@pytest.mark.parametrize("verdict", [NO_ROUTES, ONE_ROUTE, NO_GPU, NO_DAEMONSET, UNSURE])
def test_any_loss_in_the_first_verdict_after_a_run_is_a_failure(verdict):
    node = upgraded()
    node.judge(verdict)
    node.judge(verdict)
    assert [x for x, _ in node.failures] == [BOTH]


@pytest.mark.parametrize(
    ("trial", "verdict"),
    [
        (STEADY, SOUND),
        (TRYING, NO_ROUTES),
        (Trial(), NO_ROUTES),
    ],
)
def test_other_verdicts_and_unarmed_nodes_blame_no_package(trial, verdict):
    node = upgraded(trial)
    node.judge(verdict)
    assert node.failures == []


def test_loss_that_was_there_before_the_run_blames_no_package():
    node = Node()
    node.judge(NO_RAID)
    node.install(systemd=(1, 2))
    node.judge(NO_RAID)
    assert node.failures == []
    node.judge(lost("raids", "resources", is_bearable=True))
    assert node.failures == [(("systemd@2",), "uncertain")], "an old loss hides no new one"


@pytest.mark.parametrize(("verdict", "state"), [(NO_DAEMONSET, "doubt"), (NO_GPU, "open")])
def test_inconclusive_failure_comes_back_only_with_a_loss_of_the_node_itself(verdict, state):
    node = upgraded()
    for each in (NO_ROUTES, SOUND):
        node.judge(each)
    assert node.failures == [(BOTH, "doubt")]
    node.judge(verdict)
    assert node.failures == [(BOTH, state)]


def test_loss_that_was_repaired_can_come_again_with_a_package():
    node = Node()
    node.judge(NO_RAID)
    node.judge(SOUND)
    node.install(mdadm=(1, 2))
    node.judge(NO_RAID)
    assert node.failures == [(("mdadm@2",), "open")]


def test_older_loss_does_not_hide_that_the_api_server_is_lost_after_a_run():
    node = Node()
    node.judge(ONE_ROUTE)
    node.install(pam=(1, 2))
    silent = Check(name="cluster", answer=CheckAnswer.NO_VERDICT, reasons=("no answer",))
    node.judge(replace(ONE_ROUTE, checks=(*ONE_ROUTE.checks, silent)))
    assert [x.why for x in node.results.failures] == ["it does not reach the API server"]
    node.wait(3600)
    node.judge(ONE_ROUTE)
    assert node.failures == [(("pam@2",), "doubt")]


def test_verdict_during_a_run_does_not_make_its_loss_an_old_one():
    node = Node()
    node.install(settled=False)
    node.judge(NO_ROUTES)
    node.install(systemd=(1, 2))
    node.judge(NO_ROUTES)
    assert node.failures == [(("systemd@2",), "open")]


@pytest.mark.parametrize("version", [1, "1+b1", "2~rc1", ""])
def test_putting_a_package_back_clears_the_others(version):
    node = upgraded()
    node.judge(NO_ROUTES)
    node.install(systemd=(2, version), vim=(1, 2))
    node.judge(SOUND)
    node.judge(SOUND)
    assert node.failures == [(("systemd@2",), "final")]


@pytest.mark.parametrize("verdict", [SOUND, NO_DAEMONSET])
def test_recovery_with_the_same_versions_is_inconclusive(verdict):
    node = upgraded()
    node.judge(lost("routes", "workloads"))
    node.judge(verdict)
    node.judge(verdict)
    assert node.failures == [(BOTH, "doubt")]


@pytest.mark.parametrize(("left", "state"), [("routes", "doubt"), ("mounts", "open")])
def test_node_that_works_again_has_recovered_unless_pods_need_what_it_lacks(left, state):
    node = upgraded()
    node.judge(lost("links", left))
    node.judge(lost(left, is_bearable=True))
    assert node.failures == [(BOTH, state)]


def test_difference_that_a_run_has_brought_stays_a_failure_while_it_lasts():
    node = upgraded()
    node.judge(ONE_ROUTE)
    node.judge(ONE_ROUTE)
    assert node.failures == [(BOTH, "open")]


def test_verdict_without_the_api_server_is_no_recovery():
    node = upgraded()
    node.judge(NO_ROUTES)
    node.judge(CUT_OFF)
    assert node.failures == [(BOTH, "open")]


@pytest.mark.parametrize(("loss", "failures"), [("resources", []), ("raids", [(BOTH, "doubt")])])
def test_accepting_the_loss_withdraws_the_failure(loss, failures):
    node = upgraded()
    node.judge(NO_GPU)
    node.wait(900)
    node.results = with_accepted_losses(node.results, [loss])
    node.judge(SOUND)
    assert node.failures == failures


def test_retry_withdraws_a_failure_for_good_although_the_loss_stays():
    node = upgraded(has_turn=True)
    node.judge(NO_RAID)
    retry(node)
    node.judge(NO_RAID)
    assert (node.failures, node.open_turn()) == ([], None)


MONTH = 30 * 86400


def test_retry_withdraws_the_failure_and_the_turn_of_a_clock_that_was_ahead():
    node = upgraded(has_turn=True)
    node.judge(NO_RAID)
    node.step_clock(-MONTH)
    retry(node)
    node.judge(NO_RAID)
    assert (node.failures, node.open_turn()) == ([], None)


def test_run_from_a_clock_that_was_ahead_hides_no_later_one():
    node = upgraded()
    node.judge(SOUND)
    node.wait(3600)
    node.step_clock(-MONTH)
    node.install(vim=(1, 2))
    node.judge(NO_ROUTES)
    assert node.failures == [(("vim@2",), "open")]


def test_retry_with_a_clock_that_is_ahead_withdraws_nothing_that_comes_later():
    node = Node()
    node.step_clock(MONTH)
    retry(node)
    node.step_clock(-MONTH)
    node.take_turn()
    node.install(systemd=(1, 2))
    node.judge(NO_ROUTES)
    node.judge(NO_ROUTES)
    assert (node.failures, node.open_turn()) == ([(("systemd@2",), "open")], node.turn)


@pytest.mark.parametrize(("seconds", "failures"), [(-30, [(BOTH, "open")]), (0, [])])
def test_dates_decide_what_the_last_retry_under_0_9_0_has_withdrawn(seconds, failures):
    node = upgraded(has_turn=True)
    node.judge(NO_ROUTES)
    trial = replace(STEADY, forgiven_at=add_seconds(node.now, seconds))
    node.results = with_retry(replace(node.results, last_retry=None), trial)
    assert node.failures == failures


def test_trial_record_that_is_lost_and_restored_is_no_retry():
    node = Node()
    retry(node)
    node.install(systemd=(1, 2))
    node.judge(NO_ROUTES)
    assert with_retry(with_retry(node.results, Trial()), node.trial) == node.results


@pytest.mark.parametrize("first", [NO_RAID, UNSURE, CUT_OFF])
def test_losses_from_under_0_8_0_blame_no_package_but_later_ones_do(first):
    node = upgraded()
    node.results = replace(node.results, are_old_losses_unknown=True)
    for verdict in (first, NO_RAID, NO_RAID):
        node.judge(verdict)
    assert node.failures == []
    node.judge(lost("raids", "routes"))
    assert node.failures == [(BOTH, "open")]


@pytest.mark.parametrize(
    ("repair", "then", "failures"),
    [
        ({}, SOUND, [(BOTH, "doubt")]),
        ({}, CUT_OFF, [(BOTH, "uncertain")]),
        ({}, NO_ROUTES, [(BOTH, "open")]),
        ({"systemd": (2, 1)}, SOUND, [(("systemd@2",), "final")]),
    ],
)
def test_failure_of_a_node_that_was_cut_off_outlasts_the_repair(repair, then, failures):
    node = upgraded(has_turn=True)
    node.judge(CUT_OFF)
    node.wait(900)
    node.install(**repair)
    node.judge(then)
    assert node.failures == failures


@pytest.mark.parametrize(
    ("verdict", "in_doubt"),
    [
        (NO_ROUTES, True),
        (lost("routes", "raids"), True),
        (lost("routes", "links"), False),
        (NO_RAID, False),
        (SOUND, False),
    ],
)
def test_loss_that_came_with_packages_is_no_conclusive_failure_of_a_kernel(verdict, in_doubt):
    node = Node()
    node.judge(NO_RAID)
    node.install(systemd=(1, 2))
    node.judge(lost("routes", "raids"))
    assert weaken_if_packages_explain(node.results, verdict).in_doubt is in_doubt


def test_no_failure_is_dropped_for_a_later_one():
    node = Node()
    for version in range(1, 6):
        node.wait(3600)
        node.install(systemd=(version - 1, version))
        node.judge(NO_ROUTES)
        node.judge(SOUND)
    assert [x for x, _ in node.failures] == [(f"systemd@{n}",) for n in range(1, 6)]


def count_minutes_of_turn(node, verdict=SOUND, **more):
    for minute in range(1, 20):
        node.judge(verdict, **more)
        if node.open_turn() is None:
            return minute
    return None


def test_turn_ends_when_the_node_has_been_sound_for_five_minutes():
    assert count_minutes_of_turn(upgraded(has_turn=True)) == 6


@pytest.mark.parametrize("verdict", [UNSURE, NO_ROUTES, NO_DAEMONSET, None])
def test_a_fault_or_another_run_begins_these_minutes_again(verdict):
    node = upgraded(has_turn=True)
    for _ in range(4):
        node.judge(SOUND)
    node.judge(verdict) if verdict else node.install(vim=(1, 2))
    assert count_minutes_of_turn(node) == 6


@pytest.mark.parametrize(
    ("state", "is_half_installed", "minutes"),
    [
        (PackageRunState.INTERRUPTED, True, None),
        (PackageRunState.INTERRUPTED, False, 6),
        (PackageRunState.FAILED, True, 6),
    ],
)
def test_turn_lasts_while_an_interrupted_run_is_unfinished(state, is_half_installed, minutes):
    node = upgraded(has_turn=True)
    node.journal = (replace(node.journal[0], state=state),)
    assert count_minutes_of_turn(node, is_half_installed=is_half_installed) == minutes


@pytest.mark.parametrize("is_of_applications", [False, True])
def test_run_that_a_power_cut_has_ended_is_the_suspect_once_it_is_finished(is_of_applications):
    node = upgraded()
    node.journal = (replace(node.journal[0], state=PackageRunState.INTERRUPTED),)
    node.reboot()
    node.judge(SOUND)
    node.install()
    if is_of_applications:
        node.sees("db", is_blamed=True)
    else:
        node.judge(NO_ROUTES)
    assert node.failures == [(BOTH, "open")]


def test_turn_outlasts_any_new_loss_but_not_an_older_one():
    assert count_minutes_of_turn(upgraded(has_turn=True), NO_DAEMONSET) is None
    node = Node()
    node.take_turn("workloads")
    node.install(vim=(1, 2))
    assert count_minutes_of_turn(node, NO_DAEMONSET) == 6


def test_only_a_new_loss_after_a_run_in_a_turn_is_that_of_the_turn():
    node = Node()
    assert not has_turn_brought_loss(None, NO_ROUTES)
    node.take_turn("raids")
    assert not has_turn_brought_loss(node.turn, NO_ROUTES)
    node.install(vim=(1, 2))
    assert has_turn_brought_loss(node.turn, NO_ROUTES)
    assert not has_turn_brought_loss(node.turn, NO_RAID)


def test_turn_without_a_run_ends_only_with_the_upgrade_or_after_hours():
    node = Node()
    node.take_turn()
    assert count_minutes_of_turn(node) is None
    assert node.open_turn(done_at=add_seconds(START, -1))
    assert node.open_turn(done_at=START) is None
    node.wait(UNUSED_UPGRADE_TURN_LASTS)
    assert node.open_turn() is None
    assert upgraded(has_turn=True).open_turn(done_at=node.now)


def test_only_versions_of_this_boot_are_unbooted():
    node = Node()
    node.reboot()
    node.install(runc=(1, 2))
    node.reboot()
    node.install(systemd=(1, 2), vim=(1, 2), nano=(1, ""))
    node.install(vim=(2, 1))
    assert node.results.unbooted == ("systemd@2", "nano@removed")
    assert list_losses(None) == set()


def test_no_version_of_a_large_upgrade_is_left_out():
    node = Node()
    node.install(**{f"a{number}": (1, 2) for number in range(900)}, pam=(1, 2))
    node.judge(NO_ROUTES)
    assert "pam@2" in node.results.unbooted
    assert "pam@2" in node.results.failures[0].suspects


@pytest.mark.parametrize("source", ["passwd", "xauth", "golang-github-x-password"])
def test_no_version_is_masked(source):
    name = name_version(source, "1:4.13~git20200101.abc1234-2")
    assert mask_secrets(name) == name


def undone(*, at_boot=False):
    """Return a node that has failed with two versions, and works again without them."""
    node = Node()
    node.install(systemd=(1, 2), tzdata=(1, 2))
    if at_boot:
        node.reboot()
    node.judge(NO_ROUTES)
    node.install(systemd=(2, 1), tzdata=(2, 1))
    node.judge(SOUND)
    node.wait(3600)
    return node


def test_repair_that_undoes_the_whole_run_leaves_all_its_versions_suspect():
    assert undone().failures == [(BOTH, "final")]


def test_suspect_is_cleared_when_the_node_has_passed_a_turn_with_it():
    node = undone()
    node.take_turn()
    node.install(systemd=(1, 2), tzdata=(1, 3))
    node.judge(SOUND)
    assert node.failures == [(BOTH, "final")]
    count_minutes_of_turn(node)
    assert node.failures == [(("tzdata@2",), "final")]


def test_only_a_boot_clears_a_suspect_of_a_fault_that_came_with_a_boot():
    node = undone(at_boot=True)
    node.install(tzdata=(1, 2))
    node.judge(SOUND)
    assert node.failures == [(BOTH, "final")]
    node.reboot()
    node.judge(SOUND)
    assert node.failures == [(("systemd@2",), "final")]


def test_failure_stands_if_the_node_works_with_all_suspects_again():
    node = undone()
    node.install(systemd=(1, 2), tzdata=(1, 2))
    node.judge(SOUND)
    assert node.failures == [(BOTH, "final")]


@pytest.mark.parametrize(
    ("repair", "second"),
    [({}, (("systemd@2", "tzdata@3"), "doubt")), ({"systemd": (2, 1)}, (("systemd@2",), "final"))],
)
def test_suspect_that_breaks_the_node_again_is_not_cleared(repair, second):
    node = undone()
    node.install(systemd=(1, 2), tzdata=(1, 3))
    node.judge(NO_ROUTES)
    node.install(**repair)
    node.judge(SOUND)
    assert node.failures == [(BOTH, "final"), second]


def test_repair_outweighs_what_seemed_to_fit():
    node = upgraded()
    node.judge(NO_ROUTES)
    node.install(tzdata=(2, 1))
    node.judge(SOUND)
    assert node.failures == [(("tzdata@2",), "final")]


def test_wrong_guess_that_is_upgraded_again_does_not_stay_stopped():
    node = upgraded()
    node.judge(NO_ROUTES)
    node.install(tzdata=(2, 1))
    node.reboot()
    node.judge(NO_ROUTES)
    node.install(tzdata=(1, 2))
    node.install(systemd=(2, 1))
    node.judge(SOUND)
    assert node.failures == [(("systemd@2",), "final")]


def test_downgrade_outweighs_an_upgrade_that_the_broken_node_got_meanwhile():
    node = upgraded()
    node.judge(NO_ROUTES)
    node.install(systemd=(2, 3))
    node.judge(NO_ROUTES)
    node.install(tzdata=(2, 1))
    node.judge(SOUND)
    assert node.failures == [(("tzdata@2",), "final")]


@pytest.mark.parametrize("newer", ["3", "1:1"])
def test_newer_version_clears_no_other_suspect(newer):
    node = upgraded()
    node.judge(NO_ROUTES)
    node.install(tzdata=(2, newer))
    node.judge(SOUND)
    assert node.failures == [(BOTH, "doubt")]


def test_package_counts_as_put_back_although_its_fix_follows_before_the_verdict():
    node = upgraded()
    node.judge(NO_ROUTES)
    node.install(systemd=(2, 1))
    node.install(systemd=(1, 3))
    node.judge(SOUND)
    assert node.failures == [(("systemd@2",), "final")]


@pytest.mark.parametrize(
    ("verdict", "counts"),
    [
        *((each, False) for each in (ONE_ROUTE, NO_RAID)),
        *((each, True) for each in (NO_ROUTES, NO_GPU, UNSURE)),
        *((lost(name, is_bearable=True), True) for name in ("devices", "units", "operator")),
    ],
)
@pytest.mark.parametrize("at_boot", [False, True])
def test_later_or_at_the_first_boot_only_what_pods_need_counts(verdict, counts, at_boot):
    node = upgraded()
    node.judge(SOUND)
    if at_boot:
        node.reboot()
    node.judge(verdict)
    assert [(x.suspects, x.followed_boot) for x in node.results.failures] == [
        (BOTH, at_boot)
    ] * counts


@pytest.mark.parametrize("boots", [0, 1, 2])
def test_loss_after_the_turn_or_the_first_boot_is_only_remembered_for_other_nodes(boots):
    node = upgraded()
    node.judge(SOUND)
    for _ in range(boots):
        node.reboot()
        node.judge(SOUND)
    node.wait(1800)
    node.judge(NO_ROUTES)
    assert (node.failures, node.results.onsets) == ([], ((digest_text("routes"), node.now),))


def test_results_of_0_9_0_blame_no_run_that_has_been_booted():
    node = upgraded()
    node.results = PackageResults(last_run=node.now)
    node.reboot()
    node.judge(NO_ROUTES)
    assert node.failures == []


STUCK = replace(
    WORSE,
    checks=(Check(name="workloads", answer=CheckAnswer.FAIL, broken=("containers: start",)),),
)


@pytest.mark.parametrize(
    ("names", "pause", "last_start", "suspects"),
    [
        ("systemd tzdata", 3600, START, [("systemd@2",)]),
        ("glibc runc", 3600, START, [("runc@2", "glibc@2")]),
        ("sed tzdata", 3600, START, []),
        ("systemd tzdata", 3600, "2026-01-01T09:00:00Z", []),
        ("systemd tzdata", 60, START, [BOTH]),
        ("sed runc", 60, START, [("runc@2",)]),
    ],
)
def test_pods_that_get_stuck_later_count_against_vital_packages_since_one_has_started(
    names, pause, last_start, suspects
):
    node = Node()
    for name in names.split():
        node.wait(3600)
        node.install(**{name: (1, 2)})
        node.judge(SOUND)
    node.wait(pause)
    node.judge(STUCK, last_start=last_start)
    assert [x for x, _ in node.failures] == suspects


def test_package_with_a_setting_for_the_kernel_is_vital():
    node = Node()
    node.install(tuned=(1, 2), vim=(1, 2))
    node.journal = (replace(node.journal[0], with_settings=("tuned",)),)
    node.reboot()
    node.sees("db", is_right_after=False)
    assert node.failures == [(("tuned@2",), "uncertain")]


def test_loss_that_comes_and_goes_in_one_turn_is_one_failure():
    node = upgraded(has_turn=True)
    for verdict in (NO_DAEMONSET, SOUND, NO_DAEMONSET, SOUND):
        node.wait(900)
        node.judge(verdict)
    assert node.failures == [(BOTH, "doubt")]


def test_inconclusive_failures_do_not_displace_a_conclusive_one():
    node = undone()
    for version in range(1, 6):
        node.wait(3600)
        node.install(vim=(version - 1, version))
        node.judge(NO_ROUTES)
        node.judge(SOUND)
    assert node.failures[0] == (BOTH, "final")


def test_same_versions_that_fail_again_after_they_were_put_back_are_a_second_failure():
    node = undone()
    node.install(systemd=(1, 2), tzdata=(1, 2))
    node.judge(NO_ROUTES)
    assert node.failures == [(BOTH, "final"), (BOTH, "open")]


def test_list_of_suspects_is_incomplete_if_changes_were_dropped():
    node = upgraded()
    node.journal = (replace(node.journal[0], changed=900),)
    node.judge(NO_ROUTES)
    assert not node.results.failures[0].is_complete


@pytest.mark.parametrize(
    ("is_blamed", "repair", "failures"),
    [
        (False, {}, []),
        (True, {}, [(BOTH, "doubt")]),
        (False, {"systemd": (2, 1)}, [(("systemd@2",), "final")]),
    ],
)
def test_failure_of_an_application_lasts_only_with_a_control(is_blamed, repair, failures):
    node = upgraded()
    node.sees("db", is_blamed=is_blamed)
    node.judge(SOUND)
    node.sees("db", is_blamed=is_blamed)
    assert node.failures == [(BOTH, "open" if is_blamed else "uncertain")]
    if repair:
        node.install(**repair)
        node.judge(SOUND)
    node.wait(900)
    node.sees()
    assert node.failures == failures


@pytest.mark.parametrize("is_blamed", [False, True])
def test_downgrade_that_helps_before_its_run_is_read_still_stops_the_version(is_blamed):
    node = upgraded()
    node.judge(SOUND)
    node.sees("db", is_blamed=is_blamed)
    node.install(settled=False)
    node.sees()
    node.journal = node.journal[:-1]
    node.install(systemd=(2, 1))
    node.judge(SOUND)
    node.sees()
    assert node.failures == [(("systemd@2",), "final")]


def test_application_that_goes_on_failing_holds_no_later_run():
    node = upgraded()
    node.sees("db")
    node.wait(86400)
    node.install(vim=(1, 2))
    node.sees("db")
    assert node.failures == [(BOTH, "uncertain")]


def test_retry_releases_an_application_that_still_fails():
    node = upgraded()
    node.sees("db")
    retry(node)
    node.sees("db")
    assert node.failures == []
    node.install(vim=(1, 2))
    node.sees("db")
    assert node.failures == []


def test_finding_about_an_earlier_run_is_ignored():
    node = upgraded()
    found = PackageFinding(at=node.now, run=START, failing=("db",), holding=("db",))
    assert with_finding(node.results, found) == node.results


def test_applications_are_compared_with_the_time_before_the_runs_or_their_first_boot():
    node, before = Node(), UsualApplicationHealth(at=START)
    node.work = before
    node.install(systemd=(1, 2))
    node.work = after = UsualApplicationHealth(at=node.now)
    node.install(tzdata=(1, 2))
    assert (node.results.watch.before, node.results.watch.versions) == (before, BOTH)
    node.reboot()
    watch = node.results.watch
    assert (watch.before, watch.versions, watch.booted) == (after, BOTH, BOTH)


def test_node_knows_after_a_reboot_which_versions_came_with_the_last_runs():
    node = Node()
    node.install(systemd=(1, 2))
    node.wait(86400)
    node.install(tzdata=(1, 2))
    node.reboot()
    assert (node.results.watch.versions, node.results.watch.newest) == (BOTH, ("tzdata@2",))


def test_application_that_is_back_within_minutes_leaves_no_failure():
    node = upgraded()
    node.judge(SOUND)
    node.sees("db", is_blamed=True)
    node.sees()
    assert node.failures == []


def test_run_just_after_a_boot_does_not_clear_the_versions_of_that_boot():
    node = upgraded()
    node.reboot()
    node.install(vim=(1, 2))
    node.sees("db")
    assert node.failures == [(("vim@2", *BOTH), "uncertain")]


@pytest.mark.parametrize(
    ("verdict", "failures"), [(UNSURE, []), (CUT_OFF, []), (NO_ROUTES, [(BOTH, "doubt")])]
)
def test_fault_that_may_lie_elsewhere_and_ends_within_minutes_is_withdrawn(verdict, failures):
    node = upgraded(has_turn=True)
    node.judge(verdict)
    node.judge(SOUND)
    assert node.failures == failures


@pytest.mark.parametrize(
    ("last_start", "is_untested"), [(START, True), ("2026-01-01T07:00:00Z", False), ("", False)]
)
def test_new_pods_are_untested_until_a_container_has_started(last_start, is_untested):
    node = upgraded()
    node.judge(SOUND, last_start=last_start)
    assert node.results.are_new_pods_untested is is_untested


def test_other_nodes_are_asked_about_the_loss_that_stops_work_and_not_its_symptoms():
    node = upgraded()
    pings = Check(
        name="proof", answer=CheckAnswer.FAIL, broken=("nodes", "DNS"), stops_work=("nodes",)
    )
    node.judge(replace(WORSE, checks=(pings, *NO_ROUTES.checks)))
    assert node.results.failures[0].digests == (digest_text("nodes"), digest_text("routes"))


@pytest.mark.parametrize(
    ("version", "left"),
    [(1, (("systemd@2",), "final")), (3, (BOTH, "doubt")), ("", (BOTH, "doubt"))],
)
def test_downgrade_after_the_recovery_stops_that_version(version, left):
    node = upgraded()
    node.judge(NO_ROUTES)
    node.judge(SOUND)
    node.install(systemd=(2, version))
    assert node.failures == [left]


def test_withdrawn_application_is_no_loss_of_the_node_even_without_a_watch():
    node = upgraded()
    node.sees("db")
    results = replace(node.results, watch=None)
    assert results.failures
    assert withdraw_failures(results, results.failures, FailureEvent.RETRY) == replace(
        results, failures=()
    )


@pytest.mark.parametrize("version", ["1:2-3", ""])
def test_name_of_a_version_is_split_into_its_parts(version):
    assert split_version(name_version("a", version)) == ("a", version)


def test_weak_evidence_without_a_vital_package_is_only_remembered_for_other_nodes():
    node = Node()
    node.install(tzdata=(1, 2))
    node.sees("db", is_right_after=False)
    once = node.results
    node.sees("db", is_right_after=False)
    assert (once.failures, len(once.onsets), node.results) == ((), 1, once)
    node.sees("db", is_blamed=True)
    assert node.failures == [(("tzdata@2",), "open")]


def test_weak_evidence_after_a_boot_counts_only_against_the_last_runs():
    node = upgraded()
    node.wait(86400)
    node.install(runc=(1, 2), vim=(1, 2))
    node.reboot()
    node.sees("db", is_right_after=False)
    assert node.failures == [(("runc@2",), "uncertain")]


@pytest.mark.parametrize(("then", "state"), [(Node.wait, "open"), (Node.reboot, "uncertain")])
def test_hold_grows_into_a_blame_only_right_after_its_own_run(then, state):
    node = upgraded()
    node.sees("db")
    then(node)
    node.sees("db", is_blamed=True)
    assert node.failures == [(BOTH, state)]


DB = Application(name="db", revisions=("1",), works=False, has_volumes=False)


@pytest.mark.parametrize(("works", "failures"), [(False, []), (True, [(BOTH, "uncertain")])])
def test_application_that_failed_before_the_run_stays_cleared_until_it_has_worked(works, failures):
    node = Node()
    node.work = UsualApplicationHealth(at=START, applications=(DB,))
    node.install(systemd=(1, 2), tzdata=(1, 2))
    node.work = UsualApplicationHealth(at=START, applications=(replace(DB, works=True),) * works)
    node.reboot()
    node.sees(DB.digest)
    assert node.failures == failures


def test_failure_stands_until_other_nodes_have_had_all_its_losses():
    node = upgraded()
    node.sees("db", "web")
    found = PackageFinding(at=node.now, excused=(node.now,), shared=("db",))
    node.results = with_finding(with_finding(node.results, found), found)
    assert [each.digests for each in node.results.failures] == [("web",)]
    assert with_finding(node.results, replace(found, shared=("web",))).failures == ()


def test_failure_remembers_which_suspects_have_been_replaced():
    node = undone()
    node.install(systemd=(1, 3))
    node.journal = ()
    node.install(vim=(1, 2))
    assert node.results.failures[0].replaced == ("systemd@2",)


def ask(before, hours, plan):
    at = add_seconds(START, hours * 3600)
    return continue_wait(before, UpgradeRequest(at=at, plan=plan))


def test_wait_is_counted_for_each_version():
    request = ask(ask(ask(None, 0, ("a@1",)), 2, ("a@1", "b@1")), 3, ("a@1", "b@1", "c@1"))
    hours = [request.measure_wait(some) / 3600 for some in (["a@1"], ["a@1", "b@1"], ["c@1"])]
    assert hours == [3, 1, 0]


def test_question_without_a_plan_has_waited_for_no_version():
    blind = ask(ask(None, 0, ("a@1",)), 1, Unknown("apt has failed"))
    assert ask(blind, 2, ("a@1",)).measure_wait(["a@1"]) == 0


def written_by(release, node):
    """Give a node the results that an older release would have stored."""
    node.results = replace(node.results, last_judged_by=release)


@pytest.mark.parametrize("old", [NO_DAEMONSET, UNSURE])
@pytest.mark.parametrize(("release", "count"), [("0.9.0", 0), ("0.10.0", 1)])
def test_last_verdict_of_0_9_0_has_the_losses_that_it_did_not_note(old, release, count):
    node = Node(replace(STEADY, judged=old))
    written_by(release, node)
    node.install(systemd=(1, 2), trialboot=(1, 2))
    node.judge(old)
    assert len(node.failures) == count


@pytest.mark.parametrize(
    ("verdicts", "count"), [([STUCK], 0), ([CUT_OFF, STUCK], 0), ([SOUND, STUCK], 1)]
)
def test_pods_that_an_older_release_has_excused_blame_no_package(verdicts, count):
    node = Node()
    node.judge(CUT_OFF)
    written_by("0.10.0", node)
    node.install(systemd=(1, 2), trialboot=(1, 2))
    for verdict in verdicts:
        node.judge(verdict)
    assert len(node.failures) == count


def test_reboot_tries_nothing_new_of_a_k3s_that_already_runs():
    node = Node()
    node.install(k3s=("v1.35.4+k3s1", "v1.36.3+k3s1"), runc=(1, 2))
    assert node.results.unbooted == ("runc@2",)


def lost_services(*names):
    broken = tuple(f"service: {name}.service" for name in names)
    check = Check(name="services", answer=CheckAnswer.FAIL, broken=broken)
    return replace(WORSE, checks=(check,), is_bearable=True)


def upgraded_with_services():
    node = Node()
    node.install(haproxy=(1, 2), openssl=(1, 2), postfix=(1, 2))
    services = (("haproxy.service", "haproxy"), ("postfix@.service", "postfix"))
    node.journal = (replace(node.journal[0], services=services),)
    return node


@pytest.mark.parametrize(
    ("services", "sources"),
    [
        (["haproxy"], {"haproxy"}),
        (["haproxy", "postfix@-"], {"haproxy", "postfix"}),
        (["ssh"], {"haproxy", "openssl", "postfix"}),
        (["haproxy", "ssh"], {"haproxy", "openssl", "postfix"}),
    ],
)
def test_dead_service_stops_its_own_package_or_else_the_whole_run(services, sources):
    node = upgraded_with_services()
    node.judge(lost_services(*services))
    ((suspects, state),) = node.failures
    assert ({*suspects}, state) == ({f"{source}@2" for source in sources}, "open")


@pytest.mark.parametrize("later", [Node.wait, Node.reboot])
@pytest.mark.parametrize("services", [["haproxy"], ["haproxy", "ssh"], ["ssh"]])
def test_service_that_dies_soon_after_or_at_the_first_boot_stops_only_its_own(later, services):
    node = upgraded_with_services()
    node.judge(SOUND)
    later(node)
    node.judge(lost_services(*services))
    assert node.failures == [(("haproxy@2",), "open")] * ("haproxy" in services)


def test_service_that_dies_at_a_later_boot_stops_no_package():
    node = upgraded_with_services()
    for verdict in (SOUND, lost_services("haproxy")):
        node.reboot()
        node.judge(verdict)
    assert node.failures == []


def test_past_runs_are_the_last_one_and_those_of_the_failures():
    node = undone()
    assert list_past_runs(node.results) == tuple(run.time for run in reversed(node.journal))
