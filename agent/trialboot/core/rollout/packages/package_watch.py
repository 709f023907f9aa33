"""Decides which versions failing applications count against, and what they are compared with."""

from dataclasses import replace

from trialboot.core.kubernetes.remembered_pods import (
    UsualApplicationHealth,
    list_application_results,
    list_recent_failures,
)
from trialboot.core.packages.suspect_packages import keep_vital_changes, list_changed_packages
from trialboot.core.packages.transaction import Journal
from trialboot.core.rollout.packages.package_results import (
    RUN_STAYS_SUSPECT,
    PackageResults,
    PackageWatch,
    list_versions,
)
from trialboot.core.rollout.packages.suspect_runs import find_start_of_last_runs
from trialboot.core.timestamp import Timestamp, seconds_between


def update_watch(
    results: PackageResults,
    journal: Journal,
    boot: str,
    *,
    work: UsualApplicationHealth | None,
    now: Timestamp,
) -> PackageWatch | None:
    """Return the watch after the journal's latest runs, or in the first boot after them."""
    watch, has_own_run = results.watch, any(run.boot == boot for run in journal)
    if results.unbooted and not has_own_run:
        watch = _begin_at_boot(results, work, now)
    elif has_own_run and journal[-1].time != results.last_run:
        watch = _begin_at_run(watch, work, journal[-1].time)
    if not (watch and journal):
        return watch
    since, last = find_start_of_last_runs(journal), journal[-1].time
    if has_own_run:
        changed = list_changed_packages(journal, since, last)
        versions = tuple(dict.fromkeys((*list_versions(changed.rows), *watch.booted)))
        watch = replace(watch, versions=versions, is_complete=not changed.why_incomplete)
    runs = tuple(keep_vital_changes(run) for run in journal if run.time >= since)
    vital = list_versions(list_changed_packages(runs, since, last).rows)
    return replace(watch, vital=tuple(each for each in vital if each in watch.versions))


def _begin_at_boot(
    results: PackageResults, work: UsualApplicationHealth | None, now: Timestamp
) -> PackageWatch:
    """Return the watch of a first boot. What is cleared stays so until it has worked again."""
    booted, is_good = results.unbooted, list_application_results(work)
    released = (x for x in (results.watch.released if results.watch else ()) if not is_good.get(x))
    return PackageWatch(
        since=now, versions=booted, booted=booted, before=work, released=tuple(released)
    )


def _begin_at_run(
    watch: PackageWatch | None, work: UsualApplicationHealth | None, at: Timestamp
) -> PackageWatch:
    """Return the watch of a run. One that closely follows another, or a boot, continues theirs."""
    if watch and abs(seconds_between(watch.since, at)) < RUN_STAYS_SUSPECT:
        return replace(watch, since=at)
    failing = tuple(sorted(list_recent_failures(work, at)))
    return PackageWatch(since=at, versions=(), before=work, released=failing)
