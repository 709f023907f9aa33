"""What trialboot costs a node of the real cluster, beside the kubelet of the same node.

One node tries a good kernel and then a bad one, with default settings; another one rests. Left
out: firmware, boot loader and drain, eBPF programs, a soak, scrapes of the metrics, and systemd's
own work for our units. The kernels are toys, and the kubelet has only a few idle pods.
"""

import os
import tempfile
import time
from pathlib import Path
from typing import Any, Final

from tests.bench.cost import row
from tests.system.cluster import faults, running, usage
from tests.system.cluster.running import STEADY, Cluster
from tests.system.cluster.trials import arm, follow
from tests.vm.node import build_package

_TRYING: Final = "n1"
_TRIAL_SECONDS: Final = 300.0
_ROUND_SECONDS: Final = 630.0
"""From one verification at rest to the next."""
_ROUNDS: Final = 3
"""The work at rest repeats after so many. It is scaled to an hour."""
_AFTERMATH_SECONDS: Final = 60.0
"""The work that the set-up has caused is done by then."""


def figures() -> list[dict[str, Any]]:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        package = Path(os.environ.get("TRIALBOOT_DEB") or build_package(folder / "package"))
        with running.cluster(package, folder, names=(_TRYING, STEADY)) as cluster:
            cluster.wait_until_settled()
            return measure(cluster)


def measure(cluster: Cluster) -> list[dict[str, Any]]:
    for node in cluster.nodes.values():
        usage.start_accounting(node)
    cluster.sleep(_AFTERMATH_SECONDS)
    seconds = _ROUND_SECONDS * int(os.environ.get("TRIALBOOT_ROUNDS") or _ROUNDS)
    end, before = time.monotonic() + seconds, usage.read_usage(cluster.nodes[STEADY])
    good = _measure_good_trial(cluster)
    cluster.sleep(end - time.monotonic())
    rested = usage.read_usage(cluster.nodes[STEADY]).since(before)
    rest = _rows("an hour at rest", rested, share=0.1, scale=3600 / seconds)
    bad = _seconds_out_of_service(cluster, faults.SERVICES_DEAD)
    return [*good, *rest, row("out of service: Services are dead", bad, "s", budget=180)]


def _measure_good_trial(cluster: Cluster) -> list[dict[str, Any]]:
    node = cluster.nodes[_TRYING]
    away = _seconds_out_of_service(cluster, faults.NONE)
    cluster.sleep(_TRIAL_SECONDS - float(node.machine.run(("cat", "/proc/uptime")).split()[0]))
    return [
        *_rows("five minutes of a good trial", usage.read_usage(node), share=1.0),
        row("delay of the shutdown before it", usage.read_shutdown_delay(node), "s", digits=2),
        row("delay of containerd's start", usage.read_runtime_delay(node), "s", digits=2),
        row("out of service: a good update", away, "s"),
    ]


def _seconds_out_of_service(cluster: Cluster, fault: faults.Fault) -> float:
    (trial,) = arm(cluster, {_TRYING: fault})
    follow(cluster, [trial])
    way_back = [] if fault is faults.NONE else [trial.known_good]
    assert (trial.booted, trial.is_cordoned) == ([trial.release, *way_back], False)
    return cluster.seconds_between(f"{_TRYING}: a reboot is ordered", f"{_TRYING} takes pods")


def _rows(what: str, used: usage.Usage, share: float, scale: float = 1.0) -> list[dict[str, Any]]:
    """Print the profile, and return its sums. The budget is a `share` of the kubelet's time."""
    print(f"{what}, times {scale:.1f}, at a load of {os.getloadavg()[1]:.1f}:\n{used}")
    kubelet = scale * used.kubelet_seconds
    budget = round(share * kubelet, 1)
    return [
        row(
            what, scale * used.seconds, "CPU s", budget=budget, peer="kubelet", peer_figure=kubelet
        ),
        row(f"{what}: Python", scale * used.starts.total(), "starts"),
    ]
