"""Tracks what package runs have done to this node: its failures, and the end of its turn.

A failure begins with a verdict that finds a new loss after packages have changed. It outlasts the
repair, which only shows what is to blame: what the node no longer has. Of several such versions,
the same node finds out which are innocent. Versions are named by `name_version`.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.accepted_losses import list_losses_not_accepted
from trialboot.core.packages.package_changes import PackageChange, group_by_source
from trialboot.core.packages.suspect_packages import list_changed_packages, rank_changed_packages
from trialboot.core.packages.transaction import Journal, PackageRunState
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import Trial, is_network_drill_active, summarize_verdict_reasons
from trialboot.core.verdict import (
    Verdict,
    does_work_fail,
    has_own_loss,
    is_verdict_without_api_server,
    names_of_broken_items,
)

SOUND_FOR: Final = 300.0
"""Seconds for which a node must be sound after its upgrade, unless the board's soak is shorter."""
UNUSED_TURN_LASTS: Final = 7200.0
"""Seconds from a yes to the package run, which include the download."""
ASKER_WAITS: Final = 120.0
"""Seconds for which `may-upgrade` may still be there to use a yes."""
MAX_FAILURES: Final = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageFailure:
    """A loss that came with changed packages."""

    at: Timestamp
    why: str
    suspects: tuple[str, ...]
    """The likeliest first."""
    likely: tuple[str, ...] = ()
    """Those that fit the fault."""
    losses: tuple[str, ...] = ()
    """The subjects that it has broken; empty once the node has them back."""
    is_certain: bool = True
    """False while the cause may lie outside the node. Only the node's turn holds others then."""
    is_accepted: bool = False
    followed_boot: bool = False
    """It showed only at a boot, so nothing but a boot can clear a suspect."""
    in_doubt: bool = False
    """The node has recovered with the same versions."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageResults:
    """What the daemon knows of this node's package runs."""

    failures: tuple[PackageFailure, ...] = ()
    old_losses: tuple[str, ...] = ()
    """The node's own losses that no later package run can have caused."""
    unbooted: tuple[str, ...] = ()
    """The versions that were installed in this boot."""
    last_run: Timestamp = NEVER
    sound_since: Timestamp = NEVER
    """In a turn: the first verdict after the last run of a series without a new loss."""
    passed_turn: Timestamp = NEVER
    last_retry: Timestamp | None = None
    """The retry that was applied last. None until the first look at it, and up to 0.9.0."""
    are_old_losses_unknown: bool = False
    """All verdicts so far are from a release up to 0.8.0, which kept no such record."""


@dataclass(frozen=True, slots=True, kw_only=True)
class UpgradeRequest:
    """The last question of `may-upgrade` that has had no yes."""

    at: Timestamp
    plan: tuple[str, ...] | Unknown
    """What the upgrade would install. What has waited longest comes first."""
    taker: str = ""
    """The run of the service that asks; empty for a person, a script or a play."""


@dataclass(frozen=True, slots=True, kw_only=True)
class UpgradeTurn:
    """The board's permission for an upgrade."""

    at: Timestamp
    plan: tuple[str, ...]
    losses: tuple[str, ...] = ()
    """What the node lacked before."""
    sound_for: float = SOUND_FOR
    takers: tuple[str, ...] = ()
    """Who has had a yes in this turn, as in `UpgradeRequest`. 0.9.0 did not record that."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageFacts:
    """All that a poll needs to know of packages."""

    results: PackageResults = PackageResults()
    turn: UpgradeTurn | None = None
    """None once it has ended."""
    request: UpgradeRequest | None = None


def name_version(source: str, version: str) -> str:
    """Return a source package's version as the board names it. No rule masks this form."""
    return f"{source}@{version or 'removed'}"


def get_source(version: str) -> str:
    """Return the source package of a name from `name_version`."""
    return version.partition("@")[0]


def list_versions(changes: Iterable[PackageChange]) -> tuple[str, ...]:
    """Return the versions that changes have brought, in their order."""
    return tuple(name_version(source.name, source.after) for source in group_by_source(changes))


def replaces_suspect(versions: Collection[str], suspects: Iterable[str]) -> bool:
    """Return whether these versions have another one in place of a suspect, which may fix it."""
    sources = set(map(get_source, versions))
    return any(get_source(each) in sources and each not in versions for each in suspects)


def may_try_again(failures: Collection[PackageFailure], versions: Collection[str]) -> bool:
    """Return whether a node may meet a suspect of its own failures again, among these versions.

    They must replace a suspect, or lack all likely ones, as they do after a hold. Each try may
    break the node, so there are only a few.
    """
    return 0 < len(failures) < MAX_FAILURES and all(
        replaces_suspect(versions, each.suspects)
        or (each.likely and set(versions).isdisjoint(each.likely))
        for each in failures
    )


