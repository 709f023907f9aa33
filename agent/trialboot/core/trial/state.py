"""Defines the state of a trial, the decision that changes it, and queries on both."""

from dataclasses import dataclass, field, replace
from typing import ClassVar

from trialboot.core.boot_set import BootSet, Fingerprint
from trialboot.core.failure_cause import sort_cause_first
from trialboot.core.status_enums import KnownGoodComparison, Outcome, Phase
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.actions import Action
from trialboot.core.trial.state_types import (
    MAX_TIMELINE,
    ArmedStage,
    BootSetWithEntry,
    Drill,
    Failure,
    LostOneShots,
    Pinned,
    Probation,
    Stage,
    SteadyStage,
    TimelineEntry,
    Unpinned,
)
from trialboot.core.trial.stored_trial import StoredTrial, TrialFields
from trialboot.core.trial.timeline_tags import TimelineTag
from trialboot.core.verdict import Verdict


@dataclass(frozen=True, slots=True, kw_only=True)
class Trial(TrialFields):
    """The state of a trial, and of the boot sets before it."""

    STORED_FORM: ClassVar[type] = StoredTrial

    stage: Stage = field(default_factory=SteadyStage)
    pin: Pinned | Unpinned = field(default_factory=Unpinned)
    lost: LostOneShots | None = None

    @property
    def phase(self) -> Phase:
        """The phase of the stage."""
        return self.stage.phase

    @property
    def outcome(self) -> Outcome | None:
        """The outcome of this boot's last verdict; None without one."""
        return self.judged.outcome if self.judged else None

    @property
    def candidate(self) -> BootSetWithEntry | None:
        """The boot set that is armed, on trial, or has just failed."""
        return None if isinstance(self.stage, SteadyStage) else self.stage.candidate

    @property
    def replaced(self) -> BootSetWithEntry | None:
        """As in `ArmedStage`."""
        return self.stage.replaced if isinstance(self.stage, ArmedStage) else None

    @property
    def armed_at(self) -> Timestamp:
        """When the candidate that waits for its trial was armed; empty if none waits."""
        return self.stage.since if isinstance(self.stage, ArmedStage) else NEVER

    @property
    def alone(self) -> Fingerprint | None:
        """The armed candidate, if a reboot may try it without the fleet's permission."""
        is_exempt = is_exempt_from_permission(self)
        return self.candidate.boot_set.fingerprint if self.candidate and is_exempt else None

    @property
    def drill(self) -> Drill | None:
        """As in `SteadyStage`."""
        return self.stage.drill if isinstance(self.stage, SteadyStage) else None

    @property
    def pinned(self) -> bool:
        """Whether the boot loader's default is ours."""
        return isinstance(self.pin, Pinned)

    @property
    def is_of_armed_host(self) -> bool:
        """Whether it is pinned because the host is armed, and not only to keep a failure out."""
        return self.pinned and self.delayed_handback is None

    @property
    def known_good(self) -> BootSet | None:
        """The boot set that last proved itself."""
        return self.pin.known_good

    @property
    def previous(self) -> BootSet | None:
        """The known-good before this one; it is still in the boot store."""
        return self.pin.previous

    @property
    def probation(self) -> Probation | None:
        """The known-good's probation, while it lasts."""
        return self.pin.probation if isinstance(self.pin, Pinned) else None

    @property
    def wants_reboot(self) -> str:
        """Why this boot asks for a reboot into the known-good, which it never causes; or empty."""
        return self.pin.wants_reboot if isinstance(self.pin, Pinned) else ""

    @property
    def once_lost(self) -> bool:
        """Whether one one-shot was lost, and is set once more."""
        return self.lost == LostOneShots()

    @property
    def loses_once(self) -> str:
        """Why this update gets no further one-shot; or empty."""
        return self.lost.twice if self.lost else ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Decision:
    """The new state of a trial and the actions to perform. It is stored before they run."""

    trial: Trial
    todo: tuple[Action, ...] = ()


@dataclass(frozen=True, slots=True)
class LoaderState:
    """What trialboot sets in the boot loader."""

    default: BootSet | None = None
    """The kept boot set in our menu entry; None if the default is the host's own."""
    one_shot: BootSetWithEntry | None = None


def desired_loader_state(trial: Trial) -> LoaderState:
    """Return the default and the one-shot that a state wants. `boot_loader_actions` sets them."""
    match trial.pin, trial.stage:
        case Pinned(good), ArmedStage(candidate):
            # The description of an update may change, as with the CNI, while its one-shot stays.
            return LoaderState(
                good,
                replace(candidate, update=None) if candidate and candidate.update else candidate,
            )
        case Pinned(good, BootSet() as previous, Probation(guard=entry)), _ if entry:
            return LoaderState(previous, BootSetWithEntry(entry=entry, boot_set=good))
        case Pinned(good), SteadyStage(Drill(entry=entry, cut_off=None)) if entry:
            return LoaderState(good, BootSetWithEntry(entry=entry, boot_set=good))
        case Pinned(good), _:
            return LoaderState(good)
        case _:
            return LoaderState()


def is_network_drill_active(trial: Trial) -> bool:
    """Return whether a drill has cut this boot off from the network."""
    return trial.drill is not None and trial.drill.cut_off == trial.boot


def is_known_good(trial: Trial, running: BootSetWithEntry) -> bool:
    """Return whether the running boot set is the known-good."""
    good = trial.known_good
    return good is not None and running.boot_set.fingerprint == good.fingerprint


def is_failed_boot_set(trial: Trial, boot_set: BootSet) -> bool:
    """Return whether this very boot set has failed. For an update, ask `blame`."""
    return any(c.fingerprint == boot_set.fingerprint for c in trial.condemned)


