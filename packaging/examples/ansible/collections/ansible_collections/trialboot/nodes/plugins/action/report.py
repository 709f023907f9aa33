"""The last task of upgrade.yml: print why it has stopped, if it has, and a table of the nodes."""

from typing import Any

from ansible.plugins.action import ActionBase

from ..plugin_utils.node_action import RECORDS, show
from ..plugin_utils.progress import format_progress


class ActionModule(ActionBase):
    """Reports on the `nodes`, and fails after a stop. It connects to none of them."""

    _VALID_ARGS = frozenset({"nodes"})
    _requires_connection = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Print the report, and return Ansible's result."""
        result: dict[str, Any] = super().run(tmp, task_vars)
        nodes = [RECORDS.load(host) for host in self._task.args["nodes"]]
        parts = [node.report for node in nodes if node.report]
        parts.append(format_progress(nodes))
        if stopped := [node.host for node in nodes if node.has_failed]:
            advice = "Once that is resolved, run the play again."
            result |= {"failed": True, "msg": f"Stopped at {', '.join(stopped)}. {advice}"}
        elif any(node.is_put_off for node in nodes):
            parts.append("Run the play again when those control plane nodes may reboot.")
        show("\n\n".join(parts) + "\n")
        return result
