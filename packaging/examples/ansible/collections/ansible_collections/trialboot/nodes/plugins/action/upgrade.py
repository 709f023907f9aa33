"""The task that takes a node through some or all steps of its upgrade."""

from collections.abc import Mapping
from typing import Any

from ..plugin_utils.errors import StopError
from ..plugin_utils.node_action import RECORDS, NodeAction
from ..plugin_utils.node_stop import stop_at_node
from ..plugin_utils.node_upgrade import NodeUpgrade
from ..plugin_utils.settings import parse_settings


class ActionModule(NodeAction):
    """Runs the `steps`: any of prepare, install and reboot. With `stop`, it only cleans up.

    Returns whether the next step takes the node `out_of_service`, and whether its reboot
    `is_put_off`.
    """

    _VALID_ARGS = frozenset({"settings", "steps", "stop"})

    def work(self, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Run the steps, and store the node's progress however they end."""
        tags = self.variables["ansible_run_tags"], self.variables["ansible_skip_tags"]
        settings, progress = parse_settings(arguments["settings"], *tags), RECORDS.load(self.host)
        upgrade = NodeUpgrade(
            settings,
            self.open_shell(settings.patience, settings.short_pause),
            settings.open_kubectl(self._loader.get_basedir()),
            progress,
            RECORDS,
        )
        steps = {"prepare": upgrade.prepare, "install": upgrade.install, "reboot": upgrade.reboot}
        try:
            if cause := arguments.get("stop"):
                stop_at_node(upgrade, StopError(cause))
            for name in arguments.get("steps", ()):
                steps[name]()
        except StopError as error:
            stop_at_node(upgrade, error)
            return {"failed": True, "has_stopped": True, "msg": str(error).partition("\n")[0]}
        finally:
            RECORDS.save(progress)
        will_drain = settings.drain and progress.must_install
        return {
            "changed": progress.has_installed or progress.has_rebooted,
            "out_of_service": will_drain or progress.must_reboot,
            "is_put_off": progress.is_put_off,
        }
