"""The real Ansible runs upgrade.yml with `drain`, on a cluster of its own."""

import json
import os
import signal
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import replace
from functools import partial
from http.client import HTTPConnection, HTTPException
from pathlib import Path

import pytest

from tests.system import roots, toys
from tests.system.cluster import debian_updates as updates
from tests.system.cluster import faults, nodes, running
from tests.system.cluster.running import QUICK, STEADY, TRYING, Cluster
from tests.system.packages import apt
from tests.system.toys import Toy

pytestmark = pytest.mark.long

ALL = (*TRYING, STEADY)
FIRST, *OTHERS = ALL
PORT = 30080
KERNEL, FIREWALL = "linux-image-toy", "toy-firewall"
"""Each node begins with version 1.0 of these, which has no content."""
PATIENCE = 1800
VARIABLES = {
    "drain": True,
    "url": f"http://10.0.2.1{{{{ inventory_hostname[1:] }}}}:{PORT}/",
    "control_plane": f"{{{{ inventory_hostname == '{STEADY}' }}}}",
    "long_pause": 10,
}


@pytest.fixture(scope="module")
def cluster(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    def prepare(place: Path) -> None:
        updates.prepare(place)
        files = [toys.pack(Toy(name), "1.0", place / "srv") for name in (KERNEL, FIREWALL)]
        roots.chroot_run(place, apt("install", *(f"/srv/{file.name}" for file in files)))

    with running.cluster(package, tmp_path_factory.mktemp("play"), prepare=prepare) as made:
        kubectl = made.server.kubectl
        kubectl("delete", "pod/steady", "service/steady")
        anywhere = json.dumps({"spec": {"template": {"spec": {"nodeSelector": None}}}})
        kubectl("patch", "--namespace=kube-system", "deployment/coredns", f"--patch={anywhere}")
        kubectl("apply", "--filename", Path(__file__).with_name("shop.yaml"))
        for name in ALL:
            made.configure(name, f"{QUICK}deadline_seconds = 130\n")
        made.wait_until_settled()
        made.set_board(soak="15s", servers_wait="1d")
        with made.control_plane_role(STEADY):
            yield made


def does_shop_answer(cluster: Cluster, name: str) -> bool:
    """Ask for a page from outside the cluster, through a node's port."""

    def ask() -> bool:
        address = f"10.0.2.{nodes.number_of(name)}"
        with closing(HTTPConnection(address, PORT, timeout=5)) as line:
            line.request("GET", "/")
            return line.getresponse().status == 200

    try:
        return cluster.switch.do(ask)
    except (OSError, HTTPException):
        return False


@contextmanager
def shop_keeps_answering(cluster: Cluster) -> Iterator[None]:
    """Ask each second through each node that is in service, as a load balancer would."""
    answers: list[tuple[str, bool]] = []

    def ask() -> None:
        in_service = [name for name in ALL if not cluster.is_cordoned(name)]
        assert len(in_service) >= len(ALL) - 1
        answers.extend((name, does_shop_answer(cluster, name)) for name in in_service)

    cluster.each_second.append(ask)
    try:
        yield
    finally:
        cluster.each_second.remove(ask)
    cluster.note(f"the shop was asked {len(answers)} times")
    assert answers
    assert [name for name, has_answered in answers if not has_answered] == []


def continue_descendants(pid: int) -> None:
    """Wake the nsenter that stops when a node shuts down under it, and would hold that up."""
    with suppress(OSError):
        os.kill(pid, signal.SIGCONT)
        for children in Path(f"/proc/{pid}/task").glob("*/children"):
            for child in children.read_text().split():
                continue_descendants(int(child))


def play(cluster: Cluster, code: int, **variables: object) -> str:
    """Run the play while time passes, check its exit status, and return its output."""
    every = VARIABLES | {"reboot_command": "/usr/bin/systemctl --no-block reboot"} | variables
    words = ("ansible-playbook", "--inventory=hosts.ini", f"--extra-vars={json.dumps(every)}")
    log = cluster.folder / "play.log"
    log.write_text("")
    with cluster.laptop.start((*words, "upgrade.yml"), log) as process:
        wake = partial(continue_descendants, process.pid)
        cluster.each_second.append(wake)
        try:
            cluster.wait(
                "the play has ended", lambda: process.poll() is not None, timeout=PATIENCE
            )
        finally:
            cluster.each_second.remove(wake)
            process.kill()
            print(log.read_text(), flush=True)
    assert process.returncode == code
    return log.read_text()


def offer_kernel(cluster: Cluster, fault: faults.Fault) -> str:
    """Offer all nodes a new kernel through its metapackage, and return its release."""
    release = cluster.new_release()
    kernel = faults.kernel_with(fault, release)
    for node in cluster.nodes.values():
        updates.offer_toy(node, kernel, "1.0")
        updates.offer_toy(node, Toy(KERNEL, depends=kernel.name), release)
    return release


def cordoned(cluster: Cluster) -> list[str]:
    return list(filter(cluster.is_cordoned, ALL))


def list_packages(cluster: Cluster, names: Sequence[str]) -> list[str]:
    return [cluster.nodes[name].machine.run(("dpkg-query", "--show")) for name in names]


@contextmanager
def left_alone(cluster: Cluster, names: Sequence[str]) -> Iterator[None]:
    """Check that these nodes are neither upgraded nor rebooted."""
    before = list_packages(cluster, names), [cluster.nodes[name].boots for name in names]
    yield
    assert (list_packages(cluster, names), [cluster.nodes[name].boots for name in names]) == before


def play_until_it_stops_at_the_first_node(cluster: Cluster, **variables: object) -> str:
    with left_alone(cluster, OTHERS):
        said = play(cluster, 2, **variables)
    assert f"The play has stopped at {FIRST}" in said
    return said


def undo_on_first_node(cluster: Cluster) -> None:
    """Withdraw the updates, and give the first node its first firewall again."""
    for node in cluster.nodes.values():
        updates.withdraw_updates(node)
    cluster.nodes[FIRST].install("--allow-downgrades", f"/srv/{FIREWALL}_1.0_all.deb")


def return_first_node_to_service(cluster: Cluster) -> None:
    cluster.wait(f"{FIRST} is sound", lambda: cluster.outcome(FIRST) == "sound", timeout=600)
    cluster.uncordon(FIRST)


def test_good_packages_and_a_kernel_reach_all_nodes(cluster: Cluster) -> None:
    for node in cluster.nodes.values():
        updates.publish(node, *updates.HARMLESS)
    release = offer_kernel(cluster, faults.NONE)
    with shop_keeps_answering(cluster):
        said = play(cluster, 0, wait_for_servers=False)
        assert f"{STEADY} has its packages, and should get its turn to reboot from 2" in said
        assert [name for name in ALL if cluster.known_good(name) != release] == [STEADY]
        assert cordoned(cluster) == []

        cluster.set_board(servers_wait="0")
        with left_alone(cluster, TRYING):
            play(cluster, 0)
    assert cluster.booted == {name: [release] for name in ALL}
    assert (cluster.known_good(STEADY), cordoned(cluster)) == (release, [])
    for node in cluster.nodes.values():
        assert all(updates.has_update(node, package) for package in updates.HARMLESS)


def test_play_stops_at_a_package_that_breaks_the_next_boot(cluster: Cluster) -> None:
    for node in cluster.nodes.values():
        updates.offer_toy(node, faults.userspace_with(faults.OTHER_NODES_DEAD), "2.0")
    with shop_keeps_answering(cluster):
        said = play_until_it_stops_at_the_first_node(cluster)
    assert f"{FIREWALL} 1.0" in said.partition("'trialboot why'")[2]
    assert (cluster.outcome(FIRST), cordoned(cluster)) == ("worse", [FIRST])
    undo_on_first_node(cluster)
    cluster.reboot(FIRST)
    return_first_node_to_service(cluster)


def test_play_stops_at_a_runtime_that_starts_no_pod(cluster: Cluster) -> None:
    fault = faults.NO_CONTAINER_STARTS
    at_once = replace(faults.userspace_with(fault), scripts={"postinst": fault.script})
    for node in cluster.nodes.values():
        updates.offer_toy(node, at_once, "3.0")
    with shop_keeps_answering(cluster):
        said = play_until_it_stops_at_the_first_node(cluster)
    assert f"{FIREWALL} 1.0" in said.partition("'trialboot why'")[2]
    assert (cluster.outcome(FIRST), cordoned(cluster)) == ("worse", [FIRST])
    undo_on_first_node(cluster)
    cluster.reboot(FIRST)
    return_first_node_to_service(cluster)


# These come last: a node that has rolled back reboots again only for a newer kernel.


def test_play_stops_at_a_dead_node_port(cluster: Cluster) -> None:
    release = offer_kernel(cluster, faults.NODE_PORTS_DEAD)
    said = play_until_it_stops_at_the_first_node(cluster, patience=6)
    assert "answered before, and no longer does" in said
    assert (cluster.known_good(FIRST), cordoned(cluster)) == (release, [FIRST])
    assert cluster.outcome(FIRST) == "sound", "no check on the node sees this fault"

    boots = cluster.nodes[FIRST].boots
    cluster.nodes[FIRST].ask("roll-back", "--yes", "its NodePorts are dead")
    cluster.wait(f"{FIRST} has rolled back", lambda: cluster.nodes[FIRST].boots > boots)
    return_first_node_to_service(cluster)
    assert does_shop_answer(cluster, FIRST)


def test_play_stops_at_a_bad_kernel(cluster: Cluster) -> None:
    good, release = cluster.known_good(FIRST), offer_kernel(cluster, faults.SERVICES_DEAD)
    with shop_keeps_answering(cluster):
        said = play_until_it_stops_at_the_first_node(cluster)
    assert release in said.partition("'trialboot why'")[2]
    assert cluster.booted[FIRST][-2:] == [release, good]
    assert (cluster.nodes[FIRST].state()["phase"], cordoned(cluster)) == ("recovered", [])
