"""Next-boot summaries of a host whose next boot has a new kernel."""

from dataclasses import replace

from tests.unit.core.trial.samples import (
    BLIND,
    GOOD,
    NEW,
    STEADY,
)
from trialboot.core.facts import BootId
from trialboot.core.shared_terms import Area, Risk
from trialboot.core.trial.next_boot import NextBoot
from trialboot.core.trial.queries.may_reboot import reboot_obstacles
from trialboot.core.trial.queries.wait_sentences import describe_wait
from trialboot.core.trial.values import Hold
from trialboot.core.update.change import Change, Kind

ROW = Change(
    kind=Kind.KERNEL_SWITCHED,
    area=Area.KERNEL,
    subject="release",
    before="a",
    after="b",
    risk=Risk.CAUTION,
)
NEXT_BOOT = NextBoot(
    taken_at="",
    boot=BootId("b"),
    running=GOOD,
    wanted=NEW,
    next_entry=NEW.entry,
    once_pending=False,
    changes=(ROW,),
    sentence="",
    protection=BLIND,
)
HELD = replace(STEADY, hold=Hold(at="", why="freeze"))


def describe_reboot_obstacles(trial, next_boot, **facts):
    """Return the reasons against a reboot as `may-reboot` prints them."""
    return tuple(map(describe_wait, reboot_obstacles(trial, next_boot, **facts)))
