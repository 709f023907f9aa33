"""Plays what a cluster does with its nodes: binds pods and starts them, drains, reports a kubelet.

As the real ones do it, only sooner: a node that is down counts as not ready at once, and not after
40 seconds.
"""

from dataclasses import dataclass, field
from typing import Final

from tests.fakes.apiserver import ApiServer
from tests.system.clusternode import Node

_MAX_PODS: Final = 200


@dataclass
class Kubernetes:
    """Scheduler, ReplicaSets, kubelets and kubectl: all but the API server, which has the pods.

    A pod's name is its number, which is its address on its node, too.
    """

    api: ApiServer
    nodes: dict[str, Node]
    started: dict[str, int] = field(default_factory=dict)
    """The boot of its node in which a pod was started last."""
    _numbers: int = 0

    def step(self) -> None:
        for node in self.nodes.values():
            self._report(node)
        self._schedule()
        for node in self.nodes.values():
            if node.has_kubelet:
                self._keep_folders(node)
                self._start_pods(node)

    # --- what people do

    def run(self, replicas: int) -> None:
        """Have so many more pods, wherever there is room."""
        for _ in range(replicas):
            self._numbers += 1
            assert self._numbers < _MAX_PODS
            self.api.cluster.pods.add(str(self._numbers))

    def drain(self, name: str) -> None:
        """Do as `kubectl drain --ignore-daemonsets`: cordon, unless that is so, and evict."""
        self.api.cordon_as("kubectl-drain", name)
        node = self.nodes[name]
        for key in self.api.cluster.pods.drained(name):
            self.api.cluster.pods.evict(key)
            if self.started.get(key) == node.boots:
                node.machine.run((f"{node.TOOLS}/cni", "del", key))
            self.api.cluster.pods.end(key)
            self.run(1)  # its ReplicaSet makes another one

    def uncordon(self, name: str) -> None:
        self.api.uncordon_as("kubectl-uncordon", name)

    # --- what can be seen

    def on(self, name: str) -> list[str]:
        """List the pods that are bound to a node."""
        found = self.api.cluster.pods.found.items()
        return [key for key, pod in found if pod["spec"].get("nodeName", "") == name]

    def has_started(self, name: str) -> bool:
        """Tell whether all pods of a node run in its present boot."""
        return all(self.started.get(key) == self.nodes[name].boots for key in self.on(name))

    def all_run(self) -> bool:
        """Tell whether all pods have a node, and run there."""
        return not self.on("") and all(map(self.has_started, self.nodes))

    def is_ready(self, name: str) -> bool:
        conditions = self.api.nodes[name]["status"]["conditions"]
        return any((one["type"], one["status"]) == ("Ready", "True") for one in conditions)

    # --- what happens by itself

    def _schedule(self) -> None:
        def takes_pods(name: str) -> bool:
            return self.is_ready(name) and not self.api.nodes[name]["spec"].get("unschedulable")

        for key in self.on(""):
            if free := list(filter(takes_pods, self.nodes)):
                node = min(free, key=lambda name: len(self.on(name)))
                bound = {"spec": {"nodeName": node}, "status": {"phase": "Running"}}
                self.api.cluster.pods.change(key, bound)

    def _keep_folders(self, node: Node) -> None:
        """Have a folder for each pod that is bound to a node, and for no other."""
        bound = {f"pod-{key}" for key in self.on(node.name)}
        folders = node.place / "var/lib/kubelet/pods"
        present = {path.name for path in folders.glob("pod-*")}
        for name in bound - present:
            (folders / name).mkdir()
        for name in present - bound:
            (folders / name).rmdir()

    def _start_pods(self, node: Node) -> None:
        """Start pods as a kubelet does, once the CNI's agent is ready: until then it fails."""
        for key in self.on(node.name):
            if node.has_network and self.started.get(key) != node.boots:
                self.started[key] = node.boots
                node.machine.run((f"{node.TOOLS}/cni", "add", key))

    def _report(self, node: Node) -> None:
        """Tell whether a node is Ready, as its kubelet does, or others if that is silent."""
        if self.is_ready(node.name) != node.has_kubelet:
            told = {"type": "Ready", "status": "True" if node.has_kubelet else "Unknown"}
            self.api.change(node.name, {"status": {"conditions": [told]}}, "kubelet")
