"""Begins, joins and ends failures. What each event does to one stands in `failure_states.py`."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from trialboot.core.kubernetes.remembered_pods import digest_text
from trialboot.core.moment import Moment
from trialboot.core.timestamp import Timestamp
from trialboot.package_rollout.failures.failure_states import (
    BLAMING,
    FAILURE_MOVES,
    NODE_FAILS,
    FailureEvent,
    FailureState,
    find_next_failure_state,
)
from trialboot.package_rollout.failures.package_results import (
    MAX_FAILING,
    PackageFailure,
    PackageResults,
)

_BRIEF: Final = 900.0
"""Seconds within which an outage ends without a repair. Other nodes may not even notice it."""
ANY_APPLICATION: Final = digest_text("any application")
"""The loss by which nodes compare an outage that has hit different applications on each."""
_FIRST_EVENTS: Final = {state: event for event, state in FAILURE_MOVES[FailureState.NONE].items()}
"""The event with which a failure begins in each state."""


def with_onsets(results: PackageResults, digests: Iterable[str], at: Timestamp) -> PackageResults:
    """Remember when losses began that count against no run. Other nodes may ask about them."""
    onsets = (*results.onsets, *((digest, at) for digest in digests))
    return replace(results, onsets=onsets[-2 * MAX_FAILING :])


def add_failure(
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


def end_failure(failure: PackageFailure, now: Moment) -> PackageFailure | None:
    """Return a failure after the node's recovery; None if it is withdrawn."""
    event = _classify_recovery(failure, now)
    # The first node's failure stands, because it may be what has broken the others' applications.
    is_any_outage = failure.is_of_applications and not failure.was_first
    if is_any_outage and event is FailureEvent.LATE_RECOVERY:
        failure = replace(failure, digests=(ANY_APPLICATION,))
    return failure.after(event)


def _classify_recovery(failure: PackageFailure, now: Moment) -> FailureEvent:
    if failure.put_back:
        return FailureEvent.RECOVERY_AFTER_PUT_BACK
    if failure.is_accepted and failure.state in NODE_FAILS:
        return FailureEvent.RECOVERY_AFTER_ACCEPT
    was_brief = now.seconds_since(failure.began) < _BRIEF
    return FailureEvent.EARLY_RECOVERY if was_brief else FailureEvent.LATE_RECOVERY
