"""Decides what counts against a package run, and what frees its versions again.

A failure begins with a new loss after a run or at its first boot, and outlasts the repair. This
module finds the events of a failure. What each of them does to it stands in `failure_states.py`.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.remembered_pods import UsualApplicationHealth, digest_text
from trialboot.core.moment import Moment
from trialboot.core.packages.node_versions import is_node_suspect
from trialboot.core.packages.run_order import was_cut_short
from trialboot.core.packages.suspect_packages import list_changed_packages
from trialboot.core.packages.transaction import Journal
from trialboot.core.packages.version_order import is_older_version
from trialboot.core.rollout.board import PackageFinding
from trialboot.core.rollout.packages.failure_states import (
    APPLICATIONS_FAIL,
    BLAMING,
    FAILURE_MOVES,
    LASTING,
    NODE_FAILS,
    FailureEvent,
    FailureState,
    find_next_failure_state,
)
from trialboot.core.rollout.packages.older_package_results import (
    with_losses_of_older_verdict,
    with_losses_that_older_release_missed,
)
from trialboot.core.rollout.packages.package_results import (
    MAX_FAILING,
    PackageFailure,
    PackageResults,
    PackageWatch,
    find_place_of_failure,
    get_source,
    list_versions,
    name_version,
    withdraw_failures,
)
from trialboot.core.rollout.packages.package_watch import update_watch
from trialboot.core.rollout.packages.suspect_runs import (
    NO_VERDICT,
    is_more_than_difference,
    select_suspect_runs,
)
from trialboot.core.rollout.packages.turn_states import UNJUDGED, UPGRADED
from trialboot.core.rollout.packages.upgrade_turn import UpgradeTurn, with_verdict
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

_BRIEF: Final = 900.0
"""Seconds within which an outage ends without a repair. Other nodes may not even notice it."""
_ANY_APPLICATION: Final = digest_text("any application")
"""The loss by which nodes compare an outage that has hit different applications on each."""
_RECENT_RUNS: Final = 32
_FIRST_EVENTS: Final = {state: event for event, state in FAILURE_MOVES[FailureState.NONE].items()}
"""The event with which a failure begins in each state."""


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


def with_package_runs(
    results: PackageResults,
    journal: Journal,
    *,
    work: UsualApplicationHealth | None,
    now: Moment,
) -> PackageResults:
    """Return the results with the journal's latest runs. `work` is what runs on the node now."""
    last = journal[-1].time if journal else NEVER
    own = tuple(run for run in journal if run.boot == now.boot)
    watch = update_watch(results, journal, work=work, now=now)
    if last != results.last_run:
        results = replace(results, last_run=last, first_verdict=NEVER)
    installed = list_versions(list_changed_packages(own).rows)
    return replace(
        results,
        failures=tuple(filter(None, (_with_put_back(x, journal) for x in results.failures))),
        unbooted=tuple(x for x in installed if not is_node_suspect(x)),  # those already run
        recent=tuple(sorted(set(_list_versions_of_runs(journal[-_RECENT_RUNS:])))),
        booted_run=_find_last_booted_run(journal, now.boot)
        if results.booted_run is None
        else results.booted_run,
        watch=watch,
    )


def _find_last_booted_run(journal: Journal, boot: str) -> Timestamp:
    return next((run.time for run in reversed(journal) if run.boot != boot), NEVER)


def _list_versions_of_runs(runs: Journal) -> Iterator[str]:
    for run in runs:
        yield from () if isinstance(run.changes, Unknown) else list_versions(run.changes)


