"""Follows the journal of package runs: what they install, and which suspects they put back."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.remembered_pods import UsualApplicationHealth
from trialboot.core.moment import Moment
from trialboot.core.packages.node_versions import is_node_suspect
from trialboot.core.packages.transaction import Journal
from trialboot.core.packages.version_order import is_older_version
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.package_rollout.failures.failure_states import (
    LASTING,
    FailureEvent,
    FailureState,
)
from trialboot.package_rollout.failures.package_results import (
    PackageFailure,
    PackageResults,
    find_place_of_failure,
    get_source,
    list_versions,
    name_version,
)
from trialboot.package_rollout.failures.package_watch import update_watch
from trialboot.package_rollout.suspect_packages import list_changed_packages

_RECENT_RUNS: Final = 32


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
        recent=tuple(sorted(set(list_versions_of_runs(journal[-_RECENT_RUNS:])))),
        booted_run=find_last_booted_run(journal, now.boot)
        if results.booted_run is None
        else results.booted_run,
        watch=watch,
    )


def find_last_booted_run(journal: Journal, boot: str) -> Timestamp:
    """Return the time of the last run before this boot."""
    return next((run.time for run in reversed(journal) if run.boot != boot), NEVER)


def list_versions_of_runs(runs: Journal) -> Iterator[str]:
    """Yield the versions that some runs are known to have installed."""
    for run in runs:
        yield from () if isinstance(run.changes, Unknown) else list_versions(run.changes)


def _with_put_back(failure: PackageFailure, journal: Journal) -> PackageFailure | None:
    """Return a failure with the suspects that later runs have replaced, or put back."""
    later = list_versions_of_runs(journal[find_place_of_failure(journal, failure) :])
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
