"""Decides whether a node may install package versions, or boot with them for the first time.

Either may break the node, so both get the same answer: no version that has failed, and otherwise
as many nodes as the budget has room for. A node on which a version has failed keeps its place in
the budget for that version, so it is also the one that tries a possible fix.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.armed_update import candidate_if_armed
from trialboot.core.rollout.board import Board, Gate, PackageWait
from trialboot.core.rollout.board_entries import ANY, PackagesFailed, Rebooting, Trying, Upgrading
from trialboot.core.rollout.package_results import (
    ASKER_WAITS,
    SOUND_FOR,
    PackageFacts,
    UpgradeTurn,
    get_source,
    list_losses,
    may_try_again,
    replaces_suspect,
)
from trialboot.core.rollout.upgrade_stops import UpgradeStops
from trialboot.core.status_enums import BoardAnswer, Outcome, Phase
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.features.fleet.rules.board_entry import OwnNodeFacts
from trialboot.features.fleet.rules.budget import (
    OUT_OF_ORDER,
    AtRiskReason,
    budget_size,
    describe_nodes_at_risk,
    find_nodes_at_risk,
)
from trialboot.features.fleet.rules.etcd_quorum import why_control_plane_node_must_wait
from trialboot.features.fleet.rules.evidence_on_update import DAY, count_distinct_nodes
from trialboot.features.fleet.rules.package_reports import (
    find_failures_by_version,
    is_version_stopped,
    list_package_failures,
)
from trialboot.features.fleet.rules.storage import is_reboot_a_repair, why_storage_holds_upgrade
from trialboot.features.fleet.rules.turn_decision import decide_permission
from trialboot.features.fleet.rules.wait_reasons import BoardWaitReason

REQUEST_LASTS: Final = 3 * DAY
"""Seconds after which a node that has not asked again no longer counts as waiting."""


def find_wait_of_reboot(board: Board, this: OwnNodeFacts, now: Timestamp) -> PackageWait | None:
    """Return why a node must not boot with its new packages yet; None if it may."""
    versions = _list_versions_at_stake(board, this)
    if wait := _find_wait_for_suspects(board, this, versions, now):
        return wait
    if versions and this.packages.turn and not this.packages.results.sound_since:
        # The reboot might cure a fault before anybody has seen it.
        return PackageWait("its upgrade has no verdict yet", get_source(versions[0]))
    # The turn for a trial has its own place in the budget.
    needs_room = versions and board.rules.budget and not _awaits_trial(board, this, now)
    why = _why_budget_is_full(board, this.node, now) if needs_room else ""
    return PackageWait(why, get_source(versions[0])) if why else None


def must_reserve_for_packages(board: Board, this: OwnNodeFacts, now: Timestamp) -> bool:
    """Return whether other nodes must see a reboot coming, because it boots new packages."""
    versions = _list_versions_at_stake(board, this)
    is_plain = bool(versions and board.rules.budget) and not _awaits_trial(board, this, now)
    return is_plain or bool(find_failures_by_version(board, versions))


def _awaits_trial(board: Board, this: OwnNodeFacts, now: Timestamp) -> bool:
    """Return whether a node's next reboot needs a turn for a trial. A failed update gets none."""
    if not candidate_if_armed(this.trial) or isinstance(this.wanted, Unknown):
        return False
    return (
        decide_permission(board, this.node, this.wanted, now=now).answer is not BoardAnswer.FAILED
    )


def _list_versions_at_stake(board: Board, this: OwnNodeFacts) -> tuple[str, ...]:
    """Return what a reboot would try; nothing if the node needs that reboot, or asks nobody."""
    results = this.packages.results
    is_repair = is_reboot_a_repair(this.trial) or any(each.losses for each in results.failures)
    is_free = is_repair or not this.trial.pinned or board.rules.gate is Gate.OPEN
    return () if is_free else results.unbooted


def decide_upgrade(
    board: Board, this: OwnNodeFacts, *, clock: Timestamp, now: Timestamp
) -> tuple[PackageFacts, PackageWait | None]:
    """Answer `may-upgrade`: return the facts with any new turn, and why the node waits."""
    facts, request = this.packages, this.packages.request
    age = abs(seconds_between(request.at, clock)) if request else REQUEST_LASTS
    if request is None or age >= REQUEST_LASTS or board.rules.gate is Gate.OPEN:
        return facts, None
    plan = () if isinstance(request.plan, Unknown) else request.plan
    wait = _find_wait_for_suspects(board, this, plan or _list_suspects(board), now)
    if wait and isinstance(request.plan, Unknown):
        blind = f"what the upgrade would install is not known: {request.plan.why}"
        wait = replace(wait, why=f"{wait.why}; {blind}")
    why = _why_paused(board) or ("" if facts.turn else _why_upgrade_has_no_turn(board, this, now))
    why = why or why_storage_holds_upgrade(board, this, plan, now, is_awaited=age < ASKER_WAITS)
    if why and not wait:
        wait = PackageWait(why, get_source(plan[0]) if plan else "unknown")
    if wait or age >= ASKER_WAITS:
        return facts, wait
    turn = facts.turn or UpgradeTurn(
        at=request.at,
        plan=(),
        losses=tuple(sorted(list_losses(this.trial.judged))),
        sound_for=min(SOUND_FOR, board.rules.soak),
    )
    turn = replace(
        turn,
        plan=tuple(dict.fromkeys((*plan, *turn.plan))),
        takers=tuple(sorted({*turn.takers, request.taker})),
    )
    return replace(facts, turn=turn), None


