"""Trials and menus of a pinned host, for the rules of the pin and take workers."""

from dataclasses import replace

from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.stalled_trial import GOOD, MENU, NEW, OLD, OTHER
from trialboot.core.basic_host_facts import BootId
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.actions import Reboot
from trialboot.core.trial.state_types import BootSetWithEntry, Drill, DrillFault, Probation

CANDIDATE = BootSetWithEntry(entry=OTHER.id, boot_set=NEW)
OLDER = BootSetWithEntry(entry=OLD.id, boot_set=GOOD)
STEADY = flat_trial(known_good=GOOD, pinned=True)
GUARDED = flat_trial(
    known_good=NEW,
    previous=GOOD,
    pinned=True,
    probation=Probation(blessed=CANDIDATE, since=NEVER, guard=OTHER.id),
)
DRILLING = flat_replace(
    STEADY, drill=Drill(failure=DrillFault.PANIC, at=NEVER, boot=BootId("b"), entry=OLD.id)
)
REBOOT = Reboot("worse", BootId("b"))

ONCE_NEW = replace(MENU, once=OTHER.id)
ONCE_OLD = replace(MENU, once=OLD.id)
ONCE_UNKNOWN = replace(ONCE_OLD, once_uncertainty="the block cannot be read")
OTHER_DEFAULT = replace(MENU, saved=OTHER.id)
