"""Builds the part of the state that says what a failed boot set changed, and who brought it."""

from dataclasses import replace
from typing import Final

from trialboot.core.differences import (
    Differences,
    advise_on_arguments,
    compare_boot_sets,
    compare_releases,
    name_differences,
)
from trialboot.core.origin import BootSetOrigin, find_boot_set_origin
from trialboot.core.packages.transaction import Journal
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.state import Trial
from trialboot.core.trial.values import Choice
from trialboot.report.state_types import BlameJson, OriginJson

_MAX_NAMES: Final = 40


def find_blamed_differences(
    trial: Trial, outlook: Outlook | None, recorded: Differences | None
) -> Differences | None:
    """Return what the last failed boot set changed, from the best source that is left.

    None if the known-good had the same fault: nobody is advised to undo anything then.
    """
    if not trial.condemned or trial.condemned[-1].is_shared:
        return None
    failed, good, tried = trial.condemned[-1], trial.known_good, trial.candidate
    found = recorded or Differences(release=failed.release, changes=(), until=failed.at)
    changes = found.changes
    if (
        trial.pinned
        and outlook
        and isinstance(outlook.wanted, Choice)
        and outlook.wanted.boot_set.fingerprint == failed.fingerprint
        and isinstance(outlook.changes, tuple)
    ):
        changes = outlook.changes or changes  # the history has only the first rows
    if not changes and good and tried and tried.boot_set.fingerprint == failed.fingerprint:
        changes = compare_boot_sets(good, tried.boot_set)
    changes = changes or compare_releases(good.release if good else "", failed.release)
    # A clock may be wrong early in a boot, so the failure is the safer limit.
    return replace(found, changes=changes, until=failed.at, reasons=failed.reasons)


def differences_to_json(differences: Differences | None, runs: Journal) -> BlameJson:
    """Return the keys `differences` and `brought`."""
    if differences is None:
        return {"differences": None, "brought": None}
    names, origin = name_differences(differences), find_boot_set_origin(runs, differences)
    undo = advise_on_arguments(differences)
    if names[_MAX_NAMES:]:
        names[_MAX_NAMES:] = [f"… and {len(names) - _MAX_NAMES} more"]
    return {
        "differences": {"names": names, "undo": undo},
        "brought": _origin_to_json(origin) if origin else None,
    }


def _origin_to_json(found: BootSetOrigin) -> OriginJson:
    run = found.run
    return {
        "time": run.time,
        "manager": run.manager,
        "command": run.command,
        "user": run.user,
        "advice": found.advice,
        "needs_action": found.needs_action,
        "undo": found.undo,
        "hold": found.hold,
        "earlier_runs": found.earlier_runs,
    }
