"""Sequences of boots, played by the state machine, as the history remembers them."""

from dataclasses import replace

from tests.unit.core.trial.incident import Node
from tests.unit.core.trial.samples import GOOD, NEW, SOUND, UNSURE, WORSE
from trialboot.core.basic_host_facts import BootId
from trialboot.core.trial.events import Event, KeepFailed, SnapshotTaken
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import Verdict

A, B, C, D = map(BootId, ("boot-a", "boot-b", "boot-c", "boot-d"))


def at(minute: int) -> str:
    return f"2026-01-01T00:{minute:02}:00Z"


def played(*steps: BootSetWithEntry | Verdict | TrialSettings | Event) -> Node:
    """Play a node, a minute a step: boot sets are booted, verdicts given, and events told."""
    node, boots = Node(), iter((A, B, C, D))
    for minute, now in enumerate(steps, 1):
        match now:
            case BootSetWithEntry():
                node.start(next(boots), now, at(minute))
            case Verdict():
                node.judge(now, at(minute), 100.0 if node.boot == A else None)
            case TrialSettings():
                node.policy = now
            case _:
                node.tell(replace(now, at=at(minute)))
    return node


ARMED = (GOOD, SOUND, SnapshotTaken(at="", wanted=NEW))
ON_TRIAL = (*ARMED, NEW)
BLESSED, FAILED = (*ON_TRIAL, SOUND), (*ON_TRIAL, WORSE)
RECOVERED, STRANDED = (*FAILED, GOOD, SOUND), (*FAILED, GOOD, WORSE)
NEVER_CAME_UP = (*ARMED, GOOD, SOUND)
NO_ROOM = KeepFailed(at="", boot=B, why="no room")
STORIES = {
    "a boot without a verdict is not told": ((GOOD,), ""),
    "the next boot is armed": (ARMED, "a sound"),
    "a trial is told from its start": (ON_TRIAL, "a sound, b on trial"),
    "a sound candidate is blessed": (BLESSED, "a sound, b blessed"),
    "what comes later does not change how a trial ended": (
        (*BLESSED, WORSE),
        "a sound, b blessed",
    ),
    "a sound candidate has no room": ((*BLESSED, NO_ROOM), "a sound, b not kept"),
    "a verdict is unsure": ((*ON_TRIAL, UNSURE), "a sound, b unsure"),
    "a candidate is worse": (FAILED, "a sound, b condemned"),
    "the known-good is proven after a rollback": (
        (*RECOVERED, WORSE),
        "a sound, b condemned, c recovered",
    ),
    "the boot after a recovery is an ordinary one": (
        (*RECOVERED, GOOD, SOUND),
        "a sound, b condemned, c recovered, d sound",
    ),
    "the known-good is not proven yet": (
        (*FAILED, GOOD, UNSURE),
        "a sound, b condemned, c unsure",
    ),
    "the known-good fails too": (STRANDED, "a sound, b condemned, c stranded"),
    "somebody repairs a stranded node": ((*STRANDED, SOUND), "a sound, b condemned, c recovered"),
    "a candidate never comes up": (NEVER_CAME_UP, "a sound, - condemned, b recovered"),
    "a candidate goes down before it is proven": ((*ON_TRIAL, GOOD), "a sound, b condemned"),
    "a candidate is booted once more": ((*ON_TRIAL, NEW), "a sound, b cut short, c on trial"),
    "observe mode ends a trial": (
        (*ON_TRIAL, TrialSettings(armed=False), ARMED[-1]),
        "a sound, b cut short",
    ),
}
