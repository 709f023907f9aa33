"""Finds out what a node is, before upgrade.yml changes any node."""

from typing import Any, Final

from .drain import refuse_losses
from .errors import StopError
from .kubectl import Kubectl
from .node_state import NodeState
from .notes import Notes
from .pods import count_working_pods
from .progress import Progress, Records
from .release_files import parse_version
from .settings import Settings
from .shell import Shell
from .trialboot_command import Trialboot

_OLDEST_RELEASE: Final = "0.10.0"
_WITHOUT_KUBECTL: Final = (
    "Nothing was changed. The play drains each node with your kubectl. For hosts that are in no "
    "cluster, add --extra-vars drain=false"
)
_FILES_OF_SERVERS: Final = (
    *("/etc/kubernetes/manifests/kube-apiserver.yaml", "/var/lib/etcd", "/var/lib/k0s/etcd"),
    *("/var/lib/rancher/k3s/server/db", "/var/lib/rancher/rke2/server/db"),
    # These stay where they are if data-dir is moved.
    *("/etc/rancher/k3s/k3s.yaml", "/etc/rancher/rke2/rke2.yaml"),
)


def inspect_for_upgrade(
    host: str, shell: Shell, settings: Settings, kubectl: Kubectl, records: Records
) -> dict[str, Any]:
    """Store how a node and its cluster are found. Raises `StopError` if the play must not begin.

    Returns whether it `is_server`, whether an earlier run has left it so that it `is_drained`, and
    whether it `wants_rollback`.
    """
    result = shell.run("trialboot --version")
    if result.code or parse_version(result.out) < parse_version(_OLDEST_RELEASE):
        raise StopError(
            f"{host} has {'no trialboot' if result.code else result.out}, and this play "
            f"needs {_OLDEST_RELEASE} or newer. Run install.yml first. Nothing was changed."
        )
    progress, state = Progress(host), Trialboot(shell).read_state() or NodeState()
    progress.note_state(state)
    is_drained = False
    if settings.drain:
        is_drained = _inspect_for_drain(progress, state.boot, settings, kubectl, records)
        progress.exempt_applications = Trialboot(shell).list_exempt_applications()
        progress.noted_applications = Notes(shell, settings, host).recall_applications()
    else:
        progress.node_name = shell.run("uname -n").out.lower()  # as the kubelet names its Node
    records.save(progress)
    records.save_settings(host, settings)
    has_files = bool(shell.run(f"ls -d {' '.join(_FILES_OF_SERVERS)}").out)
    return {
        "is_server": has_files or state.is_server,
        "is_drained": is_drained,
        "wants_rollback": state.wants_rollback,
    }


def _inspect_for_drain(
    progress: Progress, boot: str, settings: Settings, kubectl: Kubectl, records: Records
) -> bool:
    """Return whether the node has the play's cordon. A missing Node stops only its own upgrade."""
    try:
        node = kubectl.look_for_node(boot) if boot else None
    except StopError as error:
        raise StopError(f"{error} {_WITHOUT_KUBECTL}") from error
    if records.load_usual_pods(settings.kubectl) is None:
        records.save_usual_pods(settings.kubectl, count_working_pods(kubectl.list_pods()))
    if node is None:
        return False
    progress.node_name, progress.was_cordoned = node.name, node.is_cordoned
    try:
        refuse_losses(kubectl, node.name, settings)
    except StopError as error:
        raise StopError(f"Nothing was changed. {error}") from error
    return node.has_own_cordon
