"""Lets the first node with a new package version go alone and soak, and each node watch its pods.

The soak and the comparison of applications are those of a kernel. A node that has passed the soak
says so in its `ApplicationComparisonReport`.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import Board, PackageFinding
from trialboot.core.rollout.board_entries import (
    UPGRADE,
    ApplicationComparisonReport,
    PackagesFailed,
    Passed,
    Proven,
    Soaking,
    Stalled,
    Upgrading,
    list_reports,
)
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds, seconds_between
from trialboot.features.fleet.rules.application_comparison import (
    compare_with_nodes_without_update,
    is_loss_shared,
)
from trialboot.features.fleet.rules.board.evidence_on_update import DAY
from trialboot.features.fleet.rules.board.wait_reasons import BoardWaitReason
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.packages.package_reports import (
    MAX_DIGESTS,
    build_report_on_failure,
    collect_passed_digests,
    digest_failure,
    digest_version,
    is_suspect,
    list_soak_notes,
)
from trialboot.features.fleet.rules.soaks.failing_volumes import (
    find_node_whose_volumes_hold_drains,
    with_unmounted_applications,
)
from trialboot.features.fleet.rules.soaks.soak import SoakObservation, advance_soak
from trialboot.features.fleet.rules.trials.turn_decision import is_named_as_canary
from trialboot.package_rollout.failures.failure_states import (
    APPLICATIONS_FAIL,
)
from trialboot.package_rollout.failures.follow_polls import with_finding
from trialboot.package_rollout.failures.package_results import (
    ASKER_WAITS,
    UNKNOWN_VERSIONS,
    PackageFacts,
    UpgradeRequest,
)
from trialboot.package_rollout.turn.turn_states import (
    UPGRADED,
    TurnState,
)
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn, with_soak

HOUR: Final = 3600.0
LONGEST_SOAK: Final = 3 * HOUR
"""Seconds. With a longer soak, each night's new versions would keep all but one node waiting."""
CANARY_AWAITED: Final = 6 * HOUR
"""Seconds for which a node leaves a version to one that has not begun: half of a timer's wait."""
_FIRST_NODES: Final = 2
"""The nodes that reboot for a version. The second one's drain gives the first one new pods."""
_FAILING_AGENTS: Final = "agents"
"""Stands for a DaemonSet or an agent that does not work at the end of a soak."""


def list_new_versions(board: Board, plan: Iterable[str]) -> tuple[str, ...]:
    """Return the versions that have not passed since their last failure. One node is alone."""
    if board.nodes.count == 1:
        return ()
    soaks = _find_soaks(board, sorted(plan, key=digest_version)).items()
    return tuple(x for x, some in soaks if digest_version(x) not in collect_passed_digests(some))


def _find_soaks(
    board: Board, versions: Iterable[str]
) -> dict[str, list[ApplicationComparisonReport]]:
    """Return for each version the reports of the soaks that have ended after all its failures."""
    notes, found = list_soak_notes(board.reports), {}
    for version, failed in _name_failures(board, versions).items():
        digest = digest_version(version)
        found[version] = [x for x in notes if digest in x.proven and failed.issubset(x.after)]
    return found


def _name_failures(board: Board, versions: Iterable[str]) -> dict[str, set[str]]:
    """Return for each version the digests of the failures that nodes have reported."""
    failures = [each for each in board.reports if isinstance(each, PackagesFailed)]
    return {x: {digest_failure(e) for e in failures if is_suspect(x, e)} for x in versions}


def is_reboot_wanted_for_new_pods(board: Board, this: OwnNodeFacts, now: Timestamp) -> bool:
    """Return whether a node soaks a vital version as one of the first, and has not booted it.

    Pods from before the run say nothing about new ones, and a drain is what starts those.
    """
    soaks = _find_soaks(board, _list_unbooted_vital_versions(this) if board.rules.soak else ())
    is_first = any(len(some) < _FIRST_NODES for some in soaks.values())
    return is_first and not find_node_whose_volumes_hold_drains(board, now)


