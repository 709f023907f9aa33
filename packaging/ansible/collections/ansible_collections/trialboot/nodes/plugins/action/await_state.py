"""The task that waits until trialboot on a node has got somewhere."""

from collections.abc import Mapping
from typing import Any

from ..plugin_utils.node_action import NodeAction
from ..plugin_utils.state_goals import await_goal


class ActionModule(NodeAction):
    """Asks up to `patience` times, `pause` seconds apart, for a `goal`."""

    _VALID_ARGS = frozenset({"goal", "patience", "pause"})

    def work(self, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Fail with the node's state if the goal is not reached in time."""
        shell = self.open_shell(int(arguments["patience"]), float(arguments["pause"]))
        await_goal(shell, self.host, arguments["goal"])
        return {}
