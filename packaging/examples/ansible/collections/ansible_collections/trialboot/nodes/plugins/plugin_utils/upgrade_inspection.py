"""Finds out what a node is, before upgrade.yml changes any node."""

import re
from typing import Any, Final

from .errors import StopError
from .kubectl import Kubectl
from .progress import Progress, Records
from .settings import Settings
from .shell import Shell
from .trialboot_command import Trialboot

_OLDEST_RELEASE: Final = "0.10.0"
_FILES_OF_SERVERS: Final = (
    *("/etc/kubernetes/manifests/kube-apiserver.yaml", "/var/lib/etcd", "/var/lib/k0s/etcd"),
    *("/var/lib/rancher/k3s/server/db", "/var/lib/rancher/rke2/server/db"),
    # These stay where they are if data-dir is moved.
    *("/etc/rancher/k3s/k3s.yaml", "/etc/rancher/rke2/rke2.yaml"),
)


def inspect_for_upgrade(
    host: str, shell: Shell, settings: Settings, kubectl: Kubectl, records: Records
) -> dict[str, Any]:
    """Return whether a node `is_server`, and whether an earlier run has left it `is_drained`."""
    result = shell.run("trialboot --version")
    if result.code or _parse_release(result.out) < _parse_release(_OLDEST_RELEASE):
        raise StopError(
            f"{host} has {'no trialboot' if result.code else result.out}, and this play "
            f"needs {_OLDEST_RELEASE} or newer. Run install.yml first. Nothing was changed."
        )
    progress = Progress(host)
    if state := Trialboot(shell).read_state():
        progress.note_state(state)
    records.save(progress)
    has_files = bool(shell.run(f"ls -d {' '.join(_FILES_OF_SERVERS)}").out)
    return {
        "is_server": has_files or bool(state and state.is_server),
        "is_drained": bool(settings.drain and state and kubectl.has_own_cordon(state.boot)),
    }


def _parse_release(text: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", text)[:3]]
