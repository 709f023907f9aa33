"""Boards with reports on packages, and the poll of a node that wants or has new ones."""

from dataclasses import replace

from tests.unit.core.trial.samples import HERE, SOUND, STEADY
from tests.unit.features.fleet.rules.samples import NEW, at, board
from trialboot.core.rollout.board import (
    BoardSettings,
    Budget,
    NodeObjectFacts,
)
from trialboot.core.rollout.board_entries import (
    COMPARISON,
    PACKAGES_FAILED,
    UPGRADE,
    ApplicationComparisonReport,
    PackagesFailed,
    Upgrading,
)
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.packages.package_reports import digest_failure, digest_version
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import (
    decide_poll,
)
from trialboot.package_rollout.failures.package_results import (
    PackageFacts,
    PackageFailure,
    PackageResults,
    UpgradeRequest,
)
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn, with_orders

NOW, TWO = at(20), BoardSettings(budget=Budget(2))
HEALTHY = replace(STEADY, judged=SOUND)
PLAN = ("tzdata@2", "systemd@2")
ASKS = PackageFacts(request=UpgradeRequest(at=NOW, plan=PLAN))
HAS = PackageFacts(results=PackageResults(unbooted=PLAN))
TURN = UpgradeTurn(at=at(10), plan=PLAN, takers=("",))
FAILURE = PackageFailure(at=at(5), why="no routes", suspects=("systemd@2",), is_complete=True)


def with_failures(facts, *failures):
    return replace(facts, results=replace(facts.results, failures=failures))


def upgrading(node, minute=19):
    versions = tuple(sorted(PLAN))
    return Upgrading(node=node, at=at(minute), update=UPGRADE, suspects=versions, complete=True)


def failed(node, inconclusive_count=0, version="systemd@2"):
    return PackagesFailed(
        node=node,
        at=at(5),
        update=PACKAGES_FAILED,
        why="no routes",
        suspects=(version,),
        complete=True,
        inconclusive_count=inconclusive_count,
    )


PROOF = ApplicationComparisonReport(
    node="p",
    at=at(6),
    update=COMPARISON,
    proven=tuple(map(digest_version, (*PLAN, "curl@2"))),
    since=at(6),
    after=(digest_failure(failed("a")),),
)


def fleet(*entries, rules=TWO, proof=(PROOF,), **nodes):
    """Return a board on which the versions of these tests have passed their soak."""
    return replace(board(*entries, *proof, rules=rules), nodes=NodeObjectFacts(**nodes))


def this(facts, trial=HEALTHY, **more):
    return OwnNodeFacts(node="x", trial=trial, last_turn=None, wanted=NEW, packages=facts, **more)


def poll(on, facts, trial=HEALTHY, *, now=NOW, clock=None, renews=True, **more):
    node = this(facts, trial, **more)
    return decide_poll(on, node, None, renews=renews, boot=HERE, clock=clock or now, now=now)


def turn_after(on, facts, trial=HEALTHY, **more):
    """Return the turn that the daemon stores after a poll."""
    orders = poll(on, facts, trial, **more).orders
    return with_orders(facts.turn, orders.soak, orders.grant)


def wait(on, facts, trial=HEALTHY, **more):
    asked = poll(on, facts, trial, **more).asked
    return asked.upgrade_wait or asked.package_wait
