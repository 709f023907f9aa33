"""The whole node while it runs: what the real API server and the node's own pod say of it."""

from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

from tests.system.cluster_node import TOOLS
from tests.system.kubeserver import KubeServer
from tests.system.switch import Switch
from tests.vm.image import Image
from tests.vm.machine import Hardware
from tests.vm.node import Guest, Say

NAME: Final = "n5"
"""The cluster gives this name the address that every guest has, 10.0.2.15."""
_TAP: Final = "machine"


class WholeNode(Guest):
    """A guest whose network card is plugged into the cluster's switch."""

    poll_seconds = 10.0

    def __init__(
        self, image: Image, folder: Path, say: Say, server: KubeServer, switch: Switch
    ) -> None:
        super().__init__(image, folder, say, NAME, hardware=Hardware(memory_mib=3072))
        self.server = server
        self.enter = switch.enter
        switch.add_tap(_TAP)

    def patience(self, seconds: float) -> float:
        """Wait twice as long as for other guests: Kubernetes shares this one's processor."""
        return 2 * super().patience(seconds)

    def _network(self) -> list[str]:
        net = f"tap,id=net,ifname={_TAP},script=no,downscript=no"
        return ["-netdev", net, "-device", f"{self.hardware.card},netdev=net,romfile="]

    def get(self, path: str) -> Any:
        """Return an object of the API server."""
        status, answer = self.server.ask("GET", path)
        assert status == 200, answer
        return answer

    def is_cordoned(self) -> bool:
        return self.get(f"/api/v1/nodes/{NAME}")["spec"].get("unschedulable") is True

    def condition(self, kind: str) -> str:
        """Return the status of one of the Node's conditions; empty if it has none such."""
        conditions = self.get(f"/api/v1/nodes/{NAME}")["status"]["conditions"]
        return next((one["status"] for one in conditions if one["type"] == kind), "")

    def pod_ids(self) -> set[str]:
        """Return the UIDs of the node's pods."""
        pods = self.get(f"/api/v1/pods?fieldSelector=spec.nodeName={NAME}")["items"]
        return {pod["metadata"]["uid"] for pod in pods}

    def broken_for_pods(self) -> set[str]:
        """Try from a pod of the node what pods need, and name what does not work."""
        peer = self.get("/api/v1/namespaces/default/pods/steady")["status"]["podIP"]
        return set(self.exec(f"{TOOLS}/try-from-pod {peer}").stdout.split())

    def add_argument(self, argument: str) -> None:
        """Add a kernel argument as an administrator does, and wait until that is armed."""
        setting = f'GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX {argument}"\n'
        self.write("/etc/default/grub.d/argument.cfg", setting)
        self.exec("update-grub", timeout=300)
        self.wait_armed()

    def wait(self, what: str, good: Callable[[], object], seconds: float = 300) -> None:
        """Wait until it is so, or fail with the evidence."""
        assert self.wait_until(good, seconds), f"not: {what}\n{self._evidence()}"
        self.say(what)

    def _evidence(self) -> str:
        pods = self.server.kubectl("get", "nodes,pods", "--all-namespaces", "--output=wide")
        return f"{pods}\n{super()._evidence()}"
