"""Adds, narrows and withdraws the failures of a trial, by the rules of `blame`."""

from collections.abc import Collection, Mapping
from dataclasses import replace
from itertools import dropwhile
from typing import Final

from trialboot.core.boot_set import Fingerprint
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial import blame
from trialboot.core.trial.state import (
    Trial,
    is_last_failure_a_shared_fault,
    list_withdrawn_failures,
    with_timeline_entry,
    without_candidate,
)
from trialboot.core.trial.state_machine.known_good_comparison import last_candidate_faults
from trialboot.core.trial.state_types import (
    AT_REST,
    Blame,
    BootSetWithEntry,
    Failure,
    TimelineEntry,
)
from trialboot.core.trial.timeline_tags import BLESSINGS, TimelineTag
from trialboot.core.update.firmware_parts import path_or_processor_of_part, select_firmware_parts
from trialboot.core.update.update import FailureDependency, Update, dependency_name
from trialboot.core.verdict import list_known_losses

MAX_WITHDRAWN: Final = 8


def add_failure(trial: Trial, failed: Failure, candidate: BootSetWithEntry) -> Trial:
    """Add a failure, with the versions of its dependencies that have had their trial before.

    So a CNI that changes back and forth causes no further trials.
    """
    if failed.blame and (earlier := find_blame_ended_by_new_dependency(trial, candidate)):
        names = {*map(dependency_name, failed.blame.depends_on)}
        before = (*earlier.depends_on, earlier.ended_by)
        same = (each for each in before if dependency_name(each) in names)
        tried = tuple(dict.fromkeys((*same, *failed.blame.depends_on)))
        # Without its driver's new firmware, the update has failed already.
        may_split = failed.blame.may_split and not FailureDependency.DRIVER.select(
            [earlier.ended_by]
        )
        failed = replace(
            failed, blame=replace(failed.blame, depends_on=tried, may_split=may_split)
        )
    return replace(trial, condemned=(*trial.condemned, failed))


def find_blame_ended_by_new_dependency(trial: Trial, candidate: BootSetWithEntry) -> Blame | None:
    """Return the blame for an update's last failure, if a changed dependency has ended that."""
    failed = blame.find_stopping_failure(list_withdrawn_failures(trial), candidate)
    return failed.blame if failed and failed.blame and failed.blame.ended_by else None


def is_failed_update_minus_its_firmware(trial: Trial, wanted: BootSetWithEntry) -> bool:
    """Return whether a boot set is the update of the last trial without its failed firmware.

    trialboot derives that boot set by itself, so it is no fix, and the rollback is still news.
    """
    if not trial.condemned or wanted.update is None or wanted.boot_set == trial.known_good:
        return False
    failed = trial.condemned[-1]
    since = _list_moments_since_failure(trial, failed)
    if not since or any(x.tag in {TimelineTag.TRIAL, *BLESSINGS} for x in since):
        return False
    suspects, present = (
        {*map(path_or_processor_of_part, select_firmware_parts(parts))}
        for parts in (blame.list_suspects(failed, trial.condemned), wanted.update.parts)
    )
    return wanted.boot_set.release == failed.release and not suspects <= present


def _list_moments_since_failure(trial: Trial, failed: Failure) -> tuple[TimelineEntry, ...]:
    """Return the story from a failure on; empty if the story is that of a later trial."""
    places = [place for place, moment in enumerate(trial.story) if moment.at == failed.at]
    return trial.story[places[-1] :] if places else ()


def without_timeline_of_last_failure(trial: Trial) -> Trial:
    """Drop the failed trial that the story has kept while the rest of its update was armed."""
    since = _list_moments_since_failure(trial, trial.condemned[-1]) if trial.condemned else ()
    story = tuple(dropwhile(lambda x: x.tag is not TimelineTag.ARMED, since))
    return replace(trial, story=story or trial.story)


def assign_blame_where_missing(
    trial: Trial, updates: Mapping[Fingerprint, Update | None]
) -> Trial:
    """Assign the blame for failures whose update was not known when they were stored."""
    condemned = tuple(
        replace(each, blame=blame.assign_blame(each, update))
        if each.blame is None and (update := updates.get(each.fingerprint))
        else each
        for each in trial.condemned
    )
    return trial if condemned == trial.condemned else replace(trial, condemned=condemned)


def clear_suspects_that_passed_since(trial: Trial, passed: BootSetWithEntry) -> Trial:
    """Record in each failure which of its parts have passed a trial since."""
    parts = {*passed.update.parts} if passed.update else set()

    def clear(failed: Failure) -> Failure:
        if failed.blame is None:
            return failed
        cleared = parts.intersection(failed.blame.parts).union(failed.blame.cleared)
        return replace(failed, blame=replace(failed.blame, cleared=tuple(sorted(cleared))))

    return replace(trial, condemned=tuple(map(clear, trial.condemned)))


def withdraw_ended_failures(trial: Trial, at: Timestamp, wanted: BootSetWithEntry) -> Trial:
    """Withdraw each failure of which a dependency has changed, once its rollback is over."""
    if trial.phase not in AT_REST or trial.running is None or trial.wants_reboot:
        return trial
    failures = trial.condemned
    for failed in (*failures, *(each for each in trial.forgiven if each.in_doubt)):
        if changed := blame.find_dependency_that_ends_failure(failed, failures, wanted):
            why = f"with {blame.describe_new_dependency_version(changed)}"
            trial = _withdraw(trial, at, (failed,), why, changed)
    return trial


def withdraw_failure_by_known_losses(trial: Trial, at: Timestamp) -> Trial:
    """Withdraw the last failure if its trial lacked only what the known-good is known to lack."""
    lost = last_candidate_faults(trial) if is_last_failure_a_shared_fault(trial) else frozenset()
    if not (lost and lost.issubset(list_known_losses(trial.judged))):
        return trial
    why = "because the known-good has the same losses"
    return withdraw_failure(trial, at, trial.condemned[-1].fingerprint, why)


def withdraw_failure(
    trial: Trial, at: Timestamp, fingerprint: str, why: str = "with the accepted losses"
) -> Trial:
    """Withdraw the failure of one boot set, and those of earlier trials of the same update."""
    failures = trial.condemned
    failed = next((each for each in failures if each.fingerprint == fingerprint), None)
    if failed is None:
        return trial
    suspects = blame.list_suspects(failed, failures)
    same = [
        each
        for each in (*(each for each in trial.forgiven if each.in_doubt), *failures)
        if each.fingerprint == fingerprint
        or (suspects and blame.list_suspects(each, failures) == suspects)
    ]
    return _withdraw(trial, at, same, why)


def _withdraw(
    trial: Trial, at: Timestamp, ended: Collection[Failure], why: str, changed: str = ""
) -> Trial:
    """Withdraw failures. `changed` is the dependency that has ended them, if any has."""
    is_last = any(each in ended for each in trial.condemned[-1:])
    if is_last and trial.phase in {Phase.RECOVERED, Phase.STRANDED}:
        trial = without_candidate(trial)
    inconclusive_ones = (each for each in trial.forgiven if each.in_doubt and each not in ended)
    marked = (
        replace(each, in_doubt=False, blame=each.blame and replace(each.blame, ended_by=changed))
        for each in ended
    )
    withdrawn = (*list_withdrawn_failures(trial), *marked)
    trial = replace(
        trial,
        condemned=tuple(each for each in trial.condemned if each not in ended),
        forgiven=(*inconclusive_ones, *withdrawn[-MAX_WITHDRAWN:]),
    )
    return with_timeline_entry(trial, at, f"{withdrawn[-1].release} may be tried again {why}")
