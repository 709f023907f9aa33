"""The tasks of install.yml that run on the operator's machine: the chart, and the plugin."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

from ..plugin_utils.cluster_set_up import ClusterSetUp
from ..plugin_utils.kubectl import Kubectl
from ..plugin_utils.kubectl_plugin import install_plugin
from ..plugin_utils.node_action import Action, show

_REPEATS: Final = 2


class ActionModule(Action):
    """Runs one `step` with the operator's `kubectl`: create before the nodes, update after them.

    The update returns `notes` for the operator.
    """

    _VALID_ARGS = frozenset({"step", "kubectl", "pause"})

    def work(self, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Fail before anything is changed, if the nodes would be left without a board."""
        folder, pause = self._loader.get_basedir(), float(arguments["pause"])
        kubectl = Kubectl(arguments["kubectl"], folder, patience=_REPEATS, pause=pause)
        is_dry = bool(self._task.check_mode)
        cluster = ClusterSetUp(kubectl, Path(folder), pause, is_dry=is_dry)
        if arguments["step"] == "create":
            nodes = self.list_results("trialboot_checked")
            if is_new := cluster.create({host: node["boot"] for host, node in nodes.items()}):
                show(f"The cluster {'would get' if is_dry else 'has got'} trialboot's Helm chart.")
            return {"changed": is_new}
        outcomes = (
            cluster.update(is_limited=bool(self.variables.get("ansible_limit"))),
            install_plugin(Path(folder), is_dry=is_dry),
        )
        return {
            "changed": any(each.is_changed for each in outcomes),
            "notes": [note for each in outcomes for note in each.notes],
        }
