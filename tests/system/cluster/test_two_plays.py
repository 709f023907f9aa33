"""Three servers get only the manual's two plays, without variables, and with a sudo password.

The nodes have the shipped settings. Only the good Friday has a shorter soak on the board.
The stories build on each other.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.system.cluster import applications, faults
from tests.system.cluster import debian_updates as updates
from tests.system.cluster.nodes import address_of
from tests.system.cluster.play_cluster import (
    ALL,
    FIRST,
    OTHERS,
    cordoned,
    hold_on_all_nodes,
    left_alone,
    offer_kernel,
    paste_the_repair,
    plain_play,
    play_cluster,
    row_of,
    shop_keeps_answering,
    why_of,
)
from tests.system.cluster.running import Cluster, is_ready
from tests.system.toys import Toy

pytestmark = pytest.mark.long

AGENT = "acme-agent"
"""A vendor's daemon, which is on none of trialboot's lists. Its version 2.0 blocks the blog."""
RULE = "OUTPUT -p tcp --dport 8081 -j REJECT"
GOOD_AGENT = Toy(AGENT, scripts={"postinst": f'[ -z "$2" ] || iptables -D {RULE} || true'})
BAD_AGENT = Toy(AGENT, scripts={"postinst": f"iptables -A {RULE}"})


@pytest.fixture(scope="module")
def cluster(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    folder = tmp_path_factory.mktemp("two")
    with play_cluster(package, folder, servers=ALL, settings="", installed=[GOOD_AGENT]) as made:
        blog = applications.deployment("blog")
        (container,) = blog["spec"]["template"]["spec"]["containers"]
        container["command"] = ["busybox", "httpd", "-f", "-p", "8081", "-h", "/www"]
        container["readinessProbe"] = {"httpGet": {"path": "/", "port": 8081}, "timeoutSeconds": 5}
        assert made.server.ask("POST", applications.DEPLOYMENTS, blog)[0] == 201
        made.wait("the blog runs on all nodes", lambda: sorted(nodes_with_blog(made)) == [*ALL])
        yield made


def nodes_with_blog(cluster: Cluster) -> list[str]:
    pods = cluster.get("/api/v1/namespaces/default/pods?labelSelector=app=blog")["items"]
    return [pod["spec"]["nodeName"] for pod in pods if is_ready(pod)]


@contextmanager
def blog_keeps_working_pods(cluster: Cluster) -> Iterator[None]:
    counts: list[int] = []
    cluster.each_second.append(lambda: counts.append(len(nodes_with_blog(cluster))))
    try:
        yield
    finally:
        cluster.each_second.pop()
    cluster.note(f"the blog had at least {min(counts)} working pods in {len(counts)} looks")
    assert min(counts) > 0


def test_package_that_breaks_an_application_stays_on_the_first_server(cluster: Cluster) -> None:
    for node in cluster.nodes.values():
        updates.offer_toy(node, GOOD_AGENT, "1.0")
        updates.offer_toy(node, BAD_AGENT, "2.0")
    cluster.set_board(soak=None)
    # trialboot knows that an application works once a check has seen it run for five minutes.
    cluster.sleep(300)
    cluster.wait_until_settled()

    with left_alone(cluster, OTHERS), blog_keeps_working_pods(cluster):
        output = plain_play(cluster, 2)
    assert f"The play has stopped at {address_of(FIRST)}. Applications fail" in output.text
    assert [row_of(output, name).split()[-1] for name in ALL] == ["STOPPED", "begun", "begun"]
    assert ("is being drained" in output.text, cordoned(cluster)) == (False, [])
    assert AGENT in cluster.type("kubectl trialboot status")

    pasted = paste_the_repair(cluster, why_of(output))
    assert [x for x in pasted if "apt-get install" in x and f"{AGENT}=1.0" not in x] == []
    assert sorted(nodes_with_blog(cluster)) == [*ALL]
    hold_on_all_nodes(cluster, package=AGENT)


def test_good_friday_upgrades_all_and_says_when_to_come_back(cluster: Cluster) -> None:
    cluster.set_board(soak="1m")
    for node in cluster.nodes.values():
        updates.publish(node, *updates.HARMLESS)
    old, release = cluster.known_good(FIRST), offer_kernel(cluster, faults.NONE)
    with shop_keeps_answering(cluster), blog_keeps_working_pods(cluster):
        output = plain_play(cluster, 0)
    assert row_of(output, FIRST) == f"4 {old} -> {release} sound upgraded, rebooted"
    for name in OTHERS:
        assert row_of(output, name).startswith(f"4 {old} sound upgraded, may reboot from ")
    steps = re.findall(r"(?m)^(\S+): (installs|is watched|is being drained|reboots)", output.text)
    first, *others = map(address_of, ALL)
    assert steps == [
        *((first, step) for step in ("installs", "is watched", "is being drained", "reboots")),
        *((name, step) for name in others for step in ("is being drained", "installs")),
    ]
    assert re.search(rf"Run the play again after .*, to reboot {', '.join(others)}", output.text)
    assert cordoned(cluster) == []
    for node in cluster.nodes.values():
        assert node.machine.run(("dpkg-query", "--show", AGENT)).split() == [AGENT, "1.0"]