def _list_unbooted_vital_versions(this: OwnNodeFacts) -> set[str]:
    """Return the vital versions that a node soaks beside the pods that it had before them."""
    turn, results = this.packages.turn, this.packages.results
    if not (turn and results.watch) or this.packages.turn_state not in UPGRADED:
        return set()
    return {*results.watch.vital}.intersection(turn.new, results.unbooted)


def why_other_node_goes_first(
    board: Board, this: OwnNodeFacts, request: UpgradeRequest, new: Sequence[str], now: Timestamp
) -> str:
    """Return why a node must not be the first with new versions. No wait lasts more than a day."""
    others = [x for x in board.reports_by_others(this.node) if x.node not in board.nodes.gone]
    failed = {
        x.node
        for x in others
        if isinstance(x, PackagesFailed) and x.is_unhealthy and not x.is_in_service
    }
    for turn in others:
        if isinstance(turn, Upgrading) and turn.node not in failed:
            has_them = not turn.complete or _may_share(new, map(digest_version, turn.suspects))
            if has_them and abs(seconds_between(turn.at, now)) < DAY:
                return BoardWaitReason.TRYING.describe(turn.node)
    waited = request.measure_wait(new)
    if waited >= CANARY_AWAITED or is_named_as_canary(board.rules, this.node):
        return ""
    if board.rules.first:
        return BoardWaitReason.FIRST.describe(", ".join(board.rules.first))
    if not this.is_control_plane:
        return ""
    if worker := _find_waiting_worker(board, this.node, new):
        return BoardWaitReason.WORKER_FIRST.describe(worker)
    servers = board.nodes.servers
    has_workers = not isinstance(servers, Unknown) and (board.nodes.count or 0) > len(servers)
    is_early = has_workers and request.taker and waited < HOUR  # their timers fire within that
    return "the workers have an hour to go before the control plane" if is_early else ""


def _find_waiting_worker(board: Board, node: str, new: Sequence[str]) -> str:
    others = board.reports_by_others(node)
    notes = (x for x in others if isinstance(x, ApplicationComparisonReport) and x.wanted)
    return next((each.node for each in notes if _may_share(new, each.wanted)), "")


def _may_share(new: Sequence[str], digests: Iterable[str]) -> bool:
    """Return whether one of a node's new versions may be among another node's."""
    return UNKNOWN_VERSIONS in new or not {*digests}.isdisjoint(map(digest_version, new))


def must_read_pods_for_packages(board: Board, this: OwnNodeFacts, now: Timestamp) -> bool:
    """Return whether a poll needs this node's pods: a soak needs them, or an application fails."""
    results = this.packages.results
    if not (results.watch and this.trial.is_of_armed_host):
        return False
    has_failure = any(each.state in APPLICATIONS_FAIL for each in results.failures)
    does_any_fail = has_failure or this.work.has_failing_application
    had_turn = any(isinstance(each, Upgrading) for each in list_reports(this.last))
    return had_turn or does_any_fail or are_new_pods_awaited(board, this, now)


def are_new_pods_awaited(board: Board, this: OwnNodeFacts, now: Timestamp) -> bool:
    """Return whether a node has soaked a vital version without load, and a drain may bring some.

    It must report their failure before the soak of the drained node ends.
    """
    watch, own = this.packages.results.watch, board.reports_by(this.node)
    notes = (x for x in own if isinstance(x, ApplicationComparisonReport) and x.idle)
    recent = (x for x in notes if abs(seconds_between(x.since, now)) < CANARY_AWAITED)
    soaked = {digest for each in recent for digest in each.proven}
    vital = [x for x in (watch.vital if watch else ()) if digest_version(x) in soaked]
    return bool(list_new_versions(board, vital))


