"""A running cluster: what a test does with it and sees of it. Time passes while a test waits."""

import json
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final

from tests.system import toys
from tests.system.cluster import images, nodes
from tests.system.cluster.controlplane import control_plane
from tests.system.cluster.laptop import Laptop, command_of_manual, laptop
from tests.system.cluster.registry import Registry
from tests.system.cluster_node import TOOLS, Node
from tests.system.kubeserver import KubeServer
from tests.system.switch import Switch
from tests.system.toys import Toy

TRYING: Final = ("n1", "n2", "n3")
STEADY: Final = "n4"
"""The node that tries nothing: it has the DNS pods, and answers while the others reboot."""
QUICK: Final = "[verify]\nminimum_settle_seconds = 10\nsettle_seconds = 10\n"
"""Settings for the tests whose subject is not the verdict."""
WORKLOADS: Final = Path(__file__).with_name("workloads.yaml")
_BOARD: Final = "/api/v1/namespaces/trialboot-system/configmaps/trialboot-fleet"
_CONTROL_PLANE: Final = "node-role.kubernetes.io/control-plane"
_DNS: Final = "/apis/apps/v1/namespaces/kube-system/deployments/coredns"
_MERGE: Final = {"Content-Type": "application/merge-patch+json"}
_ON_EACH_NODE: Final = ("kube", "agent", "keeper", "kured")
"""The first words of the names of the DaemonSets' pods, and of the static one."""
_LOOK_SECONDS: Final = 1.0
_TIMESTAMP: Final = "%Y-%m-%dT%H:%M:%SZ"