def find_upgrade_stops(board: Board) -> UpgradeStops | None:
    """Return the pause and the stopped versions of a board; None if it has neither."""
    found = find_failures_by_version(board, _list_suspects(board))
    stopped = tuple(version for version, failures in found.items() if is_version_stopped(failures))
    incomplete = tuple(x for x in stopped if not all(each.complete for each in found[x]))
    stops = UpgradeStops(pause=_why_paused(board), versions=stopped, incomplete=incomplete)
    return None if stops == UpgradeStops() or board.rules.gate is Gate.OPEN else stops


def _list_suspects(board: Board) -> list[str]:
    return sorted({version for each in list_package_failures(board) for version in each.suspects})


def _why_paused(board: Board) -> str:
    gate = board.rules.gate
    if isinstance(gate, Unknown):
        return BoardWaitReason.GATE_UNKNOWN.describe(why=gate.why)
    if gate is Gate.CLOSED:
        return BoardWaitReason.GATE_CLOSED.describe()
    return "" if budget_size(board) else BoardWaitReason.ZERO_BUDGET.describe()


def _why_upgrade_has_no_turn(board: Board, this: OwnNodeFacts, now: Timestamp) -> str:
    verdict = this.trial.judged
    is_busy = this.trial.phase in {Phase.TRIAL, Phase.CONDEMNED} or this.trial.report_only
    if is_busy or verdict is None or verdict.outcome is Outcome.UNSURE:
        return "an upgrade could not be judged now: «trialboot status» says why"
    # A broken server has nothing to lose, and another may be broken until it has the fix too.
    is_server = this.is_control_plane and not this.trial.broken
    why = why_control_plane_node_must_wait(board, this.node) if is_server else ""
    return why or _why_budget_is_full(board, this.node, now)


def _find_wait_for_suspects(
    board: Board, this: OwnNodeFacts, versions: Sequence[str], now: Timestamp
) -> PackageWait | None:
    found = find_failures_by_version(board, versions)
    for version, failures in found.items():
        own = [each for each in this.packages.results.failures if version in each.suspects]
        tries_again = may_try_again(own, versions)
        standing = [
            x for x in failures if _does_apply(board, x, versions, tries_again=tries_again)
        ]
        if is_version_stopped(standing):
            first = min(standing, key=lambda each: each.doubts)
            why = f"{version} has failed on {first.node}: {first.why}"
            return PackageWait(why, get_source(version), is_stopped=True)
    for version, failures in found.items():
        if why := _why_other_node_tries_first(board, this, failures, now):
            why = f"{version} may have failed on {failures[0].node}, so {why}"
            return PackageWait(why, get_source(version))
    return None


def _does_apply(
    board: Board, failure: PackagesFailed, versions: Sequence[str], *, tries_again: bool
) -> bool:
    """Return whether a failure counts against versions among which is one of its suspects."""
    if failure.doubts or failure.node in board.nodes.gone:  # its own node cannot test a fix
        return not replaces_suspect(versions, failure.suspects)
    return failure.unwell or not tries_again or set(failure.suspects).issubset(versions)


def _why_other_node_tries_first(
    board: Board, this: OwnNodeFacts, failures: Sequence[PackagesFailed], now: Timestamp
) -> str:
    """Return why a node must not be the next one after failures that do not stop a version."""
    others = board.reports_by_others(this.node)
    busy = {x.node for x in others if isinstance(x, Upgrading | Rebooting | Trying)}
    busy -= board.nodes.gone
    room = max(1, budget_size(board) - count_distinct_nodes(failures))
    if len(busy) >= room:
        return f"nodes go {room if room > 1 else 'one'} at a time, and {min(busy)} is not done"
    servers = board.nodes.servers
    recent = (each.node for each in failures if seconds_between(each.at, now) < DAY)
    if this.is_control_plane and any(isinstance(servers, Unknown) or x in servers for x in recent):
        return "the control plane leaves it to the workers for a day"
    return ""


def _why_budget_is_full(board: Board, node: str, now: Timestamp) -> str:
    """Return who uses up the budget. A node that only waits for load does not delay a fix."""
    users = find_nodes_at_risk(board, ANY, now, with_reboots=True)
    users = {name: why for name, why in users.items() if why is not AtRiskReason.IDLE}
    size = budget_size(board)
    if users.pop(node, None) in OUT_OF_ORDER or len(users) < max(1, size):
        return ""
    return BoardWaitReason.BUDGET.describe(
        describe_nodes_at_risk(users), f"{len(users)} of {size}"
    )
