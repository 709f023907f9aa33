"""What a good trial costs, beside the last release on another node of the same real cluster.

Both nodes try a kernel at the same time and with default settings, so the machine's speed and load
are the same for both. Left out: firmware, boot loader and drain, eBPF programs, a soak, scrapes of
the metrics, and systemd's own work for our units. The kernels are toys.
"""

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from tests.bench.cost import row
from tests.system.cluster import faults, nodes, running, usage
from tests.system.cluster.running import STEADY, Cluster
from tests.system.cluster.trials import arm, follow
from tests.vm.node import build_package
from tests.vm.released import RELEASES

OWN: Final = "n1"
_PEER: Final = "n2"
_RELEASE: Final = list(RELEASES.values())[-1]
_TRIAL_SECONDS: Final = 300.0
_WHAT: Final = "five minutes of a good trial"


def figures() -> list[dict[str, Any]]:
    with mixed_cluster() as cluster:
        return measure_good_trial(cluster)


@contextmanager
def mixed_cluster() -> Iterator[Cluster]:
    """Lend a settled cluster that accounts CPU time, with the last release on one node."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        package = Path(os.environ.get("TRIALBOOT_DEB") or build_package(folder / "package"))
        with running.cluster(package, folder, names=(OWN, _PEER, STEADY)) as cluster:
            peer = cluster.nodes[_PEER]
            shutil.copy(_RELEASE.package(), peer.place / "srv/released.deb")
            peer.machine.run(("dpkg", "--install", "/srv/released.deb"), timeout=300)
            nodes.hasten(peer)
            # A release cannot read the records of a newer one, and only reports until this.
            cluster.wait(f"{_PEER} begins anew", lambda: peer.ask("retry")[0] == 0)
            cluster.wait(f"{_PEER} has a known-good", lambda: peer.state().get("pinned", False))
            cluster.wait_until_settled()
            for node in cluster.nodes.values():
                usage.start_accounting(node)
            yield cluster


def measure_good_trial(cluster: Cluster) -> list[dict[str, Any]]:
    """Print the profile of a trial on both nodes, and return its sums and delays."""
    both = [cluster.nodes[name] for name in (OWN, _PEER)]
    trials = arm(cluster, {node.name: faults.NONE for node in both})
    follow(cluster, trials)
    assert all(trial.is_blessed and trial.booted == [trial.release] for trial in trials)
    cluster.sleep(_TRIAL_SECONDS - float(both[0].machine.run(("cat", "/proc/uptime")).split()[0]))
    own, peer = map(usage.read_usage, both)
    print(f"{_WHAT}, at a load of {os.getloadavg()[1]:.1f}:\n{own}\n{_RELEASE.version}:\n{peer}")
    away = (seconds_out_of_service(cluster, node.name) for node in both)
    return [
        _row(_WHAT, "CPU s", own.seconds, peer.seconds, max_ratio=1),
        row(_WHAT, own.seconds, "CPU s", peer="kubelet", peer_figure=own.kubelet_seconds),
        _row(f"{_WHAT}: Python", "starts", own.starts.total(), peer.starts.total()),
        _row("delay of the shutdown before it", "s", *map(usage.read_shutdown_delay, both)),
        _row("delay of containerd's start", "s", *map(usage.read_runtime_delay, both)),
        _row("out of service: a good update", "s", *away),
    ]


def seconds_out_of_service(cluster: Cluster, name: str) -> float:
    return cluster.seconds_between(f"{name}: a reboot is ordered", f"{name} takes pods")


def _row(
    name: str, unit: str, own: float, released: float, *, max_ratio: float | None = None
) -> dict[str, Any]:
    peer = f"trialboot {_RELEASE.version}"
    return row(name, own, unit, max_ratio=max_ratio, peer=peer, peer_figure=released, digits=2)
