"""The control plane of the cluster: API server, controllers and scheduler, on the switch."""

import json
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final

from tests.system.kubeserver import KubeServer, kube_server
from tests.system.switch import SERVER, Switch

_AUDIT_POLICY: Final = {
    "apiVersion": "audit.k8s.io/v1",
    "kind": "Policy",
    "omitStages": ["RequestReceived", "ResponseStarted"],
    "rules": [{"level": "Metadata", "userGroups": ["system:nodes"]}],
}


@contextmanager
def control_plane(folder: Path, switch: Switch) -> Iterator[KubeServer]:
    """Run the control plane, with its logs in a folder."""
    (folder / "audit-policy.json").write_text(json.dumps(_AUDIT_POLICY))
    options = (
        f"--bind-address={SERVER}",
        f"--advertise-address={SERVER}",
        "--allow-privileged",
        "--kubelet-preferred-address-types=InternalIP",
        f"--kubelet-client-certificate={folder / 'pki/admin.crt'}",
        f"--kubelet-client-key={folder / 'pki/admin.key'}",
        f"--audit-policy-file={folder / 'audit-policy.json'}",
        f"--audit-log-path={folder / 'audit.log'}",
        "--audit-log-maxsize=1000",
    )
    with ExitStack() as stack:
        server = stack.enter_context(kube_server(folder, switch, options, with_board=False))
        alone = (f"--kubeconfig={server.admin_config}", "--leader-elect=false", "--secure-port=0")
        controllers = (
            *alone,
            f"--root-ca-file={server.keys.ca}",
            f"--service-account-private-key-file={server.keys.server[1]}",
        )
        stack.enter_context(server.running("kube-controller-manager", controllers, folder))
        stack.enter_context(server.running("kube-scheduler", alone, folder))
        yield server


def requests_of_trialboot(folder: Path, node: str) -> list[dict[str, Any]]:
    """List the audit log's entries of all requests that trialboot has sent from a node."""
    *whole_lines, _ = (folder / "audit.log").read_text().split("\n")
    entries = (json.loads(line) for line in whole_lines if '"userAgent":"trialboot' in line)
    return [entry for entry in entries if entry["user"]["username"] == f"system:node:{node}"]