class Cluster:
    """Nodes by their names, their API server and registry, and what was seen, in its order."""

    def __init__(
        self,
        folder: Path,
        server: KubeServer,
        registry: Registry,
        members: dict[str, Node],
        administrator: Laptop,
    ) -> None:
        self.folder = folder
        self.server = server
        self.registry = registry
        self.switch = registry.switch
        self.nodes = members
        self.seen: list[tuple[float, str]] = []
        """Seconds since the start, and what has changed."""
        self.booted: dict[str, list[str]] = {name: [] for name in members}
        """The kernels that each node has booted since the last reset."""
        self._started = time.monotonic()
        self._known: dict[str, str] = {}
        self._kernels = 0
        self.laptop = administrator
        self.each_second: list[Callable[[], object]] = []
        """What else happens while time passes."""
        self.set_up_output = ""
        """What install.yml has printed."""

    def wait(self, what: str, good: Callable[[], object], *, timeout: float = 240) -> None:
        """Let time pass until it is so. A node that has gone down boots what GRUB chooses."""
        end = time.monotonic() + timeout
        while not good():
            assert time.monotonic() < end, f"after {timeout:.0f} s not: {what}\n{self.evidence()}"
            self.pass_time()
        self.note(what)

    def pass_time(self) -> None:
        """Boot the nodes that have gone down, and note what has changed, for about a second."""
        for node in self.nodes.values():
            if node.machine.asks_for_reboot():
                node.boot()
                self.booted[node.name].append(node.booted.release)
                self.note(f"{node.name}: {node.booted.release} starts")
        self._look()
        for step in self.each_second:
            step()
        time.sleep(_LOOK_SECONDS)

    def sleep(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.pass_time()

    def set_up(self, *, reboots_once: bool) -> None:
        """Type the manual's play, on nodes that were updated since their boot, and add kured."""
        for node in self.nodes.values():
            node.rebuild_initrd()
        self.set_up_output = self.type(command_of_manual("ansible-playbook"))
        print(self.set_up_output)
        self.type(command_of_manual("helm upgrade --install kured"))
        self.set_board(soak="0")
        for node in self.nodes.values():
            nodes.hasten(node)
        for name in self.nodes if reboots_once else ():
            self.reboot(name)
            self.wait(f"{name} is sound", partial(lambda x: self.outcome(x) == "sound", name))
            self.booted[name].clear()

    def wait_until_settled(self) -> None:
        """Wait until all pods are ready, and each node has learned its baseline with them."""
        self.wait("all pods are ready", self.all_pods_are_ready)
        # The first verification began before the pods were there, and has not learned them.
        since = time.strftime(_TIMESTAMP, time.gmtime())
        pending = set(self.nodes)

        def have_learned() -> bool:
            pending.difference_update([n for n in pending if self._renew_baseline(n, since)])
            return not pending

        self.wait("all have learned their contract", have_learned)

    def reset(self) -> None:
        """Bring back the default settings, and wait until all pods are ready."""
        self.set_board(gate="asks", soak="0", servers_wait="0")
        self.place_dns(STEADY)
        for name in self.nodes:
            self.configure(name, "")
            self.booted[name].clear()
        self.wait("all pods are ready", self.all_pods_are_ready)

    def _renew_baseline(self, name: str, since: str) -> bool:
        """Tell whether a node's baseline is as new as this; if not, have the node verified."""
        node = self.nodes[name]
        baseline = json.loads(node.ask("contract", "--json")[1])["contract"]
        if baseline and baseline["learned_at"] > since:
            return True
        node.machine.run(("systemctl", "start", "--no-block", "trialboot-verify.service"))
        return False

    # --- what people do

    def type(self, line: str) -> str:
        """Run a line of shell on the administrator's machine, and return its output."""
        said = self.laptop.type(line)
        self.note(f"$ {line}")
        return said

    def new_release(self) -> str:
        """Name a kernel that is newer than all before."""
        self._kernels += 1
        return f"6.13.{self._kernels}-toy"

    def install(self, name: str, toy: Toy, version: str = "1.0") -> None:
        node = self.nodes[name]
        file = toys.pack(toy, version, node.place / "srv")
        node.install(f"/srv/{file.name}")
        self.note(f"{name}: {toy.name} is installed")

    def install_on(self, names: Sequence[str], toy: Toy) -> None:
        with ThreadPoolExecutor() as threads:
            list(threads.map(lambda name: self.install(name, toy), names))

    def set_servers(self, *names: str) -> None:
        """Label and list only these nodes as the control plane, which still runs outside them."""
        for name in self.nodes:
            labels = {_CONTROL_PLANE: "" if name in names else None}
            self.patch(f"/api/v1/nodes/{name}", {"metadata": {"labels": labels}})
        self.laptop.write_inventory(self.nodes, names)

    @contextmanager
    def control_plane_role(self, *names: str) -> Iterator[None]:
        """Make nodes those of the control plane for a while."""
        self.set_servers(*names)
        try:
            yield
        finally:
            self.set_servers()

    def wait_until_armed(self, names: Sequence[str], release: str) -> None:
        self.wait(f"{release} is armed", lambda: all(self.is_armed(n, release) for n in names))

    def configure(self, name: str, settings: str) -> None:
        """Replace the settings that a node has besides its mode."""
        file = self.nodes[name].place / "etc/trialboot/trialboot.d/test.toml"
        if settings != (file.read_text() if file.exists() else ""):
            file.write_text(settings)
            self.nodes[name].machine.run(("systemctl", "reload", "trialbootd"))

    def set_board(self, **settings: str) -> None:
        self.patch(_BOARD, {"data": settings})

    def backdate_successes(self, name: str) -> None:
        """Make a node's successes a day old, or a longer soak would apply to them again."""
        entry, yesterday = self.said(name), time.gmtime(time.time() - 86400)
        if successes := _successes(entry):
            for one in successes:
                one["at"] = time.strftime(_TIMESTAMP, yesterday)
            self.set_board(**{f"node.{name}": json.dumps(entry)})

    def patch(self, path: str, change: object) -> None:
        status, answer = self.server.ask("PATCH", path, change, _MERGE)
        assert status == 200, answer

    def place_dns(self, name: str) -> None:
        """Move all DNS pods to a node; they can run on no other."""
        selector = {"nodeSelector": {"kubernetes.io/hostname": name}}
        self.patch(_DNS, {"spec": {"template": {"spec": selector}}})

    def uncordon(self, name: str) -> None:
        self.server.kubectl("uncordon", name)

    def reboot(self, *names: str) -> None:
        """Order reboots, and wait until the nodes are up again, with whatever kernel."""
        before = {name: self.nodes[name].boots for name in names}
        for name in names:
            self.note(f"{name}: a reboot is ordered")
            self.nodes[name].order_reboot()
        self.wait(
            f"{', '.join(names)}: up again",
            lambda: all(self.nodes[name].boots > before[name] for name in names),
        )

    # --- what can be seen

    def get(self, path: str) -> dict[str, Any]:
        status, answer = self.server.ask("GET", path)
        assert status == 200, answer
        found: dict[str, Any] = answer
        return found

    def node_object(self, name: str) -> dict[str, Any]:
        return self.get(f"/api/v1/nodes/{name}")

    def pods(self, name: str = "") -> list[dict[str, Any]]:
        """List the pods of one node, or of all."""
        selector = f"?fieldSelector=spec.nodeName={name}" if name else ""
        found: list[dict[str, Any]] = self.get(f"/api/v1/pods{selector}")["items"]
        return found

    def outcome(self, name: str) -> str:
        """Give the verdict on the present boot of a node; empty while there is none."""
        verdict = self.nodes[name].state().get("verdict") or {}
        return str(verdict.get("outcome", ""))

    def known_good(self, name: str) -> str:
        """Return the release of a node's known-good; empty while the node is down."""
        return str((self.nodes[name].state().get("known_good") or {}).get("release", ""))

    def seconds_between(self, first: str, then: str) -> float:
        """Return the seconds from the last note `first` to the next note `then`."""
        start = max(at for at, what in self.seen if what == first)
        return min(at for at, what in self.seen if what == then and at > start) - start

    def said(self, name: str) -> dict[str, Any]:
        """Give what a node says on the board; empty if nothing."""
        board = self.get(_BOARD).get("data", {})
        said: dict[str, Any] = json.loads(board.get(f"node.{name}", "{}"))
        return said

    def has_proven(self, name: str, release: str) -> bool:
        """Tell whether the board has a node's success with a kernel. Older failures come first."""
        successes = _successes(self.said(name))
        return any(release in one["parts"][0] for one in successes)

    def condition(self, name: str, kind: str = "BootProven") -> tuple[str, str]:
        """Give status and reason of a condition of a node; empty without one."""
        return _condition(self.node_object(name), kind)

    def all_run(self, release: str) -> bool:
        """Return whether all nodes that try changes have kept a kernel, and take pods."""
        return all(self.known_good(n) == release and not self.is_cordoned(n) for n in TRYING)

    def is_armed(self, name: str, release: str) -> bool:
        """Tell whether a node has armed a kernel. The phase shows before the loader is set."""
        state = self.nodes[name].state()
        is_chosen = state.get("phase") == "armed" and state["candidate"]["release"] == release
        return is_chosen and "busy" not in state["may_reboot"]["holds"]

    def is_cordoned(self, name: str) -> bool:
        return self.node_object(name)["spec"].get("unschedulable") is True

    def has_told_the_cluster(self, name: str) -> bool:
        """Tell whether the Node object has what the node's daemon has decided."""
        return self.nodes[name].state().get("cluster", {}).get("waiting") is False

    def broken_for_pods(self, name: str) -> set[str]:
        """Try from a pod of the node what pods need, and name what does not work."""
        steady = self.get("/api/v1/namespaces/default/pods/steady")["status"]["podIP"]
        return set(self.nodes[name].machine.try_run((f"{TOOLS}/try-from-pod", steady))[1].split())

    def all_pods_are_ready(self) -> bool:
        """Tell whether each node has its own pods, and all pods are ready."""
        pods = self.pods()
        kinds = Counter(pod["metadata"]["name"].partition("-")[0] for pod in pods)
        are_there = all(kinds[kind] == len(self.nodes) for kind in _ON_EACH_NODE)
        return are_there and all(map(is_ready, pods))

    # --- what is told when a test fails

    def seconds(self) -> float:
        """Return the time since the cluster's start."""
        return time.monotonic() - self._started

    def note(self, what: str) -> None:
        self.seen.append((self.seconds(), what))
        print(f"{self.seen[-1][0]:6.1f} s  {what}", flush=True)

    def evidence(self) -> str:
        log = ("journalctl", "--boot", "--no-pager", "--lines=30", "--unit=trialboot*")
        told = (
            f"{node.name}: {' '.join(words)}\n{node.machine.try_run(words)[1]}"
            for node in self.nodes.values()
            for words in (("trialboot", "status"), ("trialboot", "fleet"), log)
        )
        pods = self.server.kubectl("get", "pods", "--all-namespaces", "--output=wide")
        return "\n".join((pods, *told))

    def _look(self) -> None:
        """Note what the API server and the nodes show otherwise than before."""
        for found in self.get("/api/v1/nodes")["items"]:
            name = found["metadata"]["name"]
            state = self.nodes[name].state()
            now = {
                f"{name}: Ready is": _condition(found, "Ready")[0] or "not there",
                f"{name} takes": "no pods" if found["spec"].get("unschedulable") else "pods",
                f"{name}: BootProven is": " ".join(_condition(found, "BootProven")),
                f"{name}: its phase is": state.get("phase", ""),
                f"{name}: its verdict is": (state.get("verdict") or {}).get("outcome", ""),
            }
            for what, value in now.items():
                if self._known.get(what) != value and value.strip():
                    self.note(f"{what} {value}")
                self._known[what] = value


def is_ready(pod: dict[str, Any]) -> bool:
    return _condition(pod, "Ready")[0] == "True"


def _successes(entry: dict[str, Any]) -> list[dict[str, Any]]:
    return [one for one in (entry, *entry.get("earlier", ())) if one.get("is") == "sound"]


def _condition(found: dict[str, Any], kind: str) -> tuple[str, str]:
    for one in found["status"].get("conditions", ()):
        if one["type"] == kind:
            return one["status"], one.get("reason", "")
    return "", ""


@contextmanager
def cluster(
    package: Path,
    folder: Path,
    *,
    names: Sequence[str] = (*TRYING, STEADY),
    servers: Sequence[str] = (),
    tunnel: bool = True,
    reboots_once: bool = True,
    prepare: Callable[[Path], object] = lambda _: None,
) -> Iterator[Cluster]:
    """Start a cluster, and set trialboot up on it by the commands of the manual.

    ``servers`` are labelled as control plane nodes from the start.
    With ``tunnel`` the pods of different nodes talk through VXLAN, otherwise by plain routes.
    With ``reboots_once`` each node then gets the reboot by hand without which `may-reboot`
    allows only trials.
    ``prepare`` changes the root that all nodes are copies of.
    """
    with ExitStack() as stack:
        switch = stack.enter_context(Switch())
        registry = Registry(switch, images.layers())
        registry.start()
        stack.callback(registry.stop)
        server = stack.enter_context(control_plane(folder, switch))
        original = stack.enter_context(nodes.template(folder / "template"))
        prepare(original)
        members = {}
        for name in names:
            others = [other for other in names if other != name]
            node = nodes.joined(
                original, folder / name, server, switch, others=others, tunnel=tunnel
            )
            members[name] = stack.enter_context(node)
        administrator = stack.enter_context(
            laptop(folder / "laptop", package, server, switch, members.values())
        )
        made = Cluster(folder, server, registry, members, administrator)
        made.wait(
            "all nodes have registered",
            lambda: len(made.get("/api/v1/nodes")["items"]) == len(names),
        )
        for name in names:
            made.patch(f"/api/v1/nodes/{name}", {"spec": {"podCIDR": nodes.pod_network_of(name)}})
        made.wait(
            "all nodes are Ready",
            lambda: all(made.condition(name, "Ready")[0] == "True" for name in names),
        )
        made.set_servers(*servers)
        server.kubectl("apply", "--filename", WORKLOADS)
        made.set_up(reboots_once=reboots_once)
        yield made
