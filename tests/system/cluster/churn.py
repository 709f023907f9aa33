"""What happens in a healthy cluster while some of its nodes are on trial.

Each function prepares the cluster, yields what happens once the nodes have booted, and tidies up.
"""

import json
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Final, TypeAlias

from tests.system.cluster import registry
from tests.system.cluster.running import STEADY, Cluster

Meanwhile: TypeAlias = Iterator[Callable[[], None]]

_AGENT: Final = "daemonset/agent"


@contextmanager
def new_image_is_rolled_out(cluster: Cluster, delay: float) -> Meanwhile:
    image = f"agent={registry.ADDRESS}/busybox:{time.monotonic_ns()}"
    yield _after(cluster, delay, partial(cluster.server.kubectl, "set", "image", _AGENT, image))
    cluster.server.kubectl("rollout", "status", _AGENT)


@contextmanager
def daemonset_is_restarted(cluster: Cluster, delay: float) -> Meanwhile:
    restart = ("rollout", "restart", "--namespace=kube-system", "daemonset/kube-proxy")
    yield _after(cluster, delay, partial(cluster.server.kubectl, *restart))
    cluster.server.kubectl("rollout", "status", *restart[2:])


@contextmanager
def dns_pods_move(cluster: Cluster, delay: float) -> Meanwhile:
    """Have all DNS pods go down with a node on trial, and move them away during the trial."""
    cluster.place_dns("n1")
    cluster.server.kubectl("rollout", "status", "--namespace=kube-system", "deployment/coredns")
    yield _after(cluster, delay, partial(cluster.place_dns, STEADY))


@contextmanager
def registry_is_down(cluster: Cluster, _delay: float) -> Meanwhile:
    """Have the DaemonSet ask the registry at each start, and stop that for the whole trial."""
    set_agent(cluster, imagePullPolicy="Always")
    cluster.server.kubectl("rollout", "status", _AGENT)
    cluster.registry.stop()
    try:
        yield lambda: None
    finally:
        cluster.registry.start()
        set_agent(cluster, imagePullPolicy="IfNotPresent")
    cluster.server.kubectl("rollout", "status", _AGENT)


@contextmanager
def another_node_reboots(cluster: Cluster, delay: float) -> Meanwhile:
    """Reboot the one node that is not on trial, with all DNS pods."""
    yield _after(cluster, delay, partial(cluster.reboot, STEADY))


@contextmanager
def broken_template_is_rolled_out(cluster: Cluster) -> Meanwhile:
    """Give all nodes at once a pod of the DaemonSet whose program fails."""

    def roll_out() -> None:
        set_agent(cluster, command=["busybox", "false"])
        cluster.server.kubectl("delete", "pods", "--selector=app=agent", "--wait=false")

    try:
        yield roll_out
    finally:
        cluster.server.kubectl("rollout", "undo", _AGENT)
    cluster.server.kubectl("rollout", "status", _AGENT)


KINDS: Final = (
    new_image_is_rolled_out,
    dns_pods_move,
    registry_is_down,
    another_node_reboots,
    daemonset_is_restarted,
)


def set_agent(cluster: Cluster, **container: object) -> None:
    """Change the container of the DaemonSet «agent», which starts a rollout."""
    change = {"spec": {"template": {"spec": {"containers": [{"name": "agent", **container}]}}}}
    cluster.server.kubectl("patch", _AGENT, "--patch", json.dumps(change))


def _after(cluster: Cluster, delay: float, deed: Callable[[], object]) -> Callable[[], None]:
    def wait_and_do() -> None:
        cluster.sleep(delay)
        deed()

    return wait_and_do
