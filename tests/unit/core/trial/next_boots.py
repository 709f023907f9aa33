"""Next-boot summaries of a host whose next boot has a new kernel."""

from dataclasses import replace

from tests.unit.core.trial.samples import (
    BLIND,
    GOOD,
    NEW,
    STEADY,
)
from trialboot.core.basic_host_facts import BootId
from trialboot.core.status_enums import ChangeArea, ChangeRisk
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.queries.may_reboot import reboot_obstacles
from trialboot.core.trial.queries.wait_sentences import describe_reason_against_reboot
from trialboot.core.trial.state_types import Hold
from trialboot.core.update.next_boot_change import Change, ChangeKind

ROW = Change(
    kind=ChangeKind.KERNEL_SWITCHED,
    area=ChangeArea.KERNEL,
    subject="release",
    before="a",
    after="b",
    risk=ChangeRisk.CAUTION,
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
    return tuple(map(describe_reason_against_reboot, reboot_obstacles(trial, next_boot, **facts)))
