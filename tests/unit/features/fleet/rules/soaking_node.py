"""A node that has just got new packages, and polls a board."""

from dataclasses import replace

from tests.unit.core.checks.cluster_views import view
from tests.unit.features.fleet.rules.applications import apps, broken
from tests.unit.features.fleet.rules.package_polls import (
    HEALTHY,
    PLAN,
    TWO,
    fleet,
    poll,
    this,
)
from tests.unit.features.fleet.rules.samples import at
from trialboot.core.checks.application_health import learn_usual_application_health
from trialboot.core.rollout.board_entries import PackagesFailed
from trialboot.features.fleet.rules.application_comparison import build_comparison_report
from trialboot.features.fleet.rules.packages.package_soak import (
    list_new_versions,
)
from trialboot.features.fleet.rules.soaks.soak_checks import (
    SoakBaseline,
    check_workloads_during_soak,
)
from trialboot.package_rollout.failures.follow_polls import with_finding
from trialboot.package_rollout.failures.package_results import (
    PackageFacts,
    PackageResults,
    PackageWatch,
)
from trialboot.package_rollout.turn.turn_states import TurnState
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn, with_orders

WORKED, FAILING = (
    learn_usual_application_health(view(*x), at(50)) for x in (apps("d"), broken("d"))
)
DB = WORKED.applications[0].digest
TURN = UpgradeTurn(
    at=at(50), plan=PLAN, takers=("",), new=PLAN, state=TurnState.SOAKING, last_run=at(51)
)
VERIFYING = replace(TURN, state=TurnState.VERIFYING)
UNUSED = replace(TURN, state=TurnState.GRANTED)
WATCH = PackageWatch(since=at(51), versions=PLAN, newest=PLAN, before=WORKED)
VITAL = replace(WATCH, vital=("systemd@2",))
RESULTS = PackageResults(last_run=at(51), unbooted=PLAN, recent=PLAN, watch=WATCH)


class Node:
    """Polls a board, and stores what the poll and its daemon would."""

    def __init__(self, turn=TURN, trial=HEALTHY, rules=TWO, **results):
        self.facts = PackageFacts(results=replace(RESULTS, **results), turn=turn)
        self.trial, self.board = trial, fresh(rules=rules)

    def poll(self, minute, pods=None, seen=None, **more):
        seen = seen or check_workloads_during_soak(
            view(*(apps("d") if pods is None else pods)),
            SoakBaseline(),
            usual=self.facts.results.watch.before,
            ignored=(),
            soak=1800,
            now=at(minute),
        )
        found = poll(
            self.board, self.facts, self.trial, now=at(minute), renews=False, upgraded=seen, **more
        )
        results, finding = self.facts.results, found.orders.finding
        results = with_finding(results, finding) if finding else results
        turn = with_orders(self.facts.turn, found.orders.soak, found.orders.grant)
        self.facts = PackageFacts(results=results, turn=turn)
        self.board, self.asked = self.board.with_entry("x", found.entry), found.asked
        return [type(each) for each in self.board.reports_by("x")]

    def passes_verdicts(self):
        self.facts = replace(self.facts, turn=replace(self.facts.turn, state=TurnState.SOAKING))

    @property
    def failure(self):
        return next(x for x in self.board.reports_by("x") if isinstance(x, PackagesFailed))

    @property
    def has_proof(self):
        return not list_new_versions(self.board, PLAN)


def fresh(*entries, **more):
    return fleet(*entries, proof=(), **more)


def answer(node, results, work):
    other = replace(this(PackageFacts(results=results)), node="b", work=work)
    node.board = node.board.with_entry("b", build_comparison_report(node.board, other, at(53)))
