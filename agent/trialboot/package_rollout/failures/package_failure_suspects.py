"""Looks up the suspects that a node reports on the board, so that its screens name the same."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from trialboot.core.packages.package_changes import SourceChange
from trialboot.core.packages.run_order import find_start_of_period
from trialboot.core.packages.transaction import Journal
from trialboot.core.packages.version_order import is_older_version
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.checks_of_this_boot import EVERY_CHECK, list_passed_checks
from trialboot.core.trial.state import Trial
from trialboot.core.verdict import Verdict
from trialboot.package_rollout.failures.failure_states import APPLICATIONS_FAIL, LASTING
from trialboot.package_rollout.failures.package_results import (
    PackageFailure,
    find_place_of_failure,
    split_version,
)
from trialboot.package_rollout.repair.repair_progress import (
    find_places_of_versions,
    list_source_changes,
)
from trialboot.package_rollout.suspect_packages import (
    ChangedPackages,
    list_changed_packages,
    rank_changed_packages,
)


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
) -> int | None:
    """Return the place whose versions a repair goes back to; None if the journal lacks it."""
    starts = [place for each in failures for place in _find_suspects(journal, each).values()]
    if last_sound and any(each.followed_boot for each in failures):
        starts.append(find_start_of_period(journal, last_sound))
    return min(starts, default=None)


def _find_suspects(journal: Journal, failure: PackageFailure) -> dict[tuple[str, str], int]:
    before = journal[: find_place_of_failure(journal, failure)]
    return find_places_of_versions(before, {*map(split_version, failure.suspects)})


def list_suspects(
    journal: Journal,
    failures: Sequence[PackageFailure],
    last_sound: Timestamp,
    verdict: Verdict | None,
) -> ChangedPackages:
    """Return exactly the suspects of these failures, the likeliest first.

    One that the journal no longer has comes last, without packages and without an old version.
    """
    start = find_start_of_failures(journal, failures, last_sound)
    found = {x.name: x for each in failures for x in _look_up_suspects(journal, each, start)}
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
    later = list_source_changes(journal, find_place_of_failure(journal, failure))
    now = {source.name: source.after for _, source in later}
    return all(
        name in now and is_older_version(version, now[name])
        for name, version in map(split_version, failure.suspects)
    )


def _look_up_suspects(
    journal: Journal, failure: PackageFailure, start: int | None
) -> Iterator[SourceChange]:
    """Yield each suspect's change since a place, or else in the run that has brought it.

    If two versions of a source are suspects, its change up to the installed one stands for both.
    """
    end, versions = (
        find_place_of_failure(journal, failure),
        [*map(split_version, failure.suspects)],
    )
    found = _index_changes(journal, start or 0, end)
    installed = {name for name, _ in found.keys() & versions}
    versions = [each for each in versions if each in found or each[0] not in installed]
    missing = find_places_of_versions(journal[:end], {*versions} - found.keys())
    for place in {*missing.values()}:
        own = _index_changes(journal, place, place + 1).items()
        found |= {version: source for version, source in own if missing.get(version) == place}
    for name, version in versions:
        lost = SourceChange(name=name, before="", after=version, packages=())
        yield found.get((name, version), lost)


def _index_changes(journal: Journal, start: int, end: int) -> dict[tuple[str, str], SourceChange]:
    return {(x.name, x.after): x for x in list_changed_packages(journal, None, start, end).sources}
