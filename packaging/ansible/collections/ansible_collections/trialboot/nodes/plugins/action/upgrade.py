"""The task that takes a node through some or all steps of its upgrade."""

from collections.abc import Callable, Mapping
from typing import Any, Final

from ..plugin_utils.errors import NodesHaveFailedError, RollbackWaitsError, StopError
from ..plugin_utils.node_action import RECORDS, NodeAction
from ..plugin_utils.node_rollback import roll_back_if_due
from ..plugin_utils.node_stop import mark_as_failed, stop_at_node
from ..plugin_utils.node_upgrade import NodeUpgrade

_STEPS: Final[Mapping[str, Callable[[NodeUpgrade], None]]] = {
    "prepare": NodeUpgrade.prepare,
    "install": NodeUpgrade.install,
    "reboot": NodeUpgrade.reboot,
    "roll_back": roll_back_if_due,
    "mark_as_failed": mark_as_failed,
}


class ActionModule(NodeAction):
    """Runs the `steps`. With `stop`, it only cleans up, perhaps `because_of` other hosts.

    Returns whether the next step takes the node `out_of_service`, and whether its reboot
    `is_put_off`. After a stop it returns the other `failed_hosts`, and whether a `rollback_waits`.
    """

    _VALID_ARGS = frozenset({"steps", "stop", "because_of"})

    def work(self, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Run the steps, and store the node's progress however they end."""
        settings, progress = RECORDS.load_settings(self.host), RECORDS.load(self.host)
        upgrade = NodeUpgrade(
            settings,
            self.open_shell(settings.patience, settings.short_pause),
            settings.open_kubectl(self._loader.get_basedir()),
            progress,
            RECORDS,
        )
        try:
            if cause := arguments.get("stop"):
                names = {RECORDS.load(host).node_name for host in arguments["because_of"]}
                stop_at_node(upgrade, NodesHaveFailedError(cause, names))
            for name in arguments.get("steps", ()):
                _STEPS[name](upgrade)
        except StopError as error:
            stop_at_node(upgrade, error)
            return {
                "failed": True,
                "has_stopped": True,
                "failed_hosts": progress.blamed_hosts,
                "rollback_waits": isinstance(error, RollbackWaitsError),
                "msg": str(error).partition("\n")[0],
            }
        finally:
            RECORDS.save(progress)
        will_drain = settings.drain and progress.must_install
        return {
            "changed": progress.has_installed or progress.has_rebooted,
            "out_of_service": will_drain or progress.must_reboot,
            "is_put_off": progress.is_put_off,
            "failed_hosts": progress.blamed_hosts,
        }
