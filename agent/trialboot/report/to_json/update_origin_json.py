"""Builds the part of the state that says what a failed boot set changed, and who brought it."""

from dataclasses import replace
from typing import Final

from trialboot.core.packages.transaction import Journal
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import BootSetWithEntry, Failure
from trialboot.core.update.next_boot_change import Change
from trialboot.core.update.part import PartKind, parse_part
from trialboot.core.update.suspects import (
    BootSetDifferences,
    advise_on_suspect_kernel_arguments,
    compare_boot_sets,
    compare_releases,
    describe_update_parts_as_changes,
    differs_only_in_kernel,
    list_names_of_differences,
)
from trialboot.core.update.update_origin import BootSetOrigin, find_boot_set_origin
from trialboot.report.state.state_json_types import BlameJson, OriginJson

_MAX_NAMES: Final = 40


def find_blamed_differences(
    trial: Trial, next_boot: NextBoot | None, recorded: BootSetDifferences | None
) -> BootSetDifferences | None:
    """Return what the last failed boot set changed, from the best source that is left.

    None if the known-good had the same fault: nobody is advised to undo anything then.
    """
    if not trial.condemned or trial.condemned[-1].is_shared:
        return None
    failed = trial.condemned[-1]
    found = recorded or BootSetDifferences(release=failed.release, changes=(), until=failed.at)
    changes = found.changes
    if (
        trial.pinned
        and next_boot
        and isinstance(next_boot.wanted, BootSetWithEntry)
        and next_boot.wanted.boot_set.fingerprint == failed.fingerprint
        and isinstance(next_boot.changes, tuple)
    ):
        changes = next_boot.changes or changes  # the history has only the first rows
    changes = changes or _reconstruct_changes(trial, failed)
    # A clock may be wrong early in a boot, so the failure is the safer limit.
    return replace(found, changes=changes, until=failed.at, reasons=failed.reasons)


def _reconstruct_changes(trial: Trial, failed: Failure) -> tuple[Change, ...]:
    """Return the changes of a failure that the trial's record alone shows."""
    good = trial.known_good
    # A boot set that fails its soak becomes the previous one, and has no blame until a snapshot.
    for tried in (trial.candidate.boot_set if trial.candidate else None, trial.previous):
        if good and tried and tried.fingerprint == failed.fingerprint:
            return compare_boot_sets(good, tried)
    kernel = compare_releases(good.release if good else "", failed.release)
    parts = failed.blame.parts if failed.blame else ()
    others = (part for part in parts if not (kernel and parse_part(part).kind is PartKind.KERNEL))
    return (*kernel, *describe_update_parts_as_changes(others))


def differences_to_json(differences: BootSetDifferences | None, runs: Journal) -> BlameJson:
    """Return the keys `differences` and `brought`."""
    if differences is None:
        return {"differences": None, "brought": None}
    names, origin = list_names_of_differences(differences), find_boot_set_origin(runs, differences)
    undo = advise_on_suspect_kernel_arguments(differences)
    if names[_MAX_NAMES:]:
        names[_MAX_NAMES:] = [f"… and {len(names) - _MAX_NAMES} more"]
    return {
        "differences": {
            "names": names,
            "only_kernel": differs_only_in_kernel(differences),
            "undo": undo,
        },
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
        "removes_kernel": found.removes_kernel,
        "hold": found.hold,
        "earlier_runs": found.earlier_runs,
    }
