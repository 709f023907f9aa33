"""Asks the command 'trialboot' on a node."""

import json
from dataclasses import dataclass
from enum import Enum
from typing import Final, NamedTuple

from .errors import StopError
from .node_state import NodeState, parse_state
from .shell import Result, Shell

_HAS_VERDICT: Final = (0, 1, 2)
"""The exit codes of 'status --watch --exit-code' once no verdict is due."""
_WAITS: Final = 3
_APPLICATION: Final = "application: "
UPGRADE_QUESTION_MINUTES: Final = 2
"""How long one question waits for a turn. Each new question has to plan the upgrade again."""


class Answer(Enum):
    """An answer to a question, by the exit code of 'may-reboot --detailed'."""

    YES = 0
    NOT_SAFE = 1
    """Something on the node itself speaks against it, or the question has failed."""
    WAIT = _WAITS
    STOPPED = 5
    HELD_BACK = 6
    SERVERS_WAIT = 7


class Reply(NamedTuple):
    """An answer with its reasons."""

    answer: Answer
    why: str
    holds: frozenset[str] = frozenset()
    """The names of all that holds a reboot."""


@dataclass(frozen=True)
class Trialboot:
    """The command on one node. Each method raises `StopError` if the node stays away."""

    shell: Shell

    def read_state(self) -> NodeState | None:
        """Return the state as it is now; None if the daemon has none."""
        result = self.shell.run("trialboot status --json")
        return None if result.code else parse_state(result.out)

    def watch_for_verdict(self) -> NodeState | None:
        """Return the state as soon as no verdict is due; None after ten seconds."""
        result = self.shell.run("timeout 10 trialboot status --watch --json --exit-code")
        return parse_state(result.out) if result.code in _HAS_VERDICT else None

    def await_verdict(self) -> NodeState:
        """Return the state once its verdict is in, and any trial has ended."""
        reported = ""
        for _ in self.shell.poll(6 * self.shell.patience):
            if (state := self.watch_for_verdict()) and not state.is_in_trial:
                return state
            wait = (self.read_state() or NodeState()).describe_wait()
            if wait not in {"", reported}:
                self.shell.say(reported := wait)
        raise StopError("trialboot has given no verdict in time. Its daemon may not be running.")

    def ask_for_upgrade(self, *, waits: bool) -> Reply:
        """Take the node's turn to upgrade, or learn why it has none."""
        option = f" --wait {UPGRADE_QUESTION_MINUTES}m" * waits
        result = self.shell.run(f"trialboot may-upgrade --json{option}")
        if result.code == 0:
            return Reply(Answer.YES, "")
        if result.code != _WAITS:
            raise StopError(f"'trialboot may-upgrade' has failed: {result.text}")
        found = json.loads(result.out)
        return Reply(Answer.STOPPED if found["stopped"] else Answer.WAIT, found["reason"])

    def end_upgrade(self) -> None:
        """Give the turn back, unless a package run has used it."""
        self.shell.run("trialboot may-upgrade --done")

    def ask_for_reboot(self, *, reserves: bool) -> Reply:
        """Ask whether the node may reboot. A yes takes its turn if it `reserves`."""
        option = "" if reserves else " --no-reserve"
        result = self.shell.run(f"trialboot may-reboot{option} --detailed --json")
        answers = {answer.value: answer for answer in Answer}
        answer = answers.get(result.code, Answer.NOT_SAFE)
        return _parse_reply(result, answer)

    def has_update(self) -> bool:
        """Return whether the next boot changes, or will once the node has its turn."""
        result = self.shell.run("trialboot next --json --exit-code")
        if result.code not in {0, 1}:
            raise StopError("What its next boot loads is not known: 'trialboot next' says why.")
        return result.code == 1 or json.loads(result.out)["phase"] == "armed"

    def list_exempt_applications(self) -> list[str]:
        """Return the patterns of the applications that the node's contract.toml ignores."""
        result = self.shell.run("trialboot contract --json")
        lines = json.loads(result.out or "{}").get("ignore") or ()
        return [line.removeprefix(_APPLICATION) for line in lines if line.startswith(_APPLICATION)]

    def explain(self) -> str:
        """Return the screen of 'trialboot why'. Only 'status' makes the node read its cordon."""
        return self.shell.run("trialboot status >/dev/null 2>&1; trialboot why").text


def _parse_reply(result: Result, answer: Answer) -> Reply:
    """Return an answer with all its reasons, or only with the one that lasts for a day."""
    try:
        found = json.loads(result.out)
    except ValueError:
        return Reply(answer, result.text)
    holds = found.get("holds", {})
    lasting = holds.get("rollout") if answer is Answer.SERVERS_WAIT else ""
    return Reply(answer, lasting or "; ".join(found["reasons"]), frozenset(holds))
