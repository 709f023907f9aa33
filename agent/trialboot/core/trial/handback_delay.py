"""Decides whether a host that leaves trialboot would then boot what has failed.

If so, `disarm` leaves the known-good as the boot loader's default, and a removal is refused. That
ends when the host's own default has changed, or when the operator forces it.

Nothing would roll that boot back, so an inconclusive failure counts too, and so does any
suspect that an armed host would try again. These do not count, because nothing has failed:

- an update that waits for its trial, is on hold, or is on trial without a verdict;
- a known-good on probation, even after a crash;
- a fault that the known-good has too.
"""

from collections.abc import Iterator

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.failure_cause import sort_cause_first
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.blame import does_failure_stop_boot_set, list_suspects
from trialboot.core.trial.state import (
    Trial,
    pre_check_failures_not_overruled,
    summarize_verdict_reasons,
)
from trialboot.core.trial.state_types import (
    BootSetWithEntry,
    DelayedHandback,
    Failure,
    HandbackFacts,
)
from trialboot.core.update.change_summary import format_truncated_name_list


def find_handback_delay(
    trial: Trial, wanted: BootSetWithEntry | Unknown, facts: HandbackFacts
) -> DelayedHandback | None:
    """Return why the host must not get its boot loader back yet; None if it may."""
    good = trial.known_good
    if good is None or not trial.pinned or facts.is_forced:
        return None
    if isinstance(wanted, Unknown):
        return next(_list_possible_failures(trial, facts), None)
    return next(_list_failures_of_own_default(trial, good, wanted, facts), None)


def _list_failures_of_own_default(
    trial: Trial, good: BootSet, wanted: BootSetWithEntry, facts: HandbackFacts
) -> Iterator[DelayedHandback]:
    own = wanted.boot_set
    if own != good:
        for failed in _list_standing_failures(trial):
            if _is_loaded_again(failed, good, wanted):
                same = failed.release == own.release
                name = own.release if same else f"{own.release} with a part of an earlier update"
                yield _make_delay(f"loads {name}, {_describe_failure(failed)}")
        for delay in _list_unrecorded_failures(trial, facts):
            if delay.suspect and _is_same_update(delay.suspect, own, good):
                yield delay
        for objection in pre_check_failures_not_overruled(trial, wanted):
            yield _make_delay(f"loads {own.release}, which failed a pre-check: {objection}")
    if facts.held_firmware:  # `wanted` is without it
        names = format_truncated_name_list(facts.held_firmware)
        yield _make_delay(f"loads the installed {names}, which was in a boot that failed")


def _list_possible_failures(trial: Trial, facts: HandbackFacts) -> Iterator[DelayedHandback]:
    """Yield what a default that cannot be read may load."""
    yield from _list_unrecorded_failures(trial, facts)
    for failed in _list_standing_failures(trial):
        yield _make_delay(f"may load {failed.release}, {_describe_failure(failed)}")
    yield from filter(None, [trial.delayed_handback])


def _list_standing_failures(trial: Trial) -> list[Failure]:
    """Return the failures that the operator has not withdrawn, the newest first."""
    to_try_again = (
        each
        for each in trial.forgiven
        if each.in_doubt or (each.blame and each.blame.ended_by and each.at > trial.forgiven_at)
    )
    return [each for each in (*to_try_again, *trial.condemned) if not each.is_shared][::-1]


def _list_unrecorded_failures(trial: Trial, facts: HandbackFacts) -> Iterator[DelayedHandback]:
    """Yield the failures that are only known while the update is armed or on trial."""
    if trial.delayed_handback and trial.delayed_handback.suspect:
        yield trial.delayed_handback
    if trial.candidate is None:
        return
    new, verdict = trial.candidate.boot_set, trial.judged
    if trial.phase is Phase.TRIAL and verdict and verdict.outcome is not Outcome.SOUND:
        cause = summarize_verdict_reasons(verdict)
        yield _make_delay(f"loads {new.release}, which did not pass here: {cause}", new)
    if trial.phase is Phase.ARMED and facts.stopped == new.fingerprint and not trial.alone:
        yield _make_delay(f"loads {new.release}, which has failed on another node", new)


def _is_loaded_again(failed: Failure, good: BootSet, wanted: BootSetWithEntry) -> bool:
    """Return whether a boot set has any suspect of a failure; if not known, its new kernel."""
    if does_failure_stop_boot_set(failed, wanted):
        return True
    if failed.blame and wanted.update:
        return not list_suspects(failed).isdisjoint(wanted.update.parts)
    return failed.release == wanted.boot_set.release != good.release


def _is_same_update(suspect: BootSet, own: BootSet, good: BootSet) -> bool:
    return suspect == own or suspect.release == own.release != good.release


def _describe_failure(failed: Failure) -> str:
    what = "did not pass here" if failed.in_doubt else "has failed here"
    what = "was recalled" if failed.recalled and not failed.in_soak else what
    return f"which {what}: {sort_cause_first(failed.reasons or [failed.why])[0]}"


def _make_delay(loads: str, suspect: BootSet | None = None) -> DelayedHandback:
    return DelayedHandback(why=f"this host's own default {loads}", suspect=suspect)
