"""What a node costs its cluster: requests and CPU time of a cordon, and writes of a node at rest.

The API server is the fake of the tests, over HTTPS. The number of bad boots comes from a small
cluster that `make fleet` would play too.
"""

import os
import shutil
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from tests.bench.cost import cpu_ms, least, python_ms, row
from tests.fakes import kubelet
from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import folder_host, write
from tests.fakes.kube_answers import Asked, Refused, Success
from tests.fakes.pki import PKI
from tests.fleet.cluster import Cluster, Rebooter, Story, make_keys
from tests.system import kubeserver
from tests.unit.cluster.desired_states import NOTICE, TRIAL
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import node_object_records

_NODE: Final = "worker-1"
_ROUNDS: Final = 5
_WORKER: Final = """\
import sys
from pathlib import Path
from trialboot.host.host import Host, utc_now
from trialboot.workers import node
node.work(Host(root=Path(sys.argv[1]), now=utc_now))
"""
_RESOURCES: Final = {
    "/api": {"kind": "APIVersions", "versions": ["v1"]},
    "/apis": {"kind": "APIGroupList", "apiVersion": "v1", "groups": []},
    "/api/v1": {
        "kind": "APIResourceList",
        "groupVersion": "v1",
        "resources": [
            {"name": "nodes", "singularName": "node", "kind": "Node", "namespaced": False}
            | {"verbs": ["get", "patch"]}
        ],
    },
}
"""kubectl asks what there is before it asks for a node."""


class _Discovered(ApiServer):
    """A fake API server that also says which resources it has."""

    def serve(self, asked: Asked, peer: dict[str, Any], authorization: str) -> Success | Refused:
        if found := _RESOURCES.get(asked.path):
            return Success(200, found)
        return super().serve(asked, peer, authorization)


def figures() -> list[dict[str, Any]]:
    """Cordon one node as the node worker does and as kubectl does, and roll out a bad update."""
    with TemporaryDirectory(prefix="trialboot-bench-") as name:
        folder = Path(name)
        keys = make_keys(folder / "pki", 12)
        return [*_fleet(keys, folder / "nodes"), *_cordon(keys, folder)]


def _fleet(keys: PKI, folder: Path) -> list[dict[str, Any]]:
    """Give 12 nodes of two node groups an update that breaks each of them, after a day at rest."""
    story = Story(
        rebooter=Rebooter.NIGHTLY, is_bad=True, days=3, nodes=12, node_groups=2, rest_hours=24.0
    )
    with ApiServer(keys) as server:
        server.add_board()
        cluster = Cluster(story, keys, server, folder)
        cluster.rest()
        # The simulated kubelets report their boot ids with the same credential.
        at_rest = sum("nodeInfo" not in each.body.get("status", {}) for each in server.writes)
        result = cluster.run()
    return [
        row("fleet.bad_boots_per_node_group", result.most_tried, "nodes", budget=1),
        row("steady.api_writes", at_rest, "a day of 12 nodes", budget=0),
    ]


def _cordon(keys: PKI, folder: Path) -> list[dict[str, Any]]:
    with _Discovered(keys) as server:
        server.add_node(_NODE)
        host = _wishing_host(folder / "host", keys, server)

        def by_worker() -> float:
            _uncordon(server)
            records.remove(host, "/var/lib/trialboot/delivered.json")
            return python_ms(_WORKER, str(host.root))

        spent = least(_ROUNDS, by_worker)
        requests = len(server.log)
        peer = _kubectl(server, keys, folder)
    return [
        row("cordon.requests", requests, "requests", budget=5),
        row("cordon.cpu_ms", spent, peer="kubectl cordon", peer_figure=peer),
    ]


def _wishing_host(root: Path, keys: PKI, server: ApiServer) -> Host:
    """Make a node whose trial has just begun: it wants a cordon, a condition and an Event."""
    kubelet.install(root, keys, server.url, name=_NODE)
    write(root, "/proc/sys/kernel/random/boot_id", f"{TRIAL.boot}\n")
    host = folder_host(root)
    node_object_records.save_desired_state(host, replace(TRIAL, notices=(NOTICE,)))
    return host


def _uncordon(server: ApiServer) -> None:
    """Make the node as new."""
    server.nodes.clear()
    server.cluster.events.clear()
    server.add_node(_NODE)
    server.log.clear()


def _kubectl(server: ApiServer, keys: PKI, folder: Path) -> float | None:
    """Return the CPU time of «kubectl cordon»; None if kubectl is not installed."""
    program = shutil.which("kubectl", path=f"{os.environ['PATH']}:{kubeserver.folder()}")
    if program is None:
        return None
    certificate, key = keys.pair(_NODE)
    user = {"client-certificate": str(certificate), "client-key": str(key)}
    cluster = {"server": server.url, "certificate-authority": str(keys.ca)}
    file = folder / "kubeconfig"
    file.write_text(kubelet.kubeconfig(cluster, user))
    environment = {"HOME": str(folder), "KUBECONFIG": str(file), "PATH": "/usr/bin:/bin"}

    def cordon() -> float:
        _uncordon(server)
        spent = cpu_ms([program, "cordon", _NODE], env=environment)
        assert server.nodes[_NODE]["spec"]["unschedulable"]
        return spent

    return least(_ROUNDS, cordon)
