"""The real Ansible runs the manual's upgrade command over SSH, on three servers.

The stories build on each other.
"""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from tests.system.cluster import debian_updates as updates
from tests.system.cluster import faults
from tests.system.cluster.nodes import address_of
from tests.system.cluster.play_cluster import (
    ALL,
    FIREWALL,
    FIRST,
    OTHERS,
    SETTINGS,
    Output,
    cordoned,
    does_shop_answer,
    hold_on_all_nodes,
    left_alone,
    offer_firewall,
    offer_kernel,
    paste_the_repair,
    play,
    play_cluster,
    row_of,
    shop_keeps_answering,
    why_of,
)
from tests.system.cluster.running import Cluster

pytestmark = pytest.mark.long

MOST_LINES_OF_A_NODE = 36


@pytest.fixture(scope="module")
def cluster(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with play_cluster(package, tmp_path_factory.mktemp("play"), servers=ALL) as made:
        yield made


def play_until_it_stops_at_the_first_node(cluster: Cluster, **variables: object) -> Output:
    with left_alone(cluster, OTHERS):
        output = play(cluster, 2, **variables)
    assert f"The play has stopped at {address_of(FIRST)}" in output.text
    assert [row_of(output, name).endswith("not begun") for name in ALL] == [False, True, True]
    return output


def test_good_packages_and_a_kernel_reach_all_servers(cluster: Cluster) -> None:
    for node in cluster.nodes.values():
        updates.publish(node, *updates.HARMLESS)
    old, release = cluster.known_good(FIRST), offer_kernel(cluster, faults.NONE)
    with shop_keeps_answering(cluster):
        output = play(cluster, 0)
        assert (
            row_of(output, FIRST) == f"4 {old} -> {release} sound upgraded, rebooted, URL answers"
        )
        for name in OTHERS:
            assert row_of(output, name).startswith(f"4 {old} sound upgraded, may reboot from ")
        assert [name for name in ALL if cluster.known_good(name) == release] == [FIRST]
        assert cordoned(cluster) == []
        first = output.text.split("PLAY [Upgrade a control plane node]")[1]
        assert "runc, sed" in first
        assert len(first.splitlines()) <= MOST_LINES_OF_A_NODE

        cluster.set_board(servers_wait="0")
        with left_alone(cluster, [FIRST]):
            play(cluster, 0)
    assert cluster.booted == {name: [release] for name in ALL}
    assert cluster.all_run(release)
    for node in cluster.nodes.values():
        assert all(updates.has_update(node, package) for package in updates.HARMLESS)


def wait_until_sound(cluster: Cluster, name: str) -> None:
    cluster.wait(f"{name} is sound", lambda: cluster.outcome(name) == "sound", timeout=600)


def repair_and_play_again(cluster: Cluster, output: Output) -> str:
    """Follow the screens and the manual after a bad firewall, and return what was pasted."""
    assert f"{FIREWALL} 1.0" in why_of(output)
    assert (cluster.outcome(FIRST), cordoned(cluster)) == ("worse", [FIRST])
    pasted = paste_the_repair(cluster, why_of(output))
    hold_on_all_nodes(cluster)
    with left_alone(cluster, OTHERS):
        play(cluster, 0)
    assert (cluster.outcome(FIRST), cordoned(cluster)) == ("sound", [])
    assert [*(cluster.nodes[FIRST].place / "etc/apt").glob("*/trialboot-snapshot*")] == []
    return "\n".join(pasted)


def test_play_stops_at_a_package_that_breaks_the_next_boot(cluster: Cluster) -> None:
    offer_firewall(cluster, faults.userspace_with(faults.OTHER_NODES_DEAD), "2.0")
    cluster.configure(FIRST, "")
    with shop_keeps_answering(cluster):
        output = play_until_it_stops_at_the_first_node(cluster)
    start = f"{FIRST}: {cluster.booted[FIRST][-1]} starts"
    seconds = cluster.seconds_between(start, f"{FIRST}: its verdict is worse")
    print(f"{seconds:.0f} s from the boot without a pod network to its verdict")
    cluster.configure(FIRST, SETTINGS)
    assert "snapshot.ubuntu.com" in repair_and_play_again(cluster, output)
    assert seconds < 180


def test_play_stops_at_a_runtime_that_starts_no_pod(cluster: Cluster) -> None:
    fault = faults.NO_CONTAINER_STARTS
    at_once = replace(faults.userspace_with(fault), scripts={"postinst": fault.script})
    offer_firewall(cluster, at_once, "3.0")
    hold_on_all_nodes(cluster, "unhold")
    with shop_keeps_answering(cluster):
        output = play_until_it_stops_at_the_first_node(cluster)
    assert "/var/cache/apt/archives/" in repair_and_play_again(cluster, output)


# These come last: a node that has rolled back reboots again only for a newer kernel.


def test_url_stops_the_play_at_a_node_port_that_stalls(cluster: Cluster) -> None:
    release = offer_kernel(cluster, faults.NODE_PORTS_STALL)
    output = play_until_it_stops_at_the_first_node(cluster, patience=6)
    assert f"http://{address_of(FIRST)}:30080/ answered before, and no longer does" in output.text
    assert (cluster.known_good(FIRST), cordoned(cluster)) == (release, [FIRST])
    assert cluster.outcome(FIRST) == "sound", "no check on the node sees this fault"

    boots = cluster.nodes[FIRST].boots
    cluster.nodes[FIRST].ask("roll-back", "--yes", "its NodePorts are dead")
    cluster.wait(f"{FIRST} has rolled back", lambda: cluster.nodes[FIRST].boots > boots)
    wait_until_sound(cluster, FIRST)
    cluster.uncordon(FIRST)
    assert does_shop_answer(cluster, FIRST)


@pytest.mark.parametrize(
    "fault",
    [faults.GOES_SILENT, faults.LOSES_UPLINK, faults.SERVICES_DEAD],
    ids=["goes-silent", "loses-uplink", "services-dead"],
)
def test_play_reports_the_rollback_of_a_bad_kernel(cluster: Cluster, fault: faults.Fault) -> None:
    good, release = cluster.known_good(FIRST), offer_kernel(cluster, fault)
    with shop_keeps_answering(cluster):
        output = play_until_it_stops_at_the_first_node(cluster)
    assert release in why_of(output)
    assert cluster.booted[FIRST][-2:] == [release, good]
    assert (cluster.nodes[FIRST].state()["phase"], cordoned(cluster)) == ("recovered", [])
    returned = max(at for at, what in cluster.seen if what == f"{FIRST}: {good} starts")
    reported = output.seen_at[f"{address_of(FIRST)}: has rolled back from {release} to {good}"]
    print(f"{reported - returned:.0f} s from the node's return to the report of its rollback")
    assert reported - returned < 120
