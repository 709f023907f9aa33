"""Parses the output of 'trialboot status --json', and tells what it means for an upgrade."""

import json
from collections.abc import Collection
from dataclasses import dataclass
from typing import Any, Final

_AT_REST: Final = frozenset({"steady", "armed", "recovered"})
_NOT_FOR_QUORUM: Final = frozenset(
    {"devices", "gateway", "links", "mounts", "raids", "resources", "routes", "rules"}
)
"""If only these checks fail and the node works, it is still Ready and reaches the API server."""
_NAMED_FAULTS: Final = 2


@dataclass(frozen=True)
class NodeState:
    """What the plays need of a node's state."""

    boot: str = ""
    mode: str = ""
    phase: str = ""
    meaning: str = ""
    kernel: str = ""
    candidate: str = ""
    """The kernel of the update that waits, is on trial, or has failed last."""
    runs_known_good: bool = False
    has_known_good: bool = False
    outcome: str = ""
    """The verdict; empty while one is due."""
    faults: tuple[str, ...] = ()
    failed_checks: frozenset[str] = frozenset()
    work_fails: bool = False
    has_mere_loss: bool = False
    """Only routes, rules, virtual links or services make it worse, and all its work goes on."""
    known_losses: tuple[str, ...] = ()
    """What it lacks without being worse for it, because its known-good lacks that too."""
    is_damaged: bool = False
    """The known-good's files are damaged."""
    is_server: bool = False
    waits_until: str = ""
    failing_so_far: tuple[str, ...] = ()
    """What fails while a verdict is due."""
    wants_rollback: bool = False
    """It waits for a reboot into its known-good."""
    is_acting: bool = True
    """trialboot does not merely report there."""
    failed_nodes: frozenset[str] = frozenset()
    """The other Nodes on which its update or its packages have failed."""
    nodes_rolling_back: frozenset[str] = frozenset()
    """The other Nodes whose turn it is to reboot into their known-good."""

    @property
    def is_in_trial(self) -> bool:
        """Whether a trial or its rollback is under way."""
        return self.phase in {"trial", "condemned"}

    @property
    def works(self) -> bool:
        """Whether the node does its work, though it may have lost something."""
        return (
            self.phase in _AT_REST and self.outcome in {"sound", "worse"} and not self.work_fails
        )

    @property
    def keeps_quorum(self) -> bool:
        """Whether this server can stand in for another one."""
        has_only_lost = bool(self.failed_checks) and self.failed_checks <= _NOT_FOR_QUORUM
        return self.works and (self.outcome == "sound" or self.has_mere_loss or has_only_lost)

    @property
    def harmless_faults_of_boot(self) -> tuple[str, ...]:
        """The faults of a new boot's first verdict that trialboot counts against no update."""
        return self.faults if self.has_mere_loss and self.runs_known_good else ()

    def is_unharmed(self, old_faults: Collection[str]) -> bool:
        """Return whether the node works, and has no fault besides these."""
        is_as_before = self.outcome == "sound" or {*self.faults} <= {*old_faults}
        return self.works and is_as_before and not self.is_damaged

    def describe_wait(self) -> str:
        """Return what fails so far, while a verdict is due; empty if nothing does."""
        so_far = "; ".join(self.failing_so_far[:_NAMED_FAULTS])
        return so_far and f"waits for trialboot's verdict. So far: {so_far}"

    def describe_verdict(self) -> str:
        """Return the verdict with its first reason."""
        if self.outcome == "sound" and self.is_damaged:
            return "sound, but its known-good is damaged"
        if self.outcome == "sound" and self.known_losses:
            return f"sound, but it has lost {self.known_losses[0]}"
        return ": ".join((self.outcome or "still due", *self.faults[:1]))


def parse_state(text: str) -> NodeState | None:
    """Return the state in a command's output; None if the daemon has not written one."""
    try:
        found = json.loads(text)
    except ValueError:
        return None
    if not (isinstance(found, dict) and found.get("phase")):
        return None

    def part(key: str) -> dict[str, Any]:
        return found.get(key) or {}

    verdict = {} if found.get("due_verdict") else part("verdict")
    running, checks = part("running"), verdict.get("checks", {})
    news, entries = part("board_news"), part("fleet").get("entries", ())
    failures = (*news.get("failures", ()), *(each for each in entries if each["says"] == "worse"))
    return NodeState(
        boot=found.get("boot", ""),
        mode=found.get("mode", ""),
        phase=found["phase"],
        meaning=found.get("meaning", ""),
        kernel=running.get("release", ""),
        candidate=part("candidate").get("release", ""),
        runs_known_good=running.get("fingerprint", "") == part("known_good").get("fingerprint"),
        has_known_good=bool(found.get("pinned")),
        outcome=verdict.get("outcome", ""),
        faults=() if verdict.get("outcome") == "sound" else tuple(verdict.get("reasons", ())),
        failed_checks=frozenset(name for name in checks if checks[name] == "fail"),
        work_fails=bool(verdict.get("work_fails") or found.get("broken")),
        has_mere_loss=bool(verdict.get("mere_loss")),
        known_losses=tuple(verdict.get("known_losses", ())),
        is_damaged=bool(part("next").get("damage")),
        is_server=bool(part("fleet").get("control_plane")),
        waits_until=part("fleet").get("waits_until") or "",
        failing_so_far=tuple(part("due_verdict").get("failing", ())),
        wants_rollback=bool(found.get("wants_reboot")),
        is_acting=not found.get("report_only"),
        failed_nodes=frozenset(each["node"] for each in failures),
        nodes_rolling_back=frozenset(news.get("rolling_back", ())),
    )
