"""Sample trials on probation, and the events that move them."""

from dataclasses import replace
from typing import Any

from tests.unit.core.checks.samples import boot_set
from tests.unit.core.trial.flat import flat_replace, flat_trial
from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.timestamp import Timestamp, add_seconds
from trialboot.core.trial import events
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry, Drill, DrillFault, Probation
from trialboot.core.trial.trial_settings import TrialSettings

EARLIER, AT, LATER = (Timestamp(f"2026-01-{day}T00:00:00Z") for day in ("09", "10", "20"))
POLICY = TrialSettings(armed=True, probation_seconds=7 * 86400.0)
OLD, NEW, NEXT = (
    BootSetWithEntry(entry=EntryId(n), boot_set=boot_set(n)) for n in ("old", "new", "next")
)
BOOT = BootId("b")
BLESSED = flat_trial(
    boot=BOOT,
    running=NEW,
    known_good=NEW.boot_set,
    previous=OLD.boot_set,
    pinned=True,
    probation=Probation(blessed=NEW, since=AT),
)
GUARDED = flat_replace(BLESSED, probation=Probation(blessed=NEW, since=AT, guard=NEW.entry))
PANIC = "Kernel panic - not syncing: Fatal exception"
DISPLACED = replace(GUARDED, running=OLD)
RECALL = events.Recalled(at=AT, fingerprint=NEW.boot_set.fingerprint, why="it loses data")
UNKEPT = events.KeepFailed(at=AT, boot=BOOT, why="damaged")
RESET = BootEnd(
    boot=BOOT,
    found_in=BOOT,
    at=add_seconds(AT, 120),
    release=NEW.boot_set.release,
    how=BootEndKind.UNKNOWN,
)
DRILL = Drill(failure=DrillFault.PANIC, at=AT, boot=BOOT)


def seen(
    wanted: BootSetWithEntry | Unknown = NEW, once: BootSetWithEntry | None = NEW, **more: Any
) -> events.SnapshotTaken:
    return replace(events.SnapshotTaken(at=AT, wanted=wanted, once=once), **more)


def ended(
    trial: Trial, how: BootEndKind, runs: BootSetWithEntry | Unknown = NEW, **more: Any
) -> Decision:
    """End the running boot in this way, and return the decision on the next one."""
    assert trial.running
    boot = BootId(f"{trial.boot}+")
    end = BootEnd(
        boot=more.pop("ended_boot", trial.boot),
        found_in=boot,
        at=AT,
        release=trial.running.boot_set.release,
        how=how,
        lines=more.pop("lines", ("BUG: null pointer", PANIC)),
    )
    ends = (*more.pop("past", ()), end)
    event = events.Booted(at=AT, boot=boot, running=runs, once_pending=False, ends=ends)
    return step(trial, replace(event, **more), POLICY)


def after(trial: Trial, *hows: BootEndKind, **more: Any) -> Trial:
    for how in hows:
        trial = ended(trial, how, **more).trial
    return trial


def old_panic(at: Timestamp = EARLIER, release: str = OLD.boot_set.release) -> BootEnd:
    return BootEnd(
        boot=BootId("x"), found_in=BootId("y"), at=at, release=release, how=BootEndKind.PANIC
    )
