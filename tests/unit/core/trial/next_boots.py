"""Next-boot summaries of a host whose next boot has a new kernel."""

from dataclasses import replace

from tests.unit.core.trial.samples import (
    BLIND,
    GOOD,
    NEW,
    STEADY,
)
from trialboot.core.basic_host_facts import BootId
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.rollout.may_reboot import RebootFacts, list_reboot_holds
from trialboot.core.status_enums import BoardAnswer, ChangeArea, ChangeRisk
from trialboot.core.trial.next_boot_summary import NextBoot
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


def describe_reboot_obstacles(trial, next_boot, *, armed=False, no_permission=None, **facts):
    """Return the reasons against a reboot as `may-reboot` prints them."""
    if no_permission:
        facts |= {
            "is_member": True,
            "asked": refusing(trial, no_permission, facts.get("asked")),
        }
    mode = "armed" if armed else "observe"
    holds = list_reboot_holds(
        RebootFacts(at="", mode=mode, trial=trial, next_boot=next_boot, **facts)
    )
    return tuple(dict.fromkeys(map(describe_reason_against_reboot, holds)))


def refusing(trial, why, asked=None):
    """Return a board's answer that makes this node's candidate, or its rollback, wait."""
    wait = Permission(answer=BoardAnswer.WAIT, why=why)
    fingerprint = trial.candidate.boot_set.fingerprint if trial.candidate else None
    asked = asked or LastBoardAnswer(at="", permission=wait)
    return replace(asked, permission=wait, fingerprint=fingerprint, return_turn=wait)
