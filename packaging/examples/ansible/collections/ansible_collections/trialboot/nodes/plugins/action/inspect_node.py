"""The first task of both plays: reach a node, and find out what it is. It changes nothing."""

import re
from collections.abc import Mapping
from typing import Any, Final

from ..plugin_utils.errors import StopError, UnreachableError
from ..plugin_utils.kubectl import Kubectl
from ..plugin_utils.node_action import RECORDS, NodeAction
from ..plugin_utils.progress import Progress
from ..plugin_utils.settings import Settings, parse_settings
from ..plugin_utils.shell import Shell
from ..plugin_utils.trialboot_command import Trialboot

_OLDEST_RELEASE: Final = "0.10.0"
_FILES_OF_SERVERS: Final = (
    *("/etc/kubernetes/manifests/kube-apiserver.yaml", "/var/lib/etcd", "/var/lib/k0s/etcd"),
    *("/var/lib/rancher/k3s/server/db", "/var/lib/rancher/rke2/server/db"),
    # These stay where they are if data-dir is moved.
    *("/etc/rancher/k3s/k3s.yaml", "/etc/rancher/rke2/rke2.yaml"),
)


class ActionModule(NodeAction):
    """Returns `ssh_options` with a keepalive.

    With the `settings` of an upgrade, it also returns `is_server`, and whether an earlier run has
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
            raise StopError(
                f"The play has stopped at {self.host}, because it cannot run a command there: "
                f"{error} Nothing was changed. If the node is rebooting, run the play again when "
                "it is back. You can leave a worker out with --limit. Do not leave out a control "
                "plane node that is down: the others must stay up until it is back."
            ) from error
        found: dict[str, Any] = {"ssh_options": self.ssh_options}
        if given := arguments.get("settings"):
            found |= self._inspect_for_upgrade(shell, parse_settings(given, ["all"], []))
        return found

    def _inspect_for_upgrade(self, shell: Shell, settings: Settings) -> dict[str, Any]:
        if self._task.check_mode:
            raise StopError("This play has no check mode. Nothing was changed.")
        result = shell.run("trialboot --version")
        if result.code or _parse_release(result.out) < _parse_release(_OLDEST_RELEASE):
            raise StopError(
                f"{self.host} has {'no trialboot' if result.code else result.out}, and this play "
                f"needs {_OLDEST_RELEASE} or newer. Run install.yml first. Nothing was changed."
            )
        progress = Progress(self.host)
        if state := Trialboot(shell).read_state():
            progress.note_state(state)
        RECORDS.save(progress)
        has_files = bool(shell.run(f"ls -d {' '.join(_FILES_OF_SERVERS)}").out)
        kubectl = Kubectl(settings, self._loader.get_basedir())
        return {
            "is_server": has_files or bool(state and state.is_server),
            "is_drained": bool(settings.drain and state and kubectl.has_own_cordon(state.boot)),
        }


def _parse_release(text: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", text)[:3]]
