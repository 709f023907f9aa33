"""A node whose package runs, verdicts and polls pass through the daemon's rules."""

from dataclasses import replace

from tests.unit.core.trial.samples import HERE, STEADY, WORSE
from trialboot.core.moment import Moment
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import Transaction
from trialboot.core.rollout.board import PackageFinding
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.events import Judgement
from trialboot.core.verdict import Check, CheckAnswer
from trialboot.package_rollout.failures.follow_polls import with_finding
from trialboot.package_rollout.failures.follow_runs import with_package_runs
from trialboot.package_rollout.failures.follow_verdicts import with_package_verdict
from trialboot.package_rollout.failures.package_results import (
    PackageFacts,
    PackageResults,
    end_turn_if_retried,
    with_retry,
)
from trialboot.package_rollout.turn.upgrade_turn import (
    UpgradeTurn,
    end_if_unused,
    with_last_run,
)

START = "2026-01-01T06:00:00Z"


def lost(*names, **more):
    checks = tuple(Check(name=name, answer=CheckAnswer.FAIL) for name in names)
    return replace(WORSE, checks=checks, **more)


NO_ROUTES, NO_RAID = lost("routes"), lost("raids", is_bearable=True)
ONE_ROUTE = lost("routes", is_bearable=True)
NO_GPU = lost("resources", elsewhere=True)
NO_DAEMONSET, CUT_OFF = lost("workloads", elsewhere=True), lost("cluster", elsewhere=True)


class Node:
    """Passes runs and verdicts to the rules, a minute apart, as the daemon does."""

    def __init__(self, trial=STEADY):
        self.trial, self.now, self.boot, self.work = trial, START, HERE, None
        self.results, self.journal, self.turn = PackageResults(last_retry=""), (), None

        self.uptime = 0.0

    @property
    def moment(self):
        return Moment(at=self.now, boot=self.boot, uptime=self.uptime)

    def wait(self, seconds=60):
        self.now, self.uptime = add_seconds(self.now, seconds), self.uptime + seconds

    def step_clock(self, seconds):
        self.now = add_seconds(self.now, seconds)

    def take_turn(self, *losses):
        self.turn = UpgradeTurn(
            at=self.now,
            boot=self.boot,
            uptime=self.uptime,
            plan=(),
            losses=losses,
            last_run=self.results.last_run,
        )

    def open_turn(self, done_at=""):
        return self.turn and end_if_unused(self.turn, done_at, self.moment)

    def install(self, *, settled=True, **versions):
        self.wait()
        changes = tuple(
            PackageChange(name=name, architecture="amd64", before=str(old), after=str(new))
            for name, (old, new) in versions.items()
        )
        run = Transaction(
            key=self.now, manager="apt", boot=self.boot, opened_at=self.uptime, time=self.now
        )
        self.journal += (replace(run, changes=changes, settled=settled),)
        self._follow_journal()

    def _follow_journal(self):
        self.results = with_package_runs(
            self.results, self.journal, work=self.work, now=self.moment
        )
        self.turn = self.turn and with_last_run(self.turn, self.results.last_run)

    def reboot(self):
        self.wait(3600)
        self.boot, self.uptime = f"{self.boot}+", 0.0
        self._follow_journal()

    def sees(self, *failing, is_blamed=False, is_right_after=True):
        """Take what a poll has seen of the applications."""
        self.wait()
        found = PackageFinding(
            at=self.now,
            boot=self.boot,
            uptime=self.uptime,
            run=self.results.watch.since,
            failing=failing,
            holding=failing,
            is_right_after=is_right_after,
            is_blamed=is_blamed,
        )
        self.results = with_finding(self.results, found)

    def judge(self, verdict, **more):
        self.wait()
        event = Judgement(boot=self.boot, at=self.now, verdict=verdict)
        self.results, self.turn = with_package_verdict(
            self.results,
            self.open_turn(),
            self.trial,
            event,
            self.journal,
            uptime=self.uptime,
            **more,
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


def retry(node):
    node.trial = replace(STEADY, forgiven_at=node.now)
    node.turn = end_turn_if_retried(PackageFacts(results=node.results, turn=node.turn), node.trial)
    node.results = with_retry(node.results, node.trial)
