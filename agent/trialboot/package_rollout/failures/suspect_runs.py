"""Selects the package runs against which a verdict's new losses count."""

from collections.abc import Collection
from itertools import takewhile
from typing import Final

from trialboot.core.check_table import CheckName
from trialboot.core.kubernetes.remembered_pods import CONTAINERS_START
from trialboot.core.moment import Moment
from trialboot.core.packages.run_order import (
    find_place_after_run,
    find_start_of_period,
    include_unfinished_runs,
    was_cut_short,
)
from trialboot.core.packages.transaction import Journal
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.verdict import Verdict, does_work_fail, names_of_broken_items
from trialboot.package_rollout.failures.package_results import RUN_STAYS_SUSPECT, PackageResults
from trialboot.package_rollout.failures.service_shippers import select_shippers_of_services
from trialboot.package_rollout.suspect_packages import keep_vital_changes

NO_VERDICT: Final = "no verdict"
"""What a node has lost if its verdict is unsure."""
_NEEDED_BY_PODS: Final = frozenset(
    {CheckName.RESOURCES, CheckName.DEVICES, CheckName.MOUNTS, CheckName.WORKLOADS}
    | {CheckName.CLUSTER, CheckName.PROOF, CheckName.UNITS, CheckName.OPERATOR}
)


def select_suspect_runs(
    results: PackageResults,
    verdict: Verdict,
    journal: Journal,
    new: Collection[str],
    last_start: Timestamp,
    *,
    now: Moment,
    has_turn: bool,
) -> Journal:
    """Return the runs that may have caused new losses, each with its suspect changes.

    A mere difference must follow at once. Pods that get stuck later count against the vital
    packages of each run since a container has last started, at `last_start`.

    Services count against the packages that ship them, also at their first boot. If one of them
    has died with a run that lacks its package, any library of that run may be the cause.
    """
    start = find_start_of_last_runs(journal)
    first_unbooted = find_place_after_run(journal, results.booted_run or NEVER)
    matters = is_more_than_difference(verdict, new)
    ages = (now.seconds_since(run.began) - results.judged_after for run in journal[-1:])
    is_fresh = has_turn or all(age < RUN_STAYS_SUSPECT for age in ages)
    is_right_after = results.awaits_first_verdict or (matters and is_fresh)
    are_pods_stuck = CONTAINERS_START in new and last_start < results.last_run
    first_untested = min(start, find_start_of_period(journal, last_start))
    suspects, recent = [], []
    for place, run in enumerate(journal):
        if now.boot != (journal[-1].boot if was_cut_short(run) else run.boot):
            is_recent = place >= first_unbooted
            suspects += [run] if matters and is_recent else []
        else:
            is_recent = place >= start and (is_right_after or is_fresh)
            if is_right_after and place >= start:
                suspects.append(run)
            elif are_pods_stuck and place >= first_untested:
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


def find_start_of_last_runs(journal: Journal) -> int:
    """Return the place of the first run that counts as one with the last."""
    ages = (journal[-1].began.seconds_since(run.began) for run in reversed(journal))
    count = sum(1 for _ in takewhile(lambda age: age <= RUN_STAYS_SUSPECT, ages))
    return include_unfinished_runs(journal, len(journal) - count)