def follow_packages(
    board: Board, this: OwnNodeFacts, *, clock: Timestamp, now: Timestamp
) -> tuple[OwnNodeFacts, PackageFinding | None]:
    """Return a node's facts after one more poll, and what its daemon has to store."""
    facts, seen, watch = this.packages, this.upgraded, this.packages.results.watch
    reports = (build_report_on_failure(this.node, each) for each in facts.results.failures)
    shared = [each for each in reports if is_loss_shared(board, each)]
    found = PackageFinding(
        at=clock,
        boot=this.boot,
        uptime=this.uptime,
        excused=tuple(each.at for each in shared),
        shared=tuple(digest for each in shared for digest in each.failing),
    )
    turn = facts.turn and _advance_soak(board, this, facts.turn, now)
    is_watching = board.rules.soak and seen and not seen.out_of_service
    if seen and watch and is_watching:
        right_after = HOUR / 4 + (min(board.rules.soak, LONGEST_SOAK) if turn else 0)
        age = this.moment_at(clock).seconds_since(watch.began)
        # The API server dates when a pod was bound.
        is_late, since = age > right_after, add_seconds(now, -round(age))
        compared = compare_with_nodes_without_update(
            board, this, UPGRADE, seen, is_past_stale=is_late, installed_at=since
        )
        old = () if is_late else _list_failed_old_pods(compared, since)
        untested = (*old, *_list_failed_first_pods(compared, this, since))
        found = replace(found, run=watch.since, is_right_after=bool(old), untested=untested)
        seen, found = compared, _with_failing_work(found, this, turn, compared, seen.trouble)
    results = with_finding(facts.results, found)
    after = _end_soak(replace(facts, results=results, turn=turn), seen)
    has_news = results != facts.results
    return replace(this, upgraded=seen, packages=after), found if has_news else None


def _with_failing_work(
    found: PackageFinding,
    this: OwnNodeFacts,
    turn: UpgradeTurn | None,
    seen: SoakObservation,
    agent_trouble: str,
) -> PackageFinding:
    """Add the applications that fail. Agents count only if they still fail at a soak's end."""
    is_stalled = bool(turn and isinstance(turn.soak, Stalled) and agent_trouble)
    blamed_on_kernel = {*this.observed.blamed} if this.observed else set()
    failing = [one.digest for one in seen.failing]
    return replace(
        found,
        failing=(*failing, _FAILING_AGENTS) if agent_trouble else tuple(failing),
        holding=seen.holding or ((_FAILING_AGENTS,) if is_stalled else ()),
        why=seen.risk or agent_trouble,
        is_right_after=is_stalled or found.is_right_after,
        is_blamed=is_stalled or not blamed_on_kernel.issuperset(seen.blamed),
        is_first=bool(turn and turn.new),
    )


def _list_failed_old_pods(seen: SoakObservation, since: Timestamp) -> tuple[str, ...]:
    """Return the applications that hold a run, and whose pods worked here until that run."""
    holding = (one for one in seen.failing if one.digest in seen.holding)
    return tuple(x.digest for x in holding if x.worked_before and x.bound_at < since)


def _list_failed_first_pods(
    seen: SoakObservation, this: OwnNodeFacts, since: Timestamp
) -> tuple[str, ...]:
    """Return the applications that hold a run, and of which no pod has come since and worked.

    A node that has installed while it was drained has only such pods to show a fault. A missing
    image is no sign of one, and neither is a crash of a pod that otherwise works.
    """
    starts, last_run = dict(this.work.good_starts), this.packages.results.last_run
    return tuple(
        one.digest
        for one in seen.failing
        if one.digest in seen.holding and not (one.is_crash or one.has_other_cause)
        if one.bound_at >= since and starts.get(one.digest, NEVER) < last_run
    )