def list_withdrawn_failures(trial: Trial) -> tuple[Failure, ...]:
    """Return the last failures that no longer count."""
    return tuple(each for each in trial.forgiven if not each.in_doubt)


def usable_previous_known_good(trial: Trial) -> BootSet | None:
    """Return the previous known-good, unless it has failed."""
    before = trial.previous
    return None if before is None or is_failed_boot_set(trial, before) else before


def is_previous_known_good_running(trial: Trial) -> bool:
    """Return whether the running boot set is the previous known-good."""
    return trial.running is not None and trial.running.boot_set == trial.previous


def one_shot_for_probation(trial: Trial) -> BootSetWithEntry | None:
    """Return the one-shot that boots a known-good on probation; None if the default boots it."""
    desired = desired_loader_state(trial)
    return desired.one_shot if desired.default != trial.known_good else None


def is_same_entry_or_boot_set(one: BootSetWithEntry, other: BootSetWithEntry) -> bool:
    """Return whether entry or boot set are the same: a package run may change an entry's files."""
    return one.entry == other.entry or one.boot_set.fingerprint == other.boot_set.fingerprint


def is_own_one_shot(trial: Trial, once: BootSetWithEntry) -> bool:
    """Return whether a one-shot is the desired one, or boots the candidate that was replaced."""
    ours = filter(None, (desired_loader_state(trial).one_shot, trial.replaced))
    if trial.phase is Phase.ARMED:
        return any(is_same_entry_or_boot_set(once, target) for target in ours)
    return any(once.entry == target.entry for target in ours)


def is_exempt_from_permission(trial: Trial) -> bool:
    """Return whether the operator has exempted the armed candidate from the fleet's permission."""
    return isinstance(trial.stage, ArmedStage) and trial.stage.alone


def last_failure_reason(trial: Trial) -> str:
    """Return why the last trial failed."""
    return trial.condemned[-1].why if trial.condemned else "the trial ended"


def is_last_failure_a_shared_fault(trial: Trial) -> bool:
    """Return whether the known-good had the fault for which the last trial failed."""
    return bool(trial.condemned) and trial.condemned[-1].is_shared


def pre_check_failures_not_overruled(trial: Trial, wanted: BootSetWithEntry) -> tuple[str, ...]:
    """Return the objections to a boot set that the operator has not overruled."""
    return () if wanted.boot_set.fingerprint in trial.allowed else wanted.objections


def trial_obstacles(trial: Trial, wanted: BootSetWithEntry) -> tuple[str, ...]:
    """Return why this host cannot try a boot set, with evidence from its own boots first."""
    seen = (trial.misled, trial.loses_once) if trial.pinned else ()
    return (*(why for why in seen if why), *wanted.obstacles)


def list_reasons_not_to_try(trial: Trial, wanted: BootSetWithEntry) -> tuple[str, ...]:
    """Return why a boot set is not tried: obstacles first. Empty if it can be tried."""
    return (*trial_obstacles(trial, wanted), *pre_check_failures_not_overruled(trial, wanted))


def end_trial(trial: Trial, stage: Stage) -> Trial:
    """Move to a stage after the trial. A fault not found on the known-good is the candidate's."""
    pending = {KnownGoodComparison.PENDING, KnownGoodComparison.DOUBTED}
    failed = (replace(c, comparison=None) if c.control in pending else c for c in trial.condemned)
    return replace(trial, stage=stage, condemned=tuple(failed))


def without_candidate(trial: Trial) -> Trial:
    """Return the trial in phase steady, with nothing armed and no drill."""
    return end_trial(trial, SteadyStage())


def with_probation(trial: Trial, probation: Probation | None) -> Trial:
    """Return the trial with another state of its pinned known-good's probation."""
    pin = replace(trial.pin, probation=probation) if isinstance(trial.pin, Pinned) else trial.pin
    return replace(trial, pin=pin)


def with_previous_as_known_good(trial: Trial) -> Trial:
    """Return the trial with the previous known-good pinned; unpinned if there is none."""
    return replace(trial, pin=Pinned(trial.previous) if trial.previous else Unpinned())


def without_previous_known_good(trial: Trial) -> Trial:
    """Return the trial without the previous known-good, and so without a guard."""
    trial = with_probation(trial, trial.probation and replace(trial.probation, guard=None))
    return replace(trial, pin=replace(trial.pin, previous=None))


def with_boot_loader_given_back(trial: Trial) -> Trial:
    """Return the trial of a host that has its boot loader back."""
    return replace(trial, pin=Unpinned(trial.known_good, trial.previous), delayed_handback=None)


def with_timeline_entry(
    trial: Trial, at: Timestamp, text: str, tag: TimelineTag = TimelineTag.NONE
) -> Trial:
    """Add one line to a trial's story, and drop the oldest lines beyond `MAX_TIMELINE`."""
    entry = TimelineEntry(at=at, boot=trial.boot, text=tag.with_details(text), tag=tag)
    return replace(trial, story=(*trial.story, entry)[-MAX_TIMELINE:])


def with_recurring_timeline_entry(trial: Trial, at: Timestamp, text: str) -> Trial:
    """Add a line about a lasting trouble, unless that would show it twice in a row."""
    is_repeated = bool(trial.story) and trial.story[-1].text == text
    return trial if is_repeated else with_timeline_entry(trial, at, text)


def summarize_verdict_reasons(verdict: Verdict) -> str:
    """Return a verdict's cause, and how many more reasons there are."""
    cause = sort_cause_first((*verdict.reasons, *verdict.evidence) or ("no reason is known",))[0]
    more = len(verdict.reasons) - 1
    return f"{cause}{f' (and {more} more)' if more > 0 else ''}"