def list_losses(verdict: Verdict | None) -> set[str]:
    """Return the subjects that a worse verdict has found broken."""
    is_worse = verdict is not None and verdict.outcome is Outcome.WORSE
    return names_of_broken_items(verdict.checks) if verdict and is_worse else set()


def find_open_turn(
    turn: UpgradeTurn,
    results: PackageResults,
    trial: Trial,
    done_at: Timestamp,
    now: Timestamp,
) -> UpgradeTurn | None:
    """Return a turn unless it has ended. `done_at` is when an upgrade last reported its end."""
    if turn.at == results.passed_turn or turn.at < trial.forgiven_at <= now:
        return None
    is_awaited = done_at < turn.at and abs(seconds_between(turn.at, now)) < UNUSED_TURN_LASTS
    return turn if is_awaited or results.last_run >= turn.at else None


def find_turn_to_give_back(facts: PackageFacts, taker: str) -> Timestamp:
    """Return the time of the turn that is this taker's alone; empty if there is none.

    A poll may still grant the question of a taker that has gone, so that counts as a turn too.
    """
    if facts.turn:
        return facts.turn.at if {taker}.issuperset(facts.turn.takers) else NEVER
    return facts.request.at if facts.request and facts.request.taker == taker else NEVER


def has_turn_brought_loss(
    results: PackageResults, turn: UpgradeTurn | None, verdict: Verdict
) -> bool:
    """Return whether a package run has used a turn, and the node has a new loss since."""
    if turn is None or results.last_run < turn.at:
        return False
    return not list_losses(verdict).issubset(turn.losses)


def weaken_if_packages_explain(results: PackageResults, verdict: Verdict) -> Verdict:
    """Return a verdict as inconclusive for a trial or soak, if its losses came with packages."""
    explained = {loss for each in results.failures for loss in each.losses}
    new = list_losses(verdict).difference(results.old_losses)
    return replace(verdict, in_doubt=True) if new and new <= explained else verdict


def with_package_runs(results: PackageResults, journal: Journal, boot: str) -> PackageResults:
    """Return the results with the journal's latest runs."""
    last = journal[-1].time if journal else NEVER
    own = tuple(run for run in journal if run.boot == boot)
    latest = max((run.time for run in own), default=NEVER)
    unbooted = list_versions(list_changed_packages(own, NEVER, latest).rows)
    since = results.sound_since if last == results.last_run else NEVER
    return replace(results, unbooted=unbooted, last_run=last, sound_since=since)


def with_accepted_losses(results: PackageResults, subjects: Collection[str]) -> PackageResults:
    """Return the results after the operator has accepted the loss of these subjects."""
    failures = (
        replace(each, is_accepted=True)
        if len(list_losses_not_accepted(each.losses, subjects)) < len(each.losses)
        else each
        for each in results.failures
    )
    return replace(results, failures=tuple(failures))


def with_retry(
    results: PackageResults, trial: Trial, turn: UpgradeTurn | None = None
) -> PackageResults:
    """Return the results without the failures and the turn that a new retry has withdrawn.

    It withdraws all of them, whatever their dates, because the clock may have been wrong. Only for
    the results of 0.9.0 the dates must tell what came before that retry.
    """
    at, before = trial.forgiven_at, results.last_retry
    if at in {NEVER, before}:
        return replace(results, last_retry=before or at)
    left = tuple(each for each in results.failures if before is None and each.at > at)
    lasting = {loss for each in results.failures if each not in left for loss in each.losses}
    return replace(
        results,
        failures=left,
        old_losses=tuple(sorted(lasting.union(results.old_losses))),
        passed_turn=turn.at if turn and before is not None else results.passed_turn,
        last_retry=at,
    )


def with_package_verdict(
    results: PackageResults,
    turn: UpgradeTurn | None,
    trial: Trial,
    event: Judgement,
    journal: Journal,
    *,
    is_half_installed: bool = False,
) -> PackageResults:
    """Return the results after a verdict. In a trial only the known-good's verdict counts."""
    verdict = event.verdict
    if trial.phase is Phase.TRIAL or is_network_drill_active(trial):
        return results
    # What a run has changed is known only after its end, which another verdict follows.
    if verdict.outcome is Outcome.UNSURE or not all(run.settled for run in journal[-1:]):
        return replace(results, sound_since=NEVER)
    results = _with_losses_from_older_release(with_retry(results, trial), verdict)
    new = list_losses(verdict).difference(results.old_losses, turn.losses if turn else ())
    results = _with_failure_updated(results, trial, event, journal, new, has_turn=turn is not None)
    # A run that has only failed may fail each night, so it must not keep its turn for good.
    was_cut_short = any(run.state is PackageRunState.INTERRUPTED for run in journal[-1:])
    if new or (was_cut_short and is_half_installed) or (turn and results.last_run < turn.at):
        return replace(results, sound_since=NEVER)
    since = min(results.sound_since, event.at)  # the clock may have been set back
    if turn and not (since and seconds_between(since, event.at) >= turn.sound_for):
        return replace(results, sound_since=since or event.at)
    return replace(
        results,
        failures=tuple(_clear_suspects(results.failures, journal, event.boot)),
        sound_since=NEVER,
        passed_turn=turn.at if turn else results.passed_turn,
    )


