"""Looks up the suspects that a node reports on the board, so that its screens name the same."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from trialboot.core.packages.package_changes import SourceChange
from trialboot.core.packages.repair_progress import find_start_of_suspects, list_source_changes
from trialboot.core.packages.suspect_packages import (
    ChangedPackages,
    list_changed_packages,
    rank_changed_packages,
)
from trialboot.core.packages.transaction import Journal
from trialboot.core.packages.version_order import is_older_version
from trialboot.core.rollout.packages.failure_states import APPLICATIONS_FAIL, LASTING
from trialboot.core.rollout.packages.package_results import PackageFailure, split_version
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.checks_of_this_boot import EVERY_CHECK, list_passed_checks
from trialboot.core.trial.state import Trial
from trialboot.core.verdict import Verdict


def list_lasting_failures(
    failures: Iterable[PackageFailure], outcome: str | None
) -> list[PackageFailure]:
    """Return the failures that the node still has. The record may lag behind a sound verdict."""
    states = APPLICATIONS_FAIL if outcome == Outcome.SOUND else LASTING
    return [each for each in failures if each.state in states]


def would_suspects_be_recorded(trial: Trial) -> bool:
    """Return whether a new fault has no suspect unless the node records a failure of packages.

    An observing node records none. And a boot that has never been sound may lack something because
    of any package, even if that stops no version on the board.
    """
    return trial.is_of_armed_host and EVERY_CHECK in list_passed_checks(trial)


def find_start_of_failures(
    journal: Journal, failures: Sequence[PackageFailure], last_sound: Timestamp
) -> Timestamp:
    """Return the time whose versions a repair goes back to; empty if the journal lacks it."""
    starts = [
        find_start_of_suspects(journal, {*map(split_version, each.suspects)}, each.at)
        for each in failures
    ]
    if any(each.followed_boot for each in failures):
        starts.append(last_sound)
    return min(filter(None, starts), default=NEVER)


def list_suspects(
    journal: Journal,
    failures: Sequence[PackageFailure],
    last_sound: Timestamp,
    verdict: Verdict | None,
) -> ChangedPackages:
    """Return exactly the suspects of these failures, the likeliest first.

    One that the journal no longer has comes last, without packages and without an old version.
    """
    since = find_start_of_failures(journal, failures, last_sound)
    found = {x.name: x for each in failures for x in _look_up_suspects(journal, each, since)}
    lost = tuple(source for source in found.values() if not source.packages)
    is_complete = not lost and all(each.is_complete for each in failures)
    ranked = rank_changed_packages(
        [row for source in found.values() for row in source.packages],
        verdict,
        "" if is_complete else "not all changes of the package runs are remembered",
        {name for run in journal for name in run.with_settings},
    )
    return replace(ranked, others=ranked.others + lost)


def is_failure_superseded(journal: Journal, failure: PackageFailure) -> bool:
    """Return whether the node has since installed a newer version of each suspect."""
    now = {x.name: x.after for _, x in list_source_changes(journal, failure.at)}
    return all(
        name in now and is_older_version(version, now[name])
        for name, version in map(split_version, failure.suspects)
    )


def _look_up_suspects(
    journal: Journal, failure: PackageFailure, since: Timestamp
) -> Iterator[SourceChange]:
    """Yield each suspect's change since a time, or else in the run that has brought it."""
    changed = list_changed_packages(journal, since, failure.at).sources if since else ()
    found = {(each.name, each.after): each for each in changed}
    versions = [*map(split_version, failure.suspects)]
    missing = {*versions} - found.keys()
    brought = {
        (source.name, source.after): run.time
        for run, source in list_source_changes(journal if missing else (), NEVER)
        if run.time <= failure.at and (source.name, source.after) in missing
    }
    in_run = {
        (at, each.name): each
        for at in set(filter(None, brought.values()))
        for each in list_changed_packages(journal, at, at).sources
    }
    for name, version in versions:
        lost = SourceChange(name=name, before="", after=version, packages=())
        at = brought.get((name, version), NEVER)
        yield found.get((name, version)) or in_run.get((at, name), lost)
