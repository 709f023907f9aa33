"""Starts the real cluster with two nodes: a container without trialboot, and the whole node."""

import json
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Final

from tests.system.cluster import images, nodes
from tests.system.cluster.controlplane import control_plane
from tests.system.cluster.registry import Registry
from tests.system.cluster.running import STEADY, WORKLOADS
from tests.system.kubeserver import MANIFEST, KubeServer
from tests.system.switch import Switch
from tests.vm.node import Say
from tests.vm.whole_node import disk
from tests.vm.whole_node.node import NAME, WholeNode

_KUBE_PROXY: Final = Path(__file__).with_name("kube-proxy.yaml")
_REGISTER_SECONDS: Final = 300.0


@contextmanager
def whole_node(package: Path, folder: Path, say: Say) -> Iterator[WholeNode]:
    """Lend an armed node in its first boot, once it has registered. It needs private mounts."""
    with ExitStack() as stack:
        switch = stack.enter_context(Switch())
        registry = Registry(switch, images.layers())
        registry.start()
        stack.callback(registry.stop)
        server = stack.enter_context(control_plane(folder, switch))
        original = stack.enter_context(nodes.template(folder / "template"))
        stack.enter_context(
            nodes.joined(original, folder / STEADY, server, switch, others=[NAME], tunnel=True)
        )
        _assign_pod_network(server, STEADY)
        _apply_workloads(server)
        say("the control plane and the other node run")
        join = partial(nodes.configure, name=NAME, server=server, others=[STEADY], tunnel=True)
        image = disk.build(folder / "image", package, join)
        say("the disk is ready")
        node = stack.enter_context(WholeNode(image, folder / NAME, say, server, switch))
        node.boot()
        _assign_pod_network(server, NAME)
        say(f"{node.release()} is up, and the kubelet has registered")
        yield node


def _assign_pod_network(server: KubeServer, name: str) -> None:
    """Wait until a node has registered, and write its pods' subnet into its Node."""
    end = time.monotonic() + _REGISTER_SECONDS
    while server.ask("GET", f"/api/v1/nodes/{name}")[0] != 200:
        assert time.monotonic() < end, f"{name} does not register"
        time.sleep(1)
    change = {"spec": {"podCIDR": nodes.pod_network_of(name)}}
    server.kubectl("patch", "node", name, "--patch", json.dumps(change))


def _apply_workloads(server: KubeServer) -> None:
    """Apply the board and the usual workloads, with a kube-proxy for each kind of node."""
    for file in (MANIFEST, WORKLOADS, _KUBE_PROXY):
        server.kubectl("apply", "--filename", file)
    only_container = {"nodeSelector": {"kubernetes.io/hostname": STEADY}}
    change = json.dumps({"spec": {"template": {"spec": only_container}}})
    server.kubectl("patch", "--namespace=kube-system", "daemonset/kube-proxy", "--patch", change)