def _with_put_back(failure: PackageFailure, journal: Journal) -> PackageFailure | None:
    """Return a failure with the suspects that later runs have replaced, or put back."""
    later = _list_versions_of_runs(journal[find_place_of_failure(journal, failure) :])
    now = {get_source(version): version for version in later}
    installed = {each: now.get(get_source(each), each) for each in failure.suspects}
    replaced = (x for x in failure.suspects if x in failure.replaced or _is_newer(installed[x], x))
    put_back = tuple(
        x for x in failure.suspects if x in failure.put_back or _is_put_back(x, installed[x])
    )
    failure = replace(failure, replaced=tuple(replaced))
    if failure.state in LASTING:
        return replace(failure, put_back=put_back)
    # A downgrade after the recovery still says what the operator blames. A removal may be routine.
    present = {source for source, x in now.items() if x != name_version(source, "")}
    downgraded = tuple(each for each in put_back if get_source(each) in present)
    if downgraded and failure.state is FailureState.INCONCLUSIVE:
        return replace(failure, put_back=downgraded).after(FailureEvent.PUT_BACK)
    return failure


def _is_put_back(suspect: str, now: str) -> bool:
    is_removal = name_version(get_source(suspect), "") in {suspect, now}
    is_older = is_older_version(now.partition("@")[2], suspect.partition("@")[2])
    return now != suspect and (is_removal or is_older)


def _is_newer(now: str, suspect: str) -> bool:
    return now != suspect and not _is_put_back(suspect, now)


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
    is_blind = NO_VERDICT in losses or is_verdict_without_api_server(verdict)
    results = with_losses_that_older_release_missed(results, losses, is_blind=is_blind)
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
    if not is_blind:
        recovered = (_recover_by_verdict(each, verdict, now) for each in results.failures)
        failures = tuple(filter(None, recovered))
        results = replace(
            results,
            failures=failures,
            old_losses=tuple(sorted(losses.difference(*(each.losses for each in failures)))),
            booted_run=_find_last_booted_run(journal, event.boot),
        )
    # A run that has only failed may fail each night, so it must not keep its turn for good.
    is_unfinished = is_half_installed and any(map(was_cut_short, journal[-1:]))
    has_failed = any(each.state in NODE_FAILS for each in results.failures)
    is_sound = not (is_blind or has_failed or is_unfinished)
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
        return _with_onsets(replace(results, old_losses=old), map(digest_text, losses), now.at)
    # Which symptoms a node has, such as the DNS beside a lost network, depends on its place.
    symptoms = {x for each in verdict.checks if each.stops_work for x in each.broken}
    symptoms -= {x for each in verdict.checks for x in each.stops_work}
    is_hidden = NO_VERDICT in new and verdict.outcome is Outcome.WORSE
    failure = PackageFailure(
        at=now.at,
        boot=now.boot,
        uptime=now.uptime,
        run=results.last_run,
        why="it does not reach the API server"
        if is_hidden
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
    return _add_failure(results, failure, kind)


def _with_onsets(results: PackageResults, digests: Iterable[str], at: Timestamp) -> PackageResults:
    onsets = (*results.onsets, *((digest, at) for digest in digests))
    return replace(results, onsets=onsets[-2 * MAX_FAILING :])


def _add_failure(
    results: PackageResults, found: PackageFailure, event: FailureEvent
) -> PackageResults:
    """Add a failure, or join it to one with the same suspects. None is ever dropped."""
    new, failures = found.with_state(find_next_failure_state(FailureState.NONE, event)), []
    for old in results.failures:
        is_same = {*old.suspects} == {*new.suspects}
        is_same = is_same and old.is_of_applications == new.is_of_applications
        if is_same and old.state is not FailureState.REPAIRED:
            new = _join_failures(old, new)
        else:
            failures.append(old)
    return replace(results, failures=(*failures, new))


def _join_failures(old: PackageFailure, new: PackageFailure) -> PackageFailure:
    """Return one failure with the losses of both. One that blames keeps its time and reason."""
    joined = replace(
        old if old.state in BLAMING else new,
        losses=tuple(sorted({*old.losses, *new.losses})),
        digests=tuple(sorted({*old.digests, *new.digests})),
        untested=tuple(sorted({*old.untested, *new.untested})),
        stops_work=old.stops_work or new.stops_work,
    )
    return joined.with_state(find_next_failure_state(old.state, _FIRST_EVENTS[new.state]))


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
    return _end_failure(failure, now) if is_back else failure


def _end_failure(failure: PackageFailure, now: Moment) -> PackageFailure | None:
    """Return a failure after the node's recovery; None if it is withdrawn."""
    event = _classify_recovery(failure, now)
    # The first node's failure stands, because it may be what has broken the others' applications.
    is_any_outage = failure.is_of_applications and not failure.was_first
    if is_any_outage and event is FailureEvent.LATE_RECOVERY:
        failure = replace(failure, digests=(_ANY_APPLICATION,))
    return failure.after(event)


def _classify_recovery(failure: PackageFailure, now: Moment) -> FailureEvent:
    if failure.put_back:
        return FailureEvent.RECOVERY_AFTER_PUT_BACK
    if failure.is_accepted and failure.state in NODE_FAILS:
        return FailureEvent.RECOVERY_AFTER_ACCEPT
    was_brief = now.seconds_since(failure.began) < _BRIEF
    return FailureEvent.EARLY_RECOVERY if was_brief else FailureEvent.LATE_RECOVERY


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
            for version in _list_versions_of_runs((run,))
        }
        cleared = set(latest.values()) - failing
        left = tuple(each for each in failure.suspects if each not in cleared)
        yield replace(failure, suspects=left or failure.suspects)


