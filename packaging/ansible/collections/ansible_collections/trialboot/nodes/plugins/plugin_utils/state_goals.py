"""Waits until trialboot on a node has got somewhere."""

from collections.abc import Callable, Mapping
from typing import Final

from .errors import StopError, UnreachableError
from .node_state import NodeState
from .shell import Shell
from .trialboot_command import Trialboot

_GOALS: Final[Mapping[str, tuple[Callable[[NodeState], bool], str]]] = {
    "daemon": (lambda _: True, "has no state yet"),
    "known_good": (lambda state: state.has_known_good, "has no known-good yet"),
    "quorum": (lambda state: state.keeps_quorum, "is a control plane node that is not healthy"),
}
"""What a node can wait for, and what is said of it as long as that is missing."""


def await_goal(shell: Shell, host: str, goal: str) -> NodeState:
    """Return the node's state at the goal. Raises `StopError` once the patience is used up."""
    is_reached, lack = _GOALS[goal]
    state = None
    try:
        for number in shell.poll():
            if (state := Trialboot(shell).read_state()) and is_reached(state):
                return state
            if number == 0:
                shell.say(f"{lack}, and the play waits for it")
    except UnreachableError as error:
        raise StopError(f"The play needs {host}. {error}") from error
    found = f"its verdict is {state.describe_verdict()}" if state else "its daemon is silent"
    raise StopError(f"{host} {lack}, and {found}. 'trialboot status' there says more.")
