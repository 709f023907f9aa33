"""Lists each reason for which the board makes a node wait, with its sentence."""

from enum import Enum
from typing import Final

from trialboot.core.rollout.board import Permission
from trialboot.core.status_enums import BoardAnswer


class BoardWaitReason(Enum):
    """A reason for the answer `wait`. The answer `failed` has its own sentences."""

    GATE_CLOSED = "the rollout is paused"
    GATE_UNKNOWN = "the board's gate is not known: {why}"
    ZERO_BUDGET = "the budget is 0"
    LATE = "this node follows others (fleet.late_seconds), and no success is old enough"
    FIRST = "the board's «first» names {node}, and it has passed on no node yet"
    WORKER_FIRST = "{node} waits with it too, and goes before the control plane"
    REQUESTED = "{node} is to be rebooted first"
    TURN_UNUSED = "nobody rebooted this node in its turn"
    TRYING = "{node} tries it first"
    UNREADABLE = "{node} may be trying it: its entry does not say what it tries"
    DAMAGED = (
        "the entry of {node} cannot be read, and may name a failure: run «trialboot fleet» as "
        "root on that node, or remove the entry from the board"
    )
    FAULT = "{node} has a fault whose cause is not known yet: {why}"
    SOAK = "{node} has passed its trial, and is still in its soak"
    STALLED = "{node} cannot confirm its soak: {why}"
    UNHEALTHY = "{node} has got it, and is unhealthy: {why}"
    VOLUMES = "pods with volumes do not start on {node}, and a drain could take more of them down"
    SILENT = "{node} is not reporting: it has not confirmed its soak, and may hang"
    NOT_BACK = "{node} is not reporting: it is not back from its trial, and may hang"
    BUDGET = "the budget is in use by {node}: {why}"
    YOUNG = "twice the budget have got it, and it has not run long enough on {node}"
    BROKEN = "healthy nodes do not reboot while the budget is in use by {node}: {why}"
    MAJORITY = "most of the control plane waits until it has run for «servers_wait» on {node}"
    LAST_UPDATE = (
        "most of the control plane waits until {node} has run its last update for «servers_wait»"
    )
    SERVER_BEHIND = "{node} has missed the last update of the control plane, and goes first"
    SECOND_TRIAL = "{node} is to try it a second time: {why}"
    PAUSE = "its trial on {node} was inconclusive less than an hour ago: {why}"
    SERVER_AWAY = "the control plane node {node} is being rebooted, or not sound yet"
    SERVER_UPGRADES = "the control plane node {node} is in its turn to upgrade, or in its soak"
    SERVER_UNREADY = "the control plane node {node} is not Ready"
    SERVER_UNKNOWN = "{node} is on trial, and may be a control plane node: {why}"

    def describe(self, node: str = "", why: str = "") -> str:
        """Return the sentence."""
        return self.value.format(node=node, why=why).removesuffix(": ")

    def answer(self, node: str = "", why: str = "") -> Permission:
        """Return the answer `wait` for this reason."""
        return Permission(
            answer=BoardAnswer.WAIT, why=self.describe(node, why), is_queued=self in _QUEUED
        )


_QUEUED: Final = frozenset({BoardWaitReason.TRYING, BoardWaitReason.SOAK})
