"""The cluster's nodes: containers with containerd, the kubelet and a bridge CNI."""

import json
import shutil
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Final

from tests.fakes import kubelet
from tests.fakes.folder import write
from tests.system import cluster_node, kubeserver, roots, toys
from tests.system.cluster_node import Node
from tests.system.kubeserver import KubeServer
from tests.system.packages import Installed
from tests.system.switch import Switch

_PACKAGES: Final = (
    *roots.BASE,
    *("containerd", "runc", "containernetworking-plugins", "python3-grpcio", "busybox"),
    *("openssh-server", "sudo"),
    "python3-apt",  # for Ansible, which would fetch it
)
USER: Final = "ops"
"""Logs in over SSH with a key, and may use sudo with a password. Root cannot log in."""
PASSWORD: Final = "friday-at-five"  # noqa: S105  of a user in the tests' containers
FILES: Final = Path(__file__).with_name("root")
_BASELINE_SECONDS: Final = 30.0
"""How long agents must have run before a baseline is learned, in place of five minutes."""
_NOT_ON_OVERLAY: Final = "/var/lib/containerd"
"""The layers of containers are overlays themselves."""


def debian() -> Path:
    """Return the Debian root of the nodes, made first where the cache has none."""
    return roots.root("bookworm", _PACKAGES)


@contextmanager
def template(folder: Path) -> Iterator[Path]:
    """Lend a node that was never switched on, and has no trialboot yet."""
    with roots.copy(debian(), folder / "installed") as installed:
        shutil.copy(kubeserver.programs() / "kubelet", installed / "usr/bin")
        roots.compile_libraries(installed)
        toys.lay(installed)
        Installed(installed).apt("update")
        roots.chroot_run(installed, ("useradd", "--create-home", "--shell=/bin/bash", USER))
        roots.chroot_run(installed, ("sh", "-c", f"echo {USER}:{PASSWORD} | chpasswd"))
        write(installed, f"etc/sudoers.d/{USER}", f"{USER} ALL=(ALL) ALL\n")
        with cluster_node.bootable(installed, folder, FILES) as place:
            yield place


def hasten(node: Node) -> None:
    """Make the trialboot of a node learn its baseline sooner."""
    Installed(node.place).hasten("baseline", _BASELINE_SECONDS)


def number_of(name: str) -> int:
    """Return N of a node's address 10.0.2.N, and of its pods' 10.244.N.0/24: 11 for n1."""
    return 10 + int(name.removeprefix("n"))


def address_of(name: str) -> str:
    return f"10.0.2.{number_of(name)}"


def pod_network_of(name: str) -> str:
    return f"10.244.{number_of(name)}.0/24"


@contextmanager
def joined(
    original: Path,
    folder: Path,
    server: KubeServer,
    switch: Switch,
    *,
    others: Iterable[str],
    tunnel: bool,
) -> Iterator[Node]:
    """Boot a copy of the template as a node of a cluster, named as its folder."""
    name = folder.name
    with cluster_node.copied(original, folder) as place:
        configure(place, name, server, others=others, tunnel=tunnel)
        (folder / "containerd").mkdir()
        options = (
            f"--bind={folder / 'containerd'}:{_NOT_ON_OVERLAY}",
            "--system-call-filter=@keyring",
            "--resolv-conf=off",
        )
        node = Node(place, folder, name, switch, options=options, runs_containers=True)
        with closing(node.machine):
            node.boot()
            yield node


def configure(
    place: Path, name: str, server: KubeServer, *, others: Iterable[str], tunnel: bool
) -> None:
    """Write a node's name, credential and networks into its root."""
    number = number_of(name)
    server.keys.issue_node(name, name=name)
    kubelet.install(place, server.keys, server.url, name=name)
    write(place, "etc/hostname", f"{name}\n")
    write(place, "etc/default/uplink", f"ADDRESS={address_of(name)}\n")
    with (place / "etc/hosts").open("a") as hosts:
        hosts.write(f"127.0.1.1 {name}\n")  # sudo looks its host up
    peers = " ".join(str(number_of(other)) for other in others)
    network = f'OWN={number}\nOTHERS="{peers}"\nTUNNEL={"yes" if tunnel else "no"}\n'
    write(place, "etc/default/pod-network", network)
    bridge = _bridge(pod_network_of(name), 1450 if tunnel else 1500)
    write(place, "etc/cni/net.d/10-bridge.conflist", bridge)
    write(place, "etc/resolv.conf", "")


def _bridge(pods: str, mtu: int) -> str:
    addresses = {"type": "host-local", "subnet": pods, "dataDir": "/run/cni/networks"}
    bridge = {"type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "hairpinMode": True}
    plugin = {**bridge, "mtu": mtu, "ipam": addresses}
    return json.dumps({"cniVersion": "0.4.0", "name": "pods", "plugins": [plugin]})