def with_finding(results: PackageResults, found: PackageFinding) -> PackageResults:
    """Return the results after a poll. It reports them at once, and the daemon stores them.

    A recovery counts only once the last run has its verdict. A downgrade can help within seconds,
    before the journal says what it has changed, and the failure would then seem to end by itself.
    """
    results = _without_shared_losses(results, found)
    watch = results.watch
    if watch is None or watch.since != found.run:
        return results
    if results.first_verdict != NEVER:
        failures = (_recover_by_finding(each, found) for each in results.failures)
        results = replace(results, failures=tuple(filter(None, failures)))
    new = _list_new_failing_applications(results, watch, found)
    if not new:
        return results
    if not found.is_blamed:
        results = _with_onsets(results, (_ANY_APPLICATION,), found.at)
    untested = tuple(digest for digest in new if digest in found.untested)
    suspects = watch.versions if found.is_right_after or untested else watch.vital
    if not suspects:
        return replace(results, watch=replace(watch, unexplained=(*watch.unexplained, *new)))
    failure = PackageFailure(
        at=found.at,
        boot=found.boot,
        uptime=found.uptime,
        why=found.why,
        suspects=suspects,
        is_complete=watch.is_complete,
        losses=new,
        digests=new,
        untested=untested,
        run=results.last_run,
        watch=watch.since,
        stops_work=False,
        followed_boot=bool(watch.booted),
        was_first=found.is_first,
    )
    if found.is_blamed:
        return _add_failure(results, failure, FailureEvent.APPLICATIONS_FAIL_CLEARLY)
    return _add_failure(results, failure, FailureEvent.APPLICATIONS_FAIL)


def _list_new_failing_applications(
    results: PackageResults, watch: PackageWatch, found: PackageFinding
) -> tuple[str, ...]:
    """Return what no failure covers. A hold can become a blame only right after its own run."""
    known = {*watch.released, *(() if found.is_right_after else watch.unexplained)}
    for each in results.failures:
        may_grow = found.is_blamed and each.state not in BLAMING and each.watch == watch.since
        known.update(() if may_grow else each.losses)
    return tuple(sorted({*found.holding} - known))


def _without_shared_losses(results: PackageResults, found: PackageFinding) -> PackageResults:
    """Withdraw the failures that other nodes have had too. A long one is asked about in parts."""
    for each in [one for one in results.failures if one.at in found.excused]:
        rest = tuple(digest for digest in each.digests if digest not in found.shared)
        if not rest:
            results = withdraw_failures(results, [each], FailureEvent.SHARED)
        else:
            failures = (replace(x, digests=rest) if x is each else x for x in results.failures)
            results = replace(results, failures=tuple(failures))
    return results


def _recover_by_finding(failure: PackageFailure, found: PackageFinding) -> PackageFailure | None:
    has_recovered = failure.state in APPLICATIONS_FAIL and {*found.failing}.isdisjoint(
        failure.losses
    )
    return _end_failure(failure, found.moment) if has_recovered else failure
