"""What a node concludes from its package runs: failures, their suspects, and the end of a turn."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.samples import HERE, SOUND, STEADY, TRYING, UNSURE, WORSE
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.suspect_packages import list_changed_packages
from trialboot.core.packages.transaction import PackageRunState, Transaction
from trialboot.core.rollout.package_results import (
    MAX_FAILURES,
    UNUSED_TURN_LASTS,
    PackageResults,
    UpgradeTurn,
    find_open_turn,
    has_turn_brought_loss,
    list_losses,
    name_version,
    weaken_if_packages_explain,
    with_accepted_losses,
    with_package_runs,
    with_package_verdict,
    with_retry,
)
from trialboot.core.secret_masking import mask_secrets
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import Trial
from trialboot.core.verdict import Check, CheckAnswer

START = "2026-01-01T06:00:00Z"


def lost(*names, **more):
    checks = tuple(Check(name=name, answer=CheckAnswer.FAIL) for name in names)
    return replace(WORSE, checks=checks, **more)


NO_ROUTES, NO_RAID = lost("routes"), lost("raids", is_bearable=True)
NO_GPU = lost("resources", elsewhere=True)
NO_DAEMONSET, CUT_OFF = lost("workloads", elsewhere=True), lost("cluster", elsewhere=True)


class Node:
    """Passes runs and verdicts to the rules, a minute apart, as the daemon does."""

    def __init__(self, trial=STEADY):
        self.trial, self.now, self.last_sound = trial, START, START
        self.results, self.journal, self.turn = PackageResults(), (), None

    def wait(self, seconds=60):
        self.now = add_seconds(self.now, seconds)

    def take_turn(self, *losses):
        self.turn = UpgradeTurn(at=self.now, plan=(), losses=losses)

    def open_turn(self, done_at=""):
        return self.turn and find_open_turn(self.turn, self.results, self.trial, done_at, self.now)

    def install(self, *, settled=True, boot=HERE, **versions):
        self.wait()
        changes = tuple(
            PackageChange(name=name, architecture="amd64", before=str(old), after=str(new))
            for name, (old, new) in versions.items()
        )
        run = Transaction(key=self.now, manager="apt", boot=boot, opened_at=0, time=self.now)
        self.journal += (replace(run, changes=changes, settled=settled),)
        self.results = with_package_runs(self.results, self.journal, HERE)

    def judge(self, verdict, **more):
        self.wait()
        rows = list_changed_packages(self.journal, self.last_sound, self.now).rows
        event = Judgement(boot=HERE, at=self.now, verdict=verdict, packages=rows)
        self.last_sound = self.now if verdict == SOUND else self.last_sound
        self.results = with_package_verdict(
            self.results, self.open_turn(), self.trial, event, self.journal, **more
        )

    @property
    def failures(self):
        """Each failure's suspects, and whether it is open, in doubt, final or not yet certain."""
        return [
            (each.suspects, "open" if each.losses else "doubt" if each.in_doubt else "final")
            if each.is_certain
            else (each.suspects, "uncertain")
            for each in self.results.failures
        ]


BOTH = ("systemd@2", "tzdata@2")


def upgraded(trial=STEADY, *, has_turn=False):
    node = Node(trial)
    if has_turn:
        node.take_turn()
    node.install(systemd=(1, 2), tzdata=(1, 2))
    return node


@pytest.mark.parametrize("verdict", [NO_ROUTES, NO_RAID, NO_GPU])
def test_any_loss_of_the_nodes_own_is_a_failure(verdict):
    node = upgraded()
    node.judge(verdict)
    node.judge(verdict)
    assert node.failures == [(BOTH, "open")]


@pytest.mark.parametrize(
    ("trial", "verdict"),
    [
        (STEADY, SOUND),
        (STEADY, UNSURE),
        (STEADY, NO_DAEMONSET),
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
    node.judge(lost("raids", "workloads", is_bearable=True))
    assert node.failures == []
    node.judge(lost("raids", "routes"))
    assert node.failures == [(("systemd@2",), "open")]


def test_loss_that_was_repaired_can_come_again_with_a_package():
    node = Node()
    node.judge(NO_RAID)
    node.judge(SOUND)
    node.install(mdadm=(1, 2))
    node.judge(NO_RAID)
    assert node.failures == [(("mdadm@2",), "open")]


def test_verdict_during_a_run_does_not_make_its_loss_an_old_one():
    node = Node()
    node.install(settled=False)
    node.judge(NO_ROUTES)
    node.install(systemd=(1, 2))
    node.judge(NO_ROUTES)
    assert node.failures == [(("systemd@2",), "open")]


@pytest.mark.parametrize("version", [1, 3, ""])
def test_repair_narrows_the_suspects_to_what_the_node_no_longer_has(version):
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
    assert node.failures == [(("systemd@2",), "doubt")]


def test_verdict_without_the_api_server_is_no_recovery():
    node = upgraded()
    node.judge(NO_ROUTES)
    node.judge(CUT_OFF)
    assert node.failures == [(BOTH, "open")]


@pytest.mark.parametrize(("loss", "failures"), [("resources", []), ("raids", [(BOTH, "doubt")])])
def test_accepting_the_loss_withdraws_the_failure(loss, failures):
    node = upgraded()
    node.judge(NO_GPU)
    node.results = with_accepted_losses(node.results, [loss])
    node.judge(SOUND)
    assert node.failures == failures


def test_retry_withdraws_a_failure_for_good_although_the_loss_stays():
    node = upgraded(has_turn=True)
    node.judge(NO_RAID)
    node.trial = replace(STEADY, forgiven_at=node.now)
    node.judge(NO_RAID)
    assert (node.failures, node.open_turn()) == ([], None)


MONTH = 30 * 86400


def retry(node):
    node.trial = replace(STEADY, forgiven_at=node.now)
    node.results = with_retry(node.results, node.trial, node.turn)


def test_retry_withdraws_the_failure_and_the_turn_of_a_clock_that_was_ahead():
    node = upgraded(has_turn=True)
    node.judge(NO_RAID)
    node.wait(-MONTH)
    retry(node)
    node.judge(NO_RAID)
    assert (node.failures, node.open_turn()) == ([], None)


def test_retry_with_a_clock_that_is_ahead_withdraws_nothing_that_comes_later():
    node = Node()
    node.wait(MONTH)
    retry(node)
    node.wait(-MONTH)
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
    node.results = with_retry(replace(node.results, last_retry=None), trial, node.turn)
    assert (node.failures, node.results.passed_turn) == (failures, "")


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
        ({}, SOUND, []),
        ({}, CUT_OFF, [(BOTH, "uncertain")]),
        ({}, NO_ROUTES, [(BOTH, "open")]),
        ({"systemd": (2, 1)}, SOUND, [(("systemd@2",), "final")]),
    ],
)
def test_node_that_its_upgrade_has_cut_off_blames_only_what_the_repair_shows(
    repair, then, failures
):
    node = upgraded(has_turn=True)
    node.judge(CUT_OFF)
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


