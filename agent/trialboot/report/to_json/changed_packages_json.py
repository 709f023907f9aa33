"""Turns a node's suspects, and the packages that it has changed, into plain JSON values."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.moment import Moment
from trialboot.core.packages.node_versions import is_node_change
from trialboot.core.packages.package_commands import (
    build_hold_command,
    build_undo_command,
    why_no_undo_command,
)
from trialboot.core.packages.run_order import find_end_of_period, find_start_of_period
from trialboot.core.packages.suspect_packages import ChangedPackages, list_changed_packages
from trialboot.core.packages.transaction import Journal
from trialboot.core.rollout.packages.package_failure_suspects import (
    find_start_of_failures,
    is_failure_superseded,
    list_lasting_failures,
    list_suspects,
    would_suspects_be_recorded,
)
from trialboot.core.rollout.packages.package_results import (
    PackageFailure,
    find_end_of_wait_for_applications,
    get_source,
)
from trialboot.core.rollout.packages.waiting_packages import WaitingPackages
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.checks_of_this_boot import find_latest_time_of_suspect_packages
from trialboot.core.trial.state import Trial
from trialboot.core.update.foreseen_settings import select_settings_named_by_verdict
from trialboot.core.update.next_boot_change import Change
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
    until = find_latest_time_of_suspect_packages(trial, now)
    if not until:
        return None
    # After a rollback the fault may be over, and with it the failure that the known-good has had.
    ended = [] if until == now else [each for each in failures if each.at >= until]
    named = list_lasting_failures(failures, trial.outcome) or ended
    are_suspects = bool(named) or (until == now and would_suspects_be_recorded(trial))
    if are_suspects:
        changed = list_suspects(runs, named, since, trial.judged)
        start = find_start_of_failures(runs, named, since)
        # Only «why» asks apt whether the suspects can be parted from the other changes.
        is_all = start is None or {*list_changed_packages(runs, None, start).rows} == {
            *changed.rows
        }
        obstacle = "" if is_all else "other packages have changed too"
    else:
        end = len(runs) if until == now else find_end_of_period(runs, until)
        start = find_start_of_period(runs[:end], since) if since else None
        changed = list_changed_packages(runs, trial.judged, start, end)
        obstacle = "" if end == len(runs) else "a package run came later"
    rows, by_hand = changed.rows, [x.name for x in changed.sources if is_node_change(x)]
    obstacle = f"no package has installed {by_hand[0]}" if by_hand else obstacle
    holdable = tuple(source for source in changed.likely if source.name not in by_hand)
    return {
        "are_suspects": are_suspects,
        "count": len(rows) if rows or not changed.why_incomplete else None,
        "changes": [
            {"name": x.name, "architecture": x.architecture, "before": x.before, "after": x.after}
            for x in rows[:MAX_PACKAGES]
        ],
        "source_count": len(changed.sources),
        "sources": _sources_to_json(changed),
        "restarted": list(trial.judged.restarted if trial.judged else ()),
        "unknown": changed.why_incomplete,
        "undo": "" if obstacle else build_undo_command(changed),
        "why_no_undo": obstacle or why_no_undo_command(changed),
        "hold": build_hold_command(replace(changed, likely=holdable)),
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
