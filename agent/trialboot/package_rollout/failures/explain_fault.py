"""Decides which packages may explain a node's fault, and whether one command may undo them."""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from trialboot.core.packages.node_versions import is_node_change
from trialboot.core.packages.run_order import find_end_of_period, find_start_of_period
from trialboot.core.packages.transaction import Journal
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.checks_of_this_boot import find_latest_time_of_suspect_packages
from trialboot.core.trial.state import Trial
from trialboot.package_rollout.failures.package_failure_suspects import (
    find_start_of_failures,
    list_lasting_failures,
    list_suspects,
    would_suspects_be_recorded,
)
from trialboot.package_rollout.failures.package_results import (
    PackageFailure,
)
from trialboot.package_rollout.repair.package_commands import (
    build_hold_command,
    build_undo_command,
    why_no_undo_command,
)
from trialboot.package_rollout.suspect_packages import ChangedPackages, list_changed_packages


class PackagesBehindFault(NamedTuple):
    """The packages that have changed before a fault, with the commands that a person may run."""

    changed: ChangedPackages
    are_suspects: bool
    """They count against a run. Otherwise they are all changes since the node was last sound."""
    undo: str
    why_no_undo: str
    hold: str


def find_packages_behind_fault(
    trial: Trial,
    runs: Journal,
    failures: Sequence[PackageFailure],
    *,
    since: Timestamp,
    now: Timestamp,
) -> PackagesBehindFault | None:
    """Return None without a fault, or if an update explains it. The node was sound `since`."""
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
    by_hand = [x.name for x in changed.sources if is_node_change(x)]
    obstacle = f"no package has installed {by_hand[0]}" if by_hand else obstacle
    holdable = tuple(source for source in changed.likely if source.name not in by_hand)
    return PackagesBehindFault(
        changed,
        are_suspects,
        undo="" if obstacle else build_undo_command(changed),
        why_no_undo=obstacle or why_no_undo_command(changed),
        hold=build_hold_command(replace(changed, likely=holdable)),
    )
