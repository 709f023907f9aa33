"""The last task of upgrade.yml: print why it has stopped, if it has, and a table of the nodes."""

from collections.abc import Iterator, Sequence
from typing import Any

from ansible.plugins.action import ActionBase

from ..plugin_utils.node_action import RECORDS, show
from ..plugin_utils.progress import Progress, format_progress
from ..plugin_utils.timestamps import format_local_time


class ActionModule(ActionBase):
    """Reports on the `nodes`, and fails after a stop. It connects to none of them."""

    _VALID_ARGS = frozenset({"nodes"})
    _requires_connection = False

    def run(self, tmp: None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        """Print the report, and return Ansible's result."""
        result: dict[str, Any] = super().run(tmp, task_vars)
        nodes = [RECORDS.load(host) for host in self._task.args["nodes"]]
        # The report of the failed node comes last, because it ends with the repair.
        parts = [node.report for node in sorted(nodes, key=lambda node: node.has_failed)]
        parts.append(format_progress(nodes))
        if stopped := [node.host for node in nodes if node.has_failed]:
            advice = "Once that is resolved, run the play again."
            result |= {"failed": True, "msg": f"Stopped at {', '.join(stopped)}. {advice}"}
        else:
            parts += _list_next_steps(nodes)
        show("\n\n".join(filter(None, parts)) + "\n")
        return result


def _list_next_steps(nodes: Sequence[Progress]) -> Iterator[str]:
    if waiting := [node for node in nodes if node.is_put_off]:
        start = max(node.waits_until for node in waiting)
        yield (
            f"Run the play again{start and f' after {format_local_time(start)}'}, to reboot "
            f"{', '.join(node.host for node in waiting)}. Most control plane nodes wait until an "
            "update has run for a while, so that a late hang cannot take etcd down."
        )
    if hosts := [node.host for node in nodes if node.lacks_fallback]:
        yield (
            f"The play has not rebooted {', '.join(hosts)}: the known-good there has never "
            "booted, so nothing could be rolled back. The next kernel ends that, and so does one "
            "reboot by hand, with the console in reach."
        )
