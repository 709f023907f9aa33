"""Finds the boots of one trial in the history, and says in one sentence how it went."""

from collections.abc import Sequence
from dataclasses import dataclass

from trialboot.core.failure_cause import summarize_cause
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.execution.observe_mode import ObservedBoot, OutcomeIfArmed
from trialboot.core.trial.state_types import TimelineEntry
from trialboot.core.update.suspects import BootSetDifferences, compare_releases
from trialboot.core.verdict import Verdict
from trialboot.features.history.rules.boots import FAILED, BootResult, History, PastBoot


@dataclass(frozen=True, slots=True, kw_only=True)
class PastTrial:
    """A trial, or another boot that the user asks about, with the boots around it."""

    boot: PastBoot
    before: PastBoot | None = None
    """The last known boot before it."""
    after: tuple[PastBoot, ...] = ()
    """The boots after a failure, up to the one that has passed its checks."""
    good_since: Timestamp = NEVER
    """When the boot set that worked before it first booted; empty if that is not known."""

    @property
    def differences(self) -> BootSetDifferences:
        """How the boot differs from that boot set."""
        boot, verdict = self.boot, last_unsound_verdict(self.boot)
        good = boot.known_good or ("" if boot.condemned_at else boot.release)
        return BootSetDifferences(
            release=boot.release,
            changes=boot.changes or compare_releases(good, boot.release),
            since=self.good_since,
            until=boot.at,
            reasons=(*verdict.reasons, *verdict.evidence) if verdict else (),
        )

    @property
    def boots(self) -> tuple[PastBoot, ...]:
        """All boots, the oldest first."""
        return (*((self.before,) if self.before else ()), self.boot, *self.after)

    @property
    def story(self) -> tuple[TimelineEntry, ...]:
        """All moments of the trial, the oldest first, each once."""
        moments = (moment for past in (self.boot, *self.after) for moment in past.story)
        return tuple(dict.fromkeys(moments))


def index_of_last_failure_or_trial(history: History, observed: Sequence[ObservedBoot] = ()) -> int:
    """Return the index of the last failed trial, or else of the last trial or the last boot.

    The changed boots of observe mode count as trials. The history must not be empty.
    """
    places = range(len(history) - 1, -1, -1)
    changed = {each.boot for each in observed}
    bad = {each.boot for each in observed if each.result is OutcomeIfArmed.ROLL_BACK}
    failed = (i for i in places if history[i].end in FAILED or history[i].boot in bad)
    tried = (i for i in places if history[i].trial or history[i].boot in changed)
    return next(failed, next(tried, len(history) - 1))


def find_trial_for_boot_index(history: History, place: int) -> PastTrial:
    """Return the trial to which the boot at this index of the history belongs."""
    if history[place].end in {BootResult.RECOVERED, BootResult.STRANDED}:
        place = _index_of_previous_failed_boot(history, place)
    boot = history[place]
    after = _collect_boots_until_recovery(history[place + 1 :]) if boot.end in FAILED else ()
    return PastTrial(
        boot=boot,
        before=history[place - 1] if place else None,
        after=after,
        good_since=_first_start_of_last_good(history[:place], boot),
    )


def _first_start_of_last_good(earlier: History, boot: PastBoot) -> Timestamp:
    others = [past for past in earlier if past.fingerprint not in {"", boot.fingerprint}]
    good = [
        x.fingerprint
        for x in others
        if x.end in {BootResult.SOUND, BootResult.BLESSED, BootResult.RECOVERED}
    ]
    return next((past.at for past in others if past.fingerprint in good[-1:]), NEVER)


def _index_of_previous_failed_boot(history: History, place: int) -> int:
    """Return the index of the failed boot that caused a rollback; `place` if it is not known."""
    for earlier in range(place, -1, -1):
        if history[earlier].condemned_at:
            return earlier
    return place


def _collect_boots_until_recovery(later: History) -> History:
    found: list[PastBoot] = []
    for past in later:
        if past.trial or past.condemned_at:
            break
        found.append(past)
        if past.end is not BootResult.STRANDED and past.end is not BootResult.UNSURE:
            break
    return tuple(found)


def last_unsound_verdict(past: PastBoot) -> Verdict | None:
    """Return the last verdict of a boot that was not sound; None if there was none."""
    bad = [each.verdict for each in past.verdicts if each.verdict.outcome is not Outcome.SOUND]
    return bad[-1] if bad else None


def format_reason_for_boot_outcome(past: PastBoot) -> str:
    """Return the cause of the end of a boot, and how many more there are; or empty."""
    if past.why:
        return past.why
    verdict = last_unsound_verdict(past) or (past.verdicts[-1].verdict if past.verdicts else None)
    return summarize_cause((*verdict.reasons, *verdict.evidence)) if verdict else ""


def format_trial_headline(trial: PastTrial, node: str) -> str:
    """Return what happened on a node, in one sentence."""
    kernel = trial.boot.release
    words = {
        BootResult.ON_TRIAL: f"{kernel} is on trial on {node}, and has no verdict yet",
        BootResult.BLESSED: f"{kernel} was tried on {node}, passed and became the known-good",
        BootResult.CONDEMNED: _format_failure_headline(trial, node),
        BootResult.NOT_KEPT: f"{kernel} passed on {node}, but could not be kept as the known-good",
        BootResult.CUT_SHORT: f"The trial of {kernel} on {node} was cut short, without a decision",
        BootResult.RECOVERED: f"{kernel} passed its checks on {node} after a rollback",
        BootResult.STRANDED: (
            f"{node} needs a human: {kernel} runs, and no working fallback is left"
        ),
        BootResult.SOUND: f"The network of {node} is as it should be on {kernel}; no trial was on",
        BootResult.WORSE: f"The network of {node} is worse on {kernel}; no trial was on",
        BootResult.UNSURE: f"It is not known if {kernel} keeps the network of {node}",
    }
    return f"{words[trial.boot.end]}."


def _format_failure_headline(trial: PastTrial, node: str) -> str:
    boot, last = trial.boot, trial.after[-1] if trial.after else None
    head = f"The trial of {boot.release} on {node} failed"
    if not boot.trial:
        head = f"{boot.release} was given up on {node}"
    how = " by itself"
    if boot.by_operator:
        head, how = f"The operator rolled back {boot.release} on {node}", ""
    back = last.release if last else boot.known_good or "the known-good"
    if boot.is_shared:
        human = "; the node needs a human" if last and last.end is BootResult.STRANDED else ""
        head = f"The trial of {boot.release} on {node} decided nothing"
        return f"{head}: {back} had the same fault{human}"
    if last and last.end is BootResult.STRANDED:
        return f"{head}, and {back} fails too: the node needs a human"
    if last and last.end is BootResult.RECOVERED:
        return f"{head}, and the node rolled back{how} to {back}, which has passed its checks"
    # Without a boot id, a later boot reported that this one never came up.
    rolls = "rolls" if boot.boot and last is None else "rolled"
    return f"{head}, and the node {rolls} back to {back}"
