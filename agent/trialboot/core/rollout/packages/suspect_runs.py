"""Selects the package runs against which a verdict's new losses count."""

from collections.abc import Collection
from typing import Final

from trialboot.core.check_table import CheckName
from trialboot.core.kubernetes.remembered_pods import CONTAINERS_START
from trialboot.core.packages.package_run_journal import find_start_of_finished_runs
from trialboot.core.packages.service_shippers import select_shippers_of_services
from trialboot.core.packages.suspect_packages import keep_vital_changes
from trialboot.core.packages.transaction import Journal, PackageRunState, Transaction
from trialboot.core.rollout.packages.package_results import RUN_STAYS_SUSPECT, PackageResults
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds, seconds_between
from trialboot.core.trial.events import Judgement
from trialboot.core.verdict import Verdict, does_work_fail, names_of_broken_items

NO_VERDICT: Final = "no verdict"
"""What a node has lost if its verdict is unsure."""
_NEEDED_BY_PODS: Final = frozenset(
    {CheckName.RESOURCES, CheckName.DEVICES, CheckName.MOUNTS, CheckName.WORKLOADS}
    | {CheckName.CLUSTER, CheckName.PROOF, CheckName.UNITS, CheckName.OPERATOR}
)


def select_suspect_runs(
    results: PackageResults,
    event: Judgement,
    journal: Journal,
    new: Collection[str],
    last_start: Timestamp,
    *,
    has_turn: bool,
) -> Journal:
    """Return the runs that may have caused new losses, each with its suspect changes.

    A mere difference must follow at once. Pods that get stuck later count against the vital
    packages of each run since a container has last started, at `last_start`.

    Services count against the packages that ship them, also at their first boot. If one of them
    has died with a run that lacks its package, any library of that run may be the cause.
    """
    first, since = results.first_verdict, find_start_of_last_runs(journal)
    matters = is_more_than_difference(event.verdict, new)
    is_fresh = (
        has_turn or abs(seconds_between(first or results.last_run, event.at)) < RUN_STAYS_SUSPECT
    )
    is_right_after = first == NEVER or (matters and is_fresh)
    are_pods_stuck = CONTAINERS_START in new and last_start < results.last_run
    suspects, recent = [], []
    for run in journal:
        if event.boot != (journal[-1].boot if was_cut_short(run) else run.boot):
            is_recent = run.time > (results.booted_run or NEVER)
            suspects += [run] if matters and is_recent else []
        else:
            is_recent = run.time >= since and (is_right_after or is_fresh)
            if is_right_after and run.time >= since:
                suspects.append(run)
            elif are_pods_stuck and run.time >= min(since, last_start):
                suspects.append(keep_vital_changes(run))
        recent += [run] if is_recent else []
    shippers = select_shippers_of_services(recent, new)
    if all(select_shippers_of_services(shippers, (loss,)) for loss in new):
        return shippers
    return (*(x for x in shippers if all(x.key != run.key for run in suspects)), *suspects)


def is_more_than_difference(verdict: Verdict, losses: Collection[str]) -> bool:
    """Return whether the node's work fails, or pods need one of these losses."""
    needed = names_of_broken_items(x for x in verdict.checks if x.name in _NEEDED_BY_PODS)
    return does_work_fail(verdict) or not {NO_VERDICT, *needed}.isdisjoint(losses)


def find_start_of_last_runs(journal: Journal) -> Timestamp:
    """Return when the runs began that count as one with the last; empty without any."""
    last = journal[-1].time if journal else NEVER
    return last and find_start_of_finished_runs(
        journal, add_seconds(last, -RUN_STAYS_SUSPECT), last
    )


def was_cut_short(run: Transaction) -> bool:
    """Return whether a run's versions begin their work only with the run that finishes it."""
    return run.state is PackageRunState.INTERRUPTED
