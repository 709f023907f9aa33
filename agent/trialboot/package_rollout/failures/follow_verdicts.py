"""Follows the verdicts: what counts against a package run, and what frees its versions again.

A failure begins with a new loss after a run or at its first boot, and outlasts the repair.
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from trialboot.core.kubernetes.remembered_pods import digest_text
from trialboot.core.moment import Moment
from trialboot.core.packages.run_order import was_cut_short
from trialboot.core.packages.transaction import Journal
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import Trial, is_network_drill_active, summarize_verdict_reasons
from trialboot.core.verdict import (
    Verdict,
    does_work_fail,
    has_own_loss,
    is_verdict_without_api_server,
    names_of_broken_items,
)
from trialboot.package_rollout.failures.failure_changes import (
    add_failure,
    end_failure,
    with_onsets,
)
from trialboot.package_rollout.failures.failure_states import (
    BLAMING,
    NODE_FAILS,
    FailureEvent,
    FailureState,
)
from trialboot.package_rollout.failures.follow_runs import (
    find_last_booted_run,
    list_versions_of_runs,
)
from trialboot.package_rollout.failures.migrations import (
    with_losses_of_older_verdict,
    with_losses_that_older_release_missed,
)
from trialboot.package_rollout.failures.package_results import (
    PackageFailure,
    PackageResults,
    find_place_of_failure,
    get_source,
    list_versions,
)
from trialboot.package_rollout.failures.suspect_runs import (
    NO_VERDICT,
    is_more_than_difference,
    select_suspect_runs,
)
from trialboot.package_rollout.suspect_packages import list_changed_packages
from trialboot.package_rollout.turn.turn_states import UNJUDGED, UPGRADED
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn, with_verdict


def list_losses(verdict: Verdict | None) -> set[str]:
    """Return the subjects that a verdict has found broken."""
    if verdict is None or verdict.outcome is Outcome.SOUND:
        return set()
    is_worse = verdict.outcome is Outcome.WORSE
    return names_of_broken_items(verdict.checks) if is_worse else {NO_VERDICT}


def has_turn_brought_loss(turn: UpgradeTurn | None, verdict: Verdict) -> bool:
    """Return whether a package run has used a turn, and the node has a new loss since."""
    if turn is None or turn.state not in UPGRADED:
        return False
    return not list_losses(verdict).issubset(turn.losses)


def weaken_if_packages_explain(results: PackageResults, verdict: Verdict) -> Verdict:
    """Return a verdict as inconclusive for a trial or soak, if its losses came with packages."""
    explained = {loss for each in results.failures for loss in each.losses} - {NO_VERDICT}
    new = list_losses(verdict).difference(results.old_losses)
    return replace(verdict, in_doubt=True) if new and new <= explained else verdict


def with_package_verdict(
    results: PackageResults,
    turn: UpgradeTurn | None,
    trial: Trial,
    event: Judgement,
    journal: Journal,
    *,
    uptime: float,
    is_half_installed: bool = False,
    last_start: Timestamp = NEVER,
) -> tuple[PackageResults, UpgradeTurn | None]:
    """Return the results and the turn after a verdict. In a trial only the known-good's counts.

    `last_start` is when a container has last started on the node.
    """
    now = Moment(at=event.at, boot=event.boot, uptime=uptime)
    results = with_losses_of_older_verdict(results, list_losses(trial.judged))
    if trial.phase is Phase.TRIAL or is_network_drill_active(trial):
        return results, turn
    # What a run has changed is known only after its end, which another verdict follows.
    if not all(run.settled for run in journal[-1:]):
        return results, turn and with_verdict(turn, now, is_sound=False)
    verdict, losses = event.verdict, list_losses(event.verdict)
    may_miss_losses = NO_VERDICT in losses or is_verdict_without_api_server(verdict)
    results = with_losses_that_older_release_missed(
        results, losses, may_miss_losses=may_miss_losses
    )
    new = _find_new_losses(results, turn, verdict)
    runs = select_suspect_runs(
        results, verdict, journal, new, last_start, now=now, has_turn=bool(turn)
    )
    results = _with_new_losses(results, verdict, runs if trial.is_of_armed_host else (), new, now)
    if not results.first_verdict:
        after = sum(now.seconds_since(run.began) for run in journal[-1:])
        results = replace(results, first_verdict=now.at, judged_after=float(after))
    results = replace(
        results,
        are_new_pods_untested=bool(results.unbooted) and NEVER < last_start < results.last_run,
    )
    if not may_miss_losses:
        recovered = (_recover_by_verdict(each, verdict, now) for each in results.failures)
        failures = tuple(filter(None, recovered))
        results = replace(
            results,
            failures=failures,
            old_losses=tuple(sorted(losses.difference(*(each.losses for each in failures)))),
            booted_run=find_last_booted_run(journal, event.boot),
        )
    # A run that has only failed may fail each night, so it must not keep its turn for good.
    is_unfinished = is_half_installed and any(map(was_cut_short, journal[-1:]))
    has_failed = any(each.state in NODE_FAILS for each in results.failures)
    is_sound = not (may_miss_losses or has_failed or is_unfinished)
    turn = turn and with_verdict(turn, now, is_sound=is_sound)
    if is_sound and not (turn and turn.state in UNJUDGED):
        failures = tuple(_clear_suspects(results.failures, journal, event.boot))
        results = replace(results, failures=failures)
    return results, turn


def _find_new_losses(
    results: PackageResults, turn: UpgradeTurn | None, verdict: Verdict
) -> set[str]:
    """Return the losses that are not known yet. An older one makes an unsure verdict worse."""
    losses, old = list_losses(verdict), {*results.old_losses, *(turn.losses if turn else ())}
    if losses <= old and is_verdict_without_api_server(verdict):
        losses = set() if results.are_old_losses_unknown else {NO_VERDICT}
    return losses.difference(old, *(each.losses for each in results.failures))


def _with_new_losses(
    results: PackageResults, verdict: Verdict, runs: Journal, new: Collection[str], now: Moment
) -> PackageResults:
    """Count new losses against these runs; without any, remember them for other nodes."""
    if not new:
        return results
    losses, changed = tuple(sorted(new)), list_changed_packages(runs, verdict)
    if not changed.rows:
        old = (*results.old_losses, *losses)
        return with_onsets(replace(results, old_losses=old), map(digest_text, losses), now.at)
    # Which symptoms a node has, such as the DNS beside a lost network, depends on its place.
    symptoms = {x for each in verdict.checks if each.stops_work for x in each.broken}
    symptoms -= {x for each in verdict.checks for x in each.stops_work}
    has_lost_api_server = NO_VERDICT in new and verdict.outcome is Outcome.WORSE
    failure = PackageFailure(
        at=now.at,
        boot=now.boot,
        uptime=now.uptime,
        run=results.last_run,
        why="it does not reach the API server"
        if has_lost_api_server
        else summarize_verdict_reasons(verdict),
        suspects=list_versions(changed.rows),
        is_complete=not changed.why_incomplete,
        losses=losses,
        digests=tuple(digest_text(x) for x in losses if x not in symptoms),
        stops_work=does_work_fail(verdict) or NO_VERDICT in new,
        followed_boot=any(run.boot != now.boot for run in runs),
    )
    is_clear = does_work_fail(verdict) or (has_own_loss(verdict) and not results.old_losses)
    kind = FailureEvent.CLEAR_LOSS if is_clear else FailureEvent.UNCLEAR_LOSS
    return add_failure(results, failure, kind)


def _recover_by_verdict(
    failure: PackageFailure, verdict: Verdict, now: Moment
) -> PackageFailure | None:
    if failure.state not in NODE_FAILS:
        return failure
    # What is left may lie outside the node, so it no longer blames the packages.
    is_only_elsewhere = failure.state in BLAMING and not has_own_loss(verdict)
    left = list_losses(verdict).intersection(failure.losses)
    # A node without its uplink has lost each route, also one that somebody removes meanwhile.
    works_again = failure.stops_work and not is_more_than_difference(verdict, left)
    is_back = is_only_elsewhere or works_again or not left
    return end_failure(failure, now) if is_back else failure


def _clear_suspects(
    failures: Collection[PackageFailure], journal: Journal, boot: str
) -> Iterator[PackageFailure]:
    """Yield the failures of a sound node without the suspects that it has installed again.

    If it has all of them again, somebody has made them harmless here, but perhaps nowhere else.
    """
    unrepaired = (each for each in failures if each.state is not FailureState.REPAIRED)
    failing = {version for each in unrepaired for version in each.suspects}
    for failure in failures:
        latest = {
            get_source(version): "" if failure.followed_boot and run.boot == boot else version
            for run in journal[find_place_of_failure(journal, failure) :]
            for version in list_versions_of_runs((run,))
        }
        cleared = set(latest.values()) - failing
        left = tuple(each for each in failure.suspects if each not in cleared)
        yield replace(failure, suspects=left or failure.suspects)