def _end_soak(facts: PackageFacts, seen: SoakObservation | None) -> PackageFacts:
    """End a soak that has passed or failed, and a turn that has only lasted for it."""
    if (turn := facts.turn) is None:
        return facts
    if facts.has_turn_failed:
        return replace(facts, turn=with_soak(turn, None))
    if isinstance(turn.soak, Proven):
        # That includes what apt has kept back, or each node would soak for it each night.
        did_all_fail = bool(seen and seen.do_all_fail)
        proven = tuple(version for version in turn.new if version != UNKNOWN_VERSIONS)
        facts = replace(facts, proven=proven, was_idle=turn.soak.idle, did_all_fail=did_all_fail)
        return replace(facts, turn=with_soak(turn, None))
    return facts


def _advance_soak(
    board: Board, this: OwnNodeFacts, turn: UpgradeTurn, now: Timestamp
) -> UpgradeTurn | None:
    """Return a turn after one more poll. A node that stays cordoned leaves the soak to another."""
    results, soak = this.packages.results, min(board.rules.soak, LONGEST_SOAK)
    if not turn.new or this.packages.turn_state not in UPGRADED:
        return turn
    seen, may_reboot = this.upgraded, bool(_list_unbooted_vital_versions(this))
    if seen and may_reboot and seen.loaded_since < results.last_run:
        seen = replace(seen, missing_work="no application has started since the upgrade")
    begun = Soaking(node=this.node, at=now, update=UPGRADE)
    report = turn.soak if isinstance(turn.soak, Passed) else begun
    has_passed = this.packages.turn_state is TurnState.SOAKING
    rules = replace(board.rules, soak=soak)
    after = advance_soak(report, this.trial, seen, rules, now, has_passed=has_passed)
    if isinstance(after, Proven) and not has_passed:
        after = report
    # It begins when the reboot is allowed. Whether one is due shows once the versions are known.
    is_installing = results.awaits_first_verdict and not {*turn.new} <= {*results.recent}
    has_begun = has_passed or report.boot
    if (may_reboot or is_installing) and not has_begun:
        after = replace(after, boot="")
    is_overdue = isinstance(after, Soaking) and abs(seconds_between(after.at, now)) >= soak + HOUR
    return with_soak(turn, None if is_overdue else after)


def with_notes_on_packages(
    report: ApplicationComparisonReport, board: Board, this: OwnNodeFacts, now: Timestamp
) -> ApplicationComparisonReport:
    """Add the versions that this node has soaked or waits for, and the applications that fail."""
    facts, request = this.packages, this.packages.request
    if facts.proven:
        # The vital ones first, so that the nodes which soak the rest of a large run do not reboot.
        vital = facts.results.watch.vital if facts.results.watch else ()
        proven = _digest_versions(sorted(facts.proven, key=lambda version: version not in vital))
        failures = set().union(*_name_failures(board, facts.proven).values())
        report = replace(
            report,
            proven=proven,
            since=now,
            after=tuple(sorted(failures)[:MAX_DIGESTS]),
            idle=facts.was_idle,
            all_fail=facts.did_all_fail,
        )
    wanted: tuple[str, ...] = ()
    is_waiting = request and this.moment_at(now).seconds_since(request.asked) < 5 * ASKER_WAITS
    is_worker_without_turn = not (facts.turn or this.is_control_plane)
    if request and is_waiting and is_worker_without_turn:
        new = list_new_versions(board, request.versions)
        wanted = () if _find_waiting_worker(board, this.node, new) else new
    failing = this.upgraded.questions if this.upgraded else ()
    unmounted = (one for seen in (this.observed, this.upgraded) if seen for one in seen.unmounted)
    return replace(
        with_unmounted_applications(report, board, unmounted, this.trial.forgiven_at),
        wanted=_digest_versions(wanted),
        failing=tuple(sorted({*failing}.difference(this.work.worked))),
    )


def _digest_versions(versions: Sequence[str]) -> tuple[str, ...]:
    """Return the digests of the first versions. The others stay new, and the next node soaks."""
    return tuple(sorted({*map(digest_version, versions[:MAX_DIGESTS])}))
