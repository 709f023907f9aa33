"""What trialboot costs a node of the real cluster, beside the kubelet of the same node.

One node tries a good kernel as in bench_trial.py, and then a bad one; another one rests. The
kubelet has only a few idle pods.
"""

import os
import time
from typing import Any, Final

from tests.bench.bench_trial import OWN, measure_good_trial, mixed_cluster, seconds_out_of_service
from tests.bench.cost import row
from tests.system.cluster import faults, usage
from tests.system.cluster.running import STEADY, Cluster
from tests.system.cluster.trials import arm, follow

_ROUND_SECONDS: Final = 630.0
"""From one verification at rest to the next."""
_ROUNDS: Final = 6
"""The work at rest repeats after so many. It is scaled to an hour."""
_AFTERMATH_SECONDS: Final = 60.0
"""The work that the set-up has caused is done by then."""
_SENTINEL_CALLS: Final = 60
"""How often kured starts its sentinel in an hour."""


def figures() -> list[dict[str, Any]]:
    with mixed_cluster() as cluster:
        return measure(cluster)


def measure(cluster: Cluster) -> list[dict[str, Any]]:
    _bring_to_rest(cluster)
    seconds = _ROUND_SECONDS * int(os.environ.get("TRIALBOOT_ROUNDS") or _ROUNDS)
    end, before = time.monotonic() + seconds, usage.read_usage(cluster.nodes[STEADY])
    good = measure_good_trial(cluster)
    cluster.sleep(end - time.monotonic())
    rested = usage.read_usage(cluster.nodes[STEADY]).since(before)
    sentinel = _SENTINEL_CALLS * usage.measure_sentinel_seconds(cluster.nodes[STEADY])
    return [*good, *_rows_at_rest(rested, 3600 / seconds, sentinel), _measure_bad_trial(cluster)]


def _bring_to_rest(cluster: Cluster) -> None:
    """Reboot the resting node, which would poll the board for hours after the installation."""
    cluster.reboot(STEADY)
    cluster.wait(f"{STEADY} is sound", lambda: cluster.outcome(STEADY) == "sound", timeout=600)
    cluster.wait("all pods are ready", cluster.all_pods_are_ready)
    cluster.sleep(_AFTERMATH_SECONDS)


def _measure_bad_trial(cluster: Cluster) -> dict[str, Any]:
    (trial,) = arm(cluster, {OWN: faults.SERVICES_DEAD})
    follow(cluster, [trial])
    assert (trial.booted, trial.is_cordoned) == ([trial.release, trial.known_good], False)
    away = seconds_out_of_service(cluster, OWN)
    return row("out of service: Services are dead", away, "s")


def _rows_at_rest(used: usage.Usage, scale: float, sentinel: float) -> list[dict[str, Any]]:
    """Print the profile, and return its sums. `sentinel` is its CPU time in an hour."""
    what, own, kubelet = "an hour at rest", scale * used.seconds, scale * used.kubelet_seconds
    print(f"{what}, times {scale:.1f}, at a load of {os.getloadavg()[1]:.1f}:\n{used}")
    return [
        row(what, own, "CPU s", peer="kubelet", peer_figure=kubelet),
        row(
            f"{what}, with kured's sentinel",
            own + sentinel,
            "CPU s",
            max_ratio=0.33,
            peer="kubelet",
            peer_figure=kubelet,
        ),
        row(f"{what}: Python", scale * used.starts.total(), "starts"),
    ]
