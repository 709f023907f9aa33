"""Turns the packages that have changed since a node was last sound into plain JSON values."""

from collections.abc import Sequence
from typing import Final

from trialboot.core.foreseen_settings import select_settings_named_by_verdict
from trialboot.core.packages.package_commands import (
    build_hold_command,
    build_undo_command,
    why_no_undo_command,
)
from trialboot.core.packages.suspect_packages import (
    list_changed_packages,
)
from trialboot.core.packages.transaction import Journal
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.checks_of_this_boot import find_latest_time_of_suspect_packages
from trialboot.core.trial.state import Trial
from trialboot.core.update.next_boot_change import Change
from trialboot.report.state_json_types import OtherPackagesJson

MAX_PACKAGES: Final = 50


def changed_packages_to_json(
    trial: Trial, runs: Journal, since: Timestamp, now: Timestamp, foreseen: Sequence[Change]
) -> OtherPackagesJson | None:
    """Return what has changed since the node was last sound, if no update explains a fault."""
    until = find_latest_time_of_suspect_packages(trial, now)
    if not until:
        return None
    changed = list_changed_packages(runs, since, until, trial.judged)
    rows = changed.rows
    is_current = until == now or (runs and runs[-1].time <= until)
    return {
        "count": len(rows) if rows or not changed.why_incomplete else None,
        "changes": [
            {"name": x.name, "architecture": x.architecture, "before": x.before, "after": x.after}
            for x in rows[:MAX_PACKAGES]
        ],
        "source_count": len(changed.sources),
        "sources": [
            {
                "name": x.name,
                "before": x.before,
                "after": x.after,
                "likely": x in changed.likely,
                "packages": [row.name for row in x.packages],
            }
            for x in changed.sources[:MAX_PACKAGES]
        ],
        "restarted": list(trial.judged.restarted if trial.judged else ()),
        "unknown": changed.why_incomplete,
        "undo": build_undo_command(changed) if is_current else "",
        "why_no_undo": why_no_undo_command(changed) if is_current else "a package run came later",
        "hold": build_hold_command(changed),
        "settings": [
            {"subject": x.subject, "before": x.before, "after": x.after}
            for x in select_settings_named_by_verdict(foreseen, trial.judged)
        ],
    }
