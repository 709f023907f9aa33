"""Decides which versions failing applications count against, and what they are compared with."""

from dataclasses import replace

from trialboot.core.kubernetes.remembered_pods import (
    UsualApplicationHealth,
    list_application_results,
    list_recent_failures,
)
from trialboot.core.moment import Moment
from trialboot.core.packages.transaction import Journal
from trialboot.package_rollout.failures.package_results import (
    RUN_STAYS_SUSPECT,
    PackageResults,
    PackageWatch,
    list_versions,
)
from trialboot.package_rollout.failures.suspect_runs import find_start_of_last_runs
from trialboot.package_rollout.suspect_packages import keep_vital_changes, list_changed_packages


def update_watch(
    results: PackageResults,
    journal: Journal,
    *,
    work: UsualApplicationHealth | None,
    now: Moment,
) -> PackageWatch | None:
    """Return the watch after the journal's latest runs, or in the first boot after them."""
    watch, has_own_run = results.watch, any(run.boot == now.boot for run in journal)
    if results.unbooted and not has_own_run:
        watch = _begin_at_boot(results, work, now)
    elif has_own_run and journal[-1].time != results.last_run:
        watch = _begin_at_run(watch, work, journal[-1].began)
    if not (watch and journal):
        return watch
    start = find_start_of_last_runs(journal)
    changed = list_changed_packages(journal, None, start)
    newest = list_versions(changed.rows)
    if has_own_run:
        versions = tuple(dict.fromkeys((*newest, *watch.booted)))
        watch = replace(watch, versions=versions, is_complete=not changed.why_incomplete)
    runs = tuple(map(keep_vital_changes, journal[start:]))
    vital = list_versions(list_changed_packages(runs).rows)
    watched = {*watch.versions}
    return replace(
        watch,
        newest=tuple(each for each in newest if each in watched),
        vital=tuple(each for each in vital if each in watched),
    )


def _begin_at_boot(
    results: PackageResults, work: UsualApplicationHealth | None, now: Moment
) -> PackageWatch:
    """Return the watch of a first boot. What is cleared stays so until it has worked again."""
    booted, is_good = results.unbooted, list_application_results(work)
    released = (x for x in (results.watch.released if results.watch else ()) if not is_good.get(x))
    return PackageWatch(
        since=now.at,
        boot=now.boot,
        uptime=now.uptime,
        versions=booted,
        booted=booted,
        before=work,
        released=tuple(released),
    )


def _begin_at_run(
    watch: PackageWatch | None, work: UsualApplicationHealth | None, began: Moment
) -> PackageWatch:
    """Return the watch of a run. One that closely follows another, or a boot, continues theirs."""
    if not (watch and abs(began.seconds_since(watch.began)) < RUN_STAYS_SUSPECT):
        failing = tuple(sorted(list_recent_failures(work, began.at)))
        watch = PackageWatch(since=began.at, versions=(), before=work, released=failing)
    return replace(watch, since=began.at, boot=began.boot, uptime=began.uptime)