def test_only_the_last_failures_are_kept():
    node = Node()
    for version in range(1, 6):
        node.install(systemd=(version - 1, version))
        node.judge(NO_ROUTES)
        node.judge(SOUND)
    assert [x for x, _ in node.failures] == [(f"systemd@{n}",) for n in range(6)][-MAX_FAILURES:]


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


def test_turn_from_a_clock_that_was_ahead_ends_as_soon():
    node = upgraded(has_turn=True)
    node.judge(SOUND)
    node.wait(-MONTH)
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


def test_turn_outlasts_any_new_loss_but_not_an_older_one():
    assert count_minutes_of_turn(upgraded(has_turn=True), NO_DAEMONSET) is None
    node = Node()
    node.take_turn("workloads")
    node.install(vim=(1, 2))
    assert count_minutes_of_turn(node, NO_DAEMONSET) == 6


def test_only_a_new_loss_after_a_run_in_a_turn_is_that_of_the_turn():
    node = Node()
    assert not has_turn_brought_loss(node.results, None, NO_ROUTES)
    node.take_turn("raids")
    assert not has_turn_brought_loss(node.results, node.turn, NO_ROUTES)
    node.install(vim=(1, 2))
    assert has_turn_brought_loss(node.results, node.turn, NO_ROUTES)
    assert not has_turn_brought_loss(node.results, node.turn, NO_RAID)


def test_turn_without_a_run_ends_only_with_the_upgrade_or_after_hours():
    node = Node()
    node.take_turn()
    assert count_minutes_of_turn(node) is None
    assert node.open_turn(done_at=add_seconds(START, -1))
    assert node.open_turn(done_at=START) is None
    node.wait(UNUSED_TURN_LASTS)
    assert node.open_turn() is None
    assert upgraded(has_turn=True).open_turn(done_at=node.now)


def test_only_versions_of_this_boot_are_unbooted():
    node = Node()
    assert with_package_runs(node.results, (), HERE) == node.results
    node.install(boot="earlier", runc=(1, 2))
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


def undone(boot=HERE):
    """Return a node that has failed with two versions, and works again without them."""
    node = Node()
    node.install(systemd=(1, 2), tzdata=(1, 2), boot=boot)
    node.judge(NO_ROUTES)
    node.install(systemd=(2, 1), tzdata=(2, 1))
    node.judge(SOUND)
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


@pytest.mark.parametrize(("boot", "suspects"), [(HERE, BOTH), ("earlier", ("systemd@2",))])
def test_only_a_boot_clears_a_suspect_of_a_fault_that_came_with_a_boot(boot, suspects):
    node = undone(boot="first")
    node.install(tzdata=(1, 2), boot=boot)
    node.judge(SOUND)
    assert node.failures == [(suspects, "final")]


def test_failure_stands_if_the_node_works_with_all_suspects_again():
    node = undone()
    node.install(systemd=(1, 2), tzdata=(1, 2))
    node.judge(SOUND)
    assert node.failures == [(BOTH, "final")]


@pytest.mark.parametrize(("repair", "second"), [({}, "doubt"), ({"systemd": (2, 1)}, "final")])
def test_suspect_that_breaks_the_node_again_is_not_cleared(repair, second):
    node = undone()
    node.install(systemd=(1, 2), tzdata=(1, 3))
    node.judge(NO_ROUTES)
    node.install(**repair)
    node.judge(SOUND)
    assert node.failures == [(BOTH, "final"), (("systemd@2",), second)]


def test_repair_outweighs_what_seemed_to_fit():
    node = upgraded()
    node.judge(NO_ROUTES)
    node.install(tzdata=(2, 1))
    node.judge(SOUND)
    assert node.failures == [(("tzdata@2",), "final")]


def test_downgrade_outweighs_an_upgrade_that_the_broken_node_got_meanwhile():
    node = upgraded()
    node.judge(NO_ROUTES)
    node.install(systemd=(2, 3))
    node.judge(NO_ROUTES)
    node.install(tzdata=(2, 1))
    node.judge(SOUND)
    assert node.failures == [(("tzdata@2",), "final")]
