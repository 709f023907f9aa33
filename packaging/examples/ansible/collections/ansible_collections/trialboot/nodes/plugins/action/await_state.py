"""The task that waits until trialboot on a node has got somewhere."""

from collections.abc import Callable, Mapping
from typing import Any, Final

from ..plugin_utils.errors import StopError, UnreachableError
from ..plugin_utils.node_action import NodeAction
from ..plugin_utils.node_state import NodeState
from ..plugin_utils.trialboot_command import Trialboot

_GOALS: Final[Mapping[str, tuple[Callable[[NodeState], bool], str]]] = {
    "daemon": (lambda _: True, "has no state yet"),
    "known_good": (lambda state: state.has_known_good, "has no known-good yet"),
    "quorum": (lambda state: state.keeps_quorum, "is a control plane node that is not healthy"),
}
"""What a node can wait for, and what is said of it as long as that is missing."""


class ActionModule(NodeAction):
    """Asks up to `patience` times, `pause` seconds apart, for a `goal`. Returns the `mode`."""

    _VALID_ARGS = frozenset({"goal", "patience", "pause"})

    def work(self, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Fail with the node's state if the goal is not reached in time."""
        is_reached, lack = _GOALS[arguments["goal"]]
        shell = self.open_shell(int(arguments["patience"]), float(arguments["pause"]))
        state = None
        try:
            for number in shell.poll():
                if (state := Trialboot(shell).read_state()) and is_reached(state):
                    return {"mode": state.mode}
                if number == 0:
                    shell.say(f"{lack}, and the play waits for it")
        except UnreachableError as error:
            raise StopError(f"The play needs {self.host}. {error}") from error
        found = f"its verdict is {state.describe_verdict()}" if state else "its daemon is silent"
        raise StopError(f"{self.host} {lack}, and {found}. 'trialboot status' there says more.")
