"""The first task of both plays: reach a node, and find out what it is. It changes nothing."""

import re
from collections.abc import Mapping
from typing import Any, Final

from ..plugin_utils.errors import StopError, UnreachableError
from ..plugin_utils.node_action import RECORDS, NodeAction
from ..plugin_utils.settings import Settings, parse_settings
from ..plugin_utils.shell import Shell
from ..plugin_utils.upgrade_inspection import inspect_for_upgrade

_ABOUT_PASSWORD: Final = re.compile(
    r"(?i)(missing|incorrect) \w+ password|password is required|become password|sorry, try again"
)
"""What Ansible and sudo say of a missing or wrong password, but ssh does not."""


class ActionModule(NodeAction):
    """Becomes root on the node.

    With the `settings` of an upgrade, it returns `is_server`, and whether an earlier run has
    left the node so that it `is_drained`.
    """

    _VALID_ARGS = frozenset({"settings"})

    def work(self, arguments: Mapping[str, Any]) -> dict[str, Any]:
        """Fail if the play could not work on this node."""
        self.reconnect()
        shell = self.open_shell(patience=0, pause=0)
        try:
            shell.run_once("true")
        except UnreachableError as error:
            if _ABOUT_PASSWORD.search(str(error)):
                raise StopError(
                    f"The play needs your sudo password for {self.host}, and has none or a wrong "
                    f"one: {str(error).rstrip('.')}. Nothing was changed. Run it again with "
                    "--ask-become-pass (-K)."
                ) from error
            raise StopError(
                f"The play has stopped at {self.host}, because it cannot run a command there: "
                f"{error} Nothing was changed. If the node is rebooting, run the play again when "
                "it is back. You can leave a worker out with --limit. Do not leave out a control "
                "plane node that is down: the others must stay up until it is back."
            ) from error
        if given := arguments.get("settings"):
            tags = self.variables["ansible_run_tags"], self.variables["ansible_skip_tags"]
            return self._inspect_for_upgrade(shell, parse_settings(given, *tags))
        return {}

    def _inspect_for_upgrade(self, shell: Shell, settings: Settings) -> dict[str, Any]:
        if self._task.check_mode:
            raise StopError("This play has no check mode. Nothing was changed.")
        kubectl = settings.open_kubectl(self._loader.get_basedir())
        return inspect_for_upgrade(self.host, shell, settings, kubectl, RECORDS)
