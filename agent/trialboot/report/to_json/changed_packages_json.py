"""Turns a node's suspects, and the packages that it has changed, into plain JSON values."""

from collections.abc import Iterator, Sequence
from typing import Final

from trialboot.core.moment import Moment
from trialboot.core.packages.transaction import Journal
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.state import Trial
from trialboot.core.update.foreseen_settings import select_settings_named_by_verdict
from trialboot.core.update.next_boot_change import Change
from trialboot.package_rollout.failures.explain_fault import find_packages_behind_fault
from trialboot.package_rollout.failures.package_failure_suspects import (
    find_start_of_failures,
    is_failure_superseded,
    list_lasting_failures,
    list_suspects,
)
from trialboot.package_rollout.failures.package_results import (
    PackageFailure,
    find_end_of_wait_for_applications,
    get_source,
)
from trialboot.package_rollout.stops.waiting_packages import WaitingPackages
from trialboot.package_rollout.suspect_packages import ChangedPackages
from trialboot.report.state.state_json_types import (
    OtherPackagesJson,
    PackageFailureJson,
    SourceChangeJson,
    SuspectRunJson,
    WaitingPackagesJson,
)

MAX_PACKAGES: Final = 50


def package_failures_to_json(
    trial: Trial,
    runs: Journal,
    last_sound: Timestamp,
    failures: Sequence[PackageFailure],
    now: Moment,
) -> Iterator[PackageFailureJson]:
    """Yield the failures that this node reports on the board."""
    lasting = list_lasting_failures(failures, trial.outcome)
    last_run = now.redate(runs[-1].began) if runs else NEVER
    for each in failures:
        is_judged = each in lasting and not each.is_of_applications
        since, verdict = (last_sound, trial.judged) if is_judged else (NEVER, None)
        suspects = list_suspects(runs, (each,), since, verdict)
        yield {
            "at": each.at,
            "why": each.why,
            "lasts": each in lasting,
            "applications": each.is_of_applications,
            "in_doubt": each.in_doubt,
            "superseded": is_failure_superseded(runs, each),
            "suspect_count": len(suspects.sources),
            "suspects": _sources_to_json(suspects),
            "unknown": suspects.why_incomplete,
            "run": _suspect_run_to_json(runs, each),
            "awaited_until": find_end_of_wait_for_applications(each, last_run) or None,
        }


def _suspect_run_to_json(runs: Journal, failure: PackageFailure) -> SuspectRunJson | None:
    start = find_start_of_failures(runs, (failure,), NEVER)
    if start is None:
        return None
    run = runs[start]
    return {"command": run.command or run.manager, "user": run.user, "time": run.time}


def changed_packages_to_json(
    trial: Trial,
    runs: Journal,
    since: Timestamp,
    now: Timestamp,
    foreseen: Sequence[Change],
    *,
    failures: Sequence[PackageFailure],
) -> OtherPackagesJson | None:
    """Return the packages that may have caused a fault, if no update explains it."""
    found = find_packages_behind_fault(trial, runs, failures, since=since, now=now)
    if found is None:
        return None
    changed, rows = found.changed, found.changed.rows
    return {
        "are_suspects": found.are_suspects,
        "count": len(rows) if rows or not changed.why_incomplete else None,
        "changes": [
            {"name": x.name, "architecture": x.architecture, "before": x.before, "after": x.after}
            for x in rows[:MAX_PACKAGES]
        ],
        "source_count": len(changed.sources),
        "sources": _sources_to_json(changed),
        "restarted": list(trial.judged.restarted if trial.judged else ()),
        "unknown": changed.why_incomplete,
        "undo": found.undo,
        "why_no_undo": found.why_no_undo,
        "hold": found.hold,
        "settings": [
            {"subject": x.subject, "before": x.before, "after": x.after}
            for x in select_settings_named_by_verdict(foreseen, trial.judged)
        ],
    }


def _sources_to_json(changed: ChangedPackages) -> list[SourceChangeJson]:
    return [
        {
            "name": x.name,
            "before": x.before,
            "after": x.after,
            "likely": x in changed.likely,
            "packages": [row.name for row in x.packages],
        }
        for x in changed.sources[:MAX_PACKAGES]
    ]


def waiting_packages_to_json(waiting: WaitingPackages) -> WaitingPackagesJson | None:
    """Return what waits, and what the operator can do; None if nothing waits."""
    if not waiting.packages:
        return None
    return {
        "packages": [
            {
                "what": each.what,
                "package": get_source(each.version),
                "version": each.version,
                "since": each.since,
                "cause": str(each.cause),
            }
            for each in waiting.packages
        ],
        "steps": [{"text": step.text, "command": step.command} for step in waiting.steps],
    }