def _clear_suspects(
    failures: Collection[PackageFailure], journal: Journal, boot: str
) -> Iterator[PackageFailure]:
    """Yield the failures of a sound node without the suspects that it has installed again.

    If it has all of them again, somebody has made them harmless here, but perhaps nowhere else.
    """
    doubted = {version for each in failures if each.in_doubt for version in each.suspects}
    for failure in failures:
        latest = {
            get_source(version): "" if failure.followed_boot and run.boot == boot else version
            for run in journal
            if run.time > failure.at and not isinstance(run.changes, Unknown)
            for version in list_versions(run.changes)
        }
        cleared = set(latest.values()) - doubted
        left = tuple(each for each in failure.suspects if each not in cleared)
        yield replace(failure, suspects=left or failure.suspects)


def _with_losses_from_older_release(results: PackageResults, verdict: Verdict) -> PackageResults:
    """Count the losses of the first verdict as old ones, because nobody knows when they began."""
    if not results.are_old_losses_unknown:
        return results
    return replace(
        results,
        old_losses=tuple(sorted(list_losses(verdict))),
        are_old_losses_unknown=is_verdict_without_api_server(verdict),
    )


def _with_failure_updated(
    results: PackageResults,
    trial: Trial,
    event: Judgement,
    journal: Journal,
    new: set[str],
    *,
    has_turn: bool,
) -> PackageResults:
    """Begin, continue or end the failure whose losses the node has now."""
    verdict, losses = event.verdict, list_losses(event.verdict)
    ended = tuple(each for each in results.failures if not each.losses)
    failure = next((each for each in results.failures if each.losses), None)
    # Beside an older loss of its own, only failed work shows that the new one is the node's too.
    is_own = does_work_fail(verdict) or (
        has_own_loss(verdict) and losses.isdisjoint(results.old_losses)
    )
    if failure is None and new and event.packages and trial.pinned and (is_own or has_turn):
        likely = rank_changed_packages(event.packages, verdict).likely
        suspects = list_versions(event.packages)
        failure = PackageFailure(
            at=event.at,
            why=summarize_verdict_reasons(verdict),
            suspects=suspects,
            likely=tuple(name_version(source.name, source.after) for source in likely),
            losses=tuple(sorted(new)),
            is_certain=is_own,
            followed_boot=not set(suspects).issubset(results.unbooted),
        )
    elif failure and new and is_own:
        why = failure.why if failure.is_certain else summarize_verdict_reasons(verdict)
        failure = replace(failure, why=why, losses=tuple(sorted(new)), is_certain=True)
    elif failure and _has_recovered(failure, verdict):
        failure = _blame_after_recovery(failure, journal, event.at)
    failures = (*ended, failure)[-MAX_FAILURES:] if failure else ended
    if failure and failure.losses:
        return replace(results, failures=failures)
    old = losses if has_own_loss(verdict) else losses.intersection(results.old_losses)
    return replace(results, failures=failures, old_losses=tuple(sorted(old)))


def _has_recovered(failure: PackageFailure, verdict: Verdict) -> bool:
    is_back = list_losses(verdict).isdisjoint(failure.losses)
    is_only_elsewhere = failure.is_certain and not has_own_loss(verdict)
    return (is_back or is_only_elsewhere) and not is_verdict_without_api_server(verdict)


def _blame_after_recovery(
    failure: PackageFailure, journal: Journal, now: Timestamp
) -> PackageFailure | None:
    """Narrow a failure to what the repair has replaced; None if it is withdrawn.

    What was put back outweighs what was upgraded, because the timer goes on upgrading a broken
    node. If nothing was replaced, only the names of the packages are left to go by.
    """
    since = {*list_versions(list_changed_packages(journal, failure.at, now).rows)}
    since.difference_update(failure.suspects)
    earlier = (list_changed_packages((run,), NEVER, failure.at).sources for run in journal)
    put_back = since.intersection(name_version(x.name, x.before) for run in earlier for x in run)
    gone = _select_replaced(failure, put_back) or _select_replaced(failure, since)
    if not gone and (failure.is_accepted or not failure.is_certain):
        return None
    suspects = gone or failure.likely or failure.suspects
    return replace(failure, suspects=suspects, losses=(), is_certain=True, in_doubt=not gone)


def _select_replaced(failure: PackageFailure, versions: Iterable[str]) -> tuple[str, ...]:
    sources = set(map(get_source, versions))
    return tuple(each for each in failure.suspects if get_source(each) in sources)
