"""Trials in each phase, the events that move them, and readers of what a step decides."""

from dataclasses import replace
from typing import NamedTuple

from tests.unit.core.checks.samples import boot_set
from tests.unit.core.trial.flat import flat_replace, flat_trial
from trialboot.config import Config, Mode
from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.actions import (
    Action,
    BootOnce,
    Discard,
    ForgetOnce,
    Keep,
    PinKnownGood,
    Reboot,
    Repair,
    SecureRollback,
    Unpin,
    UpdateNode,
)
from trialboot.core.trial.events import (
    NOT_LOOKED_AT,
    Booted,
    Event,
    Judgement,
    KeepFailed,
    NextBootUnknownForLong,
    Retried,
    SnapshotTaken,
)
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry, Failure, RefusedUpdate
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import Verdict

AT = "2026-01-01T00:00:00Z"
HERE, LATER = BootId("boot-here-now"), BootId("boot-later-on")
ARMED, OBSERVE = TrialSettings(armed=True, cordon_at_rest=True), TrialSettings()
DEFAULTS = Config(mode=Mode.ARMED).policy
BLIND = Unknown("no permission")


def target(name: str, entry: str = "", summary: str = "", *objections: str) -> BootSetWithEntry:
    return BootSetWithEntry(
        entry=EntryId(entry or name),
        boot_set=boot_set(name),
        summary=summary,
        objections=objections,
    )


GOOD, NEW, OTHER, THIRD = target("good"), target("new"), target("other"), target("third")
LACKING = target("new", "", "", "ice is missing")
SOUND, WORSE, UNSURE = (
    Verdict(outcome=outcome, reasons=(f"because {outcome}",)) for outcome in Outcome
)


def condemned(what: BootSetWithEntry) -> Failure:
    return Failure(
        fingerprint=what.boot_set.fingerprint, release=what.boot_set.release, why="bad", at=AT
    )


FRESH = Trial(boot=HERE, running=GOOD)
STEADY = flat_trial(boot=HERE, running=GOOD, known_good=GOOD.boot_set, pinned=True)
WAITING = flat_replace(STEADY, phase=Phase.ARMED, candidate=NEW)
TRYING = flat_replace(WAITING, phase=Phase.TRIAL, running=NEW)
BACK = flat_replace(WAITING, phase=Phase.CONDEMNED, condemned=(condemned(NEW),))
LEAVING = replace(BACK, running=NEW)
RECOVERED = flat_replace(BACK, phase=Phase.RECOVERED)
BLESSED = flat_replace(STEADY, running=NEW, known_good=NEW.boot_set, previous=GOOD.boot_set)
STRANDED = flat_replace(BACK, phase=Phase.STRANDED)
IN_DOUBT = replace(WORSE, in_doubt=True)
INCONCLUSIVE = replace(condemned(NEW), in_doubt=True)
PAUSED = replace(RECOVERED, condemned=(INCONCLUSIVE,), judged=SOUND)
REFUSED = RefusedUpdate(
    fingerprint=NEW.boot_set.fingerprint,
    release=NEW.boot_set.release,
    objections=LACKING.objections,
    at=AT,
)


def booted(
    running: BootSetWithEntry | Unknown,
    boot: BootId = LATER,
    *,
    pending: bool = False,
    instead: str = "",
) -> Booted:
    return Booted(at=AT, boot=boot, running=running, once_pending=pending, instead=instead)


def end_of(ran: BootSetWithEntry, how: BootEndKind) -> BootEnd:
    return BootEnd(boot=HERE, found_in=LATER, at=AT, release=ran.boot_set.release, how=how)


def seen(
    wanted: BootSetWithEntry | Unknown, once: BootSetWithEntry | Unknown | None = NOT_LOOKED_AT
) -> SnapshotTaken:
    return SnapshotTaken(at=AT, wanted=wanted, once=once)


def judged(verdict: Verdict, boot: BootId = HERE) -> Judgement:
    return Judgement(at=AT, boot=boot, verdict=verdict)


UNKEPT = KeepFailed(at=AT, boot=HERE, why="needs 90 MiB, /boot has 3 MiB free")
RETRY = Retried(at=AT)
HELD = replace(STEADY, next_unknown="no permission")
TOO_LONG = NextBootUnknownForLong(at=AT)
GIVEN_BACK = "ForgetOnce, Unpin, uncordon"
PIN_AND_TRY = "PinKnownGood good, Keep new, BootOnce new"


def words(action: Action) -> str:
    match action:
        case UpdateNode(desired=desired):
            return "cordon" if desired.cordoned else "uncordon"
        case (
            Keep(boot_set=kept)
            | PinKnownGood(boot_set=kept)
            | Repair(boot_set=kept)
            | SecureRollback(boot_set=kept)
            | Discard(boot_set=kept)
        ):
            return f"{type(action).__name__} {kept.kernel}"
        case BootOnce(entry=entry):
            return f"BootOnce {entry}"
        case Reboot(leaving=leaving):
            return f"Reboot {leaving}"
        case ForgetOnce(spent=True):
            return "ForgetOnce spent"
        case ForgetOnce() | Unpin():
            return type(action).__name__


def todo_of(decision: Decision) -> str:
    return ", ".join(map(words, decision.todo))


def outcome(trial: Trial, event: Event, policy: TrialSettings = ARMED) -> str:
    """Tell the phase after an event, and what is done for it."""
    decision = step(trial, event, policy)
    return ": ".join(filter(None, (decision.trial.phase, todo_of(decision))))


def last_line(decision: Decision) -> str:
    return decision.trial.story[-1].text


class Case(NamedTuple):
    """A trial, what happens to it, and the `outcome`."""

    trial: Trial
    event: Event
    end: str


ON_TRIAL = Decision(trial=TRYING)
BLESSING = step(TRYING, judged(SOUND), ARMED)


def with_other_firmware(same_kernel: BootSetWithEntry) -> BootSetWithEntry:
    return replace(same_kernel, boot_set=replace(same_kernel.boot_set, firmware="other"))
