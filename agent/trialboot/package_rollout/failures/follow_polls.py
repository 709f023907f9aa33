"""Follows what a poll has found: failing applications, and losses that other nodes share."""

from dataclasses import replace

from trialboot.core.rollout.board import PackageFinding
from trialboot.package_rollout.failures.failure_changes import (
    ANY_APPLICATION,
    add_failure,
    end_failure,
    with_onsets,
)
from trialboot.package_rollout.failures.failure_states import (
    APPLICATIONS_FAIL,
    BLAMING,
    FailureEvent,
)
from trialboot.package_rollout.failures.package_results import (
    PackageFailure,
    PackageResults,
    PackageWatch,
    withdraw_failures,
)


def with_finding(results: PackageResults, found: PackageFinding) -> PackageResults:
    """Return the results after a poll. It reports them at once, and the daemon stores them.

    A recovery counts only once the last run has its verdict. A downgrade can help within seconds,
    before the journal says what it has changed, and the failure would then seem to end by itself.
    """
    results = _without_shared_losses(results, found)
    watch = results.watch
    if watch is None or watch.since != found.run:
        return results
    if not results.awaits_first_verdict:
        failures = (_recover_by_finding(each, found) for each in results.failures)
        results = replace(results, failures=tuple(filter(None, failures)))
    new = _list_new_failing_applications(results, watch, found)
    if not new:
        return results
    if not found.is_blamed:
        results = with_onsets(results, (ANY_APPLICATION,), found.at)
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
        return add_failure(results, failure, FailureEvent.APPLICATIONS_FAIL_CLEARLY)
    return add_failure(results, failure, FailureEvent.APPLICATIONS_FAIL)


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
    return end_failure(failure, found.moment) if has_recovered else failure
