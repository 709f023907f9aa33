"""Updates that cut clients off, on three servers without a URL and with the shipped settings.

The stories build on each other.
"""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.system.cluster import debian_updates as updates
from tests.system.cluster import faults
from tests.system.cluster.nodes import address_of
from tests.system.cluster.play_cluster import (
    ALL,
    FIRST,
    OTHERS,
    cordoned,
    does_shop_answer,
    hold_on_all_nodes,
    left_alone,
    offer_kernel,
    paste_the_repair,
    plain_play,
    play_cluster,
    why_of,
)
from tests.system.cluster.running import Cluster
from tests.system.toys import Toy

pytestmark = pytest.mark.long

LABEL = "node.kubernetes.io/exclude-from-external-load-balancers"
FILTER = "acme-filter"
GOOD_FILTER = Toy(FILTER, scripts={"postinst": '[ -z "$2" ] || iptables -t raw -F PREROUTING'})
BAD_FILTER = Toy(FILTER, scripts={"postinst": faults.NODE_PORTS_DEAD.script})


@pytest.fixture(scope="module")
def cluster(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    folder = tmp_path_factory.mktemp("incoming")
    with play_cluster(package, folder, servers=ALL, settings="", installed=[GOOD_FILTER]) as made:
        yield made


def find_label(cluster: Cluster, name: str) -> str | None:
    label: str | None = cluster.node_object(name)["metadata"]["labels"].get(LABEL)
    return label


def test_package_that_drops_the_node_ports_stays_on_the_first_server(cluster: Cluster) -> None:
    for node in cluster.nodes.values():
        updates.offer_toy(node, GOOD_FILTER, "1.0")
        updates.offer_toy(node, BAD_FILTER, "2.0")
    with left_alone(cluster, OTHERS):
        output = plain_play(cluster, 2)
    assert f"The play has stopped at {address_of(FIRST)}" in output.text
    assert "clients get no answer from a NodePort" in " ".join(why_of(output).split())
    assert [does_shop_answer(cluster, name) for name in ALL] == [False, True, True]
    cluster.wait("the board stops it", lambda: FILTER in cluster.type("kubectl trialboot status"))

    paste_the_repair(cluster, why_of(output))
    assert does_shop_answer(cluster, FIRST)
    hold_on_all_nodes(cluster, package=FILTER)


@pytest.mark.parametrize(
    ("fault", "cause"),
    [
        (faults.NODE_PORTS_DEAD, "clients get no answer from a NodePort"),
        (faults.PODS_REACH_NO_OTHER_NODE, "other nodes answer this node, but not its pods"),
    ],
    ids=["node-ports-dead", "pods-reach-no-other-node"],
)
def test_kernel_is_rolled_back_while_the_node_is_out_of_the_load_balancers(
    cluster: Cluster, fault: faults.Fault, cause: str
) -> None:
    good, release = cluster.known_good(FIRST), offer_kernel(cluster, fault)
    labels = set()

    def look() -> None:
        if cluster.booted[FIRST][-1:] == [release]:
            labels.add(find_label(cluster, FIRST))

    cluster.each_second.append(look)
    with left_alone(cluster, OTHERS):
        output = plain_play(cluster, 2)
    cluster.each_second.remove(look)
    assert cause in " ".join(why_of(output).split())
    assert cluster.booted[FIRST][-2:] == [release, good]
    assert (labels, find_label(cluster, FIRST), cordoned(cluster)) == ({"trialboot"}, None, [])
    assert does_shop_answer(cluster, FIRST)
