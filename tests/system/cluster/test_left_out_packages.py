"""Debian's systemd breaks one node and stays out of the others, while later updates reach them.

The nodes run the real unattended-upgrades, and nobody types a command that changes anything.
"""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.system.cluster import debian_updates as updates
from tests.system.cluster import fragile_networks
from tests.system.cluster.running import Cluster
from tests.system.cluster.upgrade_nights import (
    ALL,
    PATIENCE,
    ask_plugin,
    begin_night,
    having,
    in_turn,
    run_on,
    upgrading_cluster,
    wait_for_update,
    wait_until_broken,
    wait_until_in_service,
)

pytestmark = pytest.mark.long

FIRST, OTHERS = ALL[0], ALL[1:]


@pytest.fixture
def cluster(package: Path, tmp_path: Path) -> Iterator[Cluster]:
    with upgrading_cluster(package, tmp_path, fragile_networks.let_networkd_manage_uplink) as made:
        yield made


def read_start_of_wait(cluster: Cluster, name: str) -> str | None:
    """Return since when a node's upgrades leave out systemd, as its metric says."""
    page = cluster.nodes[name].machine.run(("cat", "/run/trialboot/metrics.prom"))
    labels = 'package="systemd",reason="failed",what="upgrade"'
    found = re.search(rf"trialboot_package_left_out_timestamp_seconds{{{labels}}} (\S+)", page)
    return found[1] if found else None


def test_later_update_arrives_while_systemd_is_stopped(cluster: Cluster) -> None:
    # The timers fire over an hour, so the first node has failed before the next one asks.
    for node in cluster.nodes.values():
        updates.publish(node, *updates.SYSTEMD)
    updates.fire_timer(cluster.nodes[FIRST])
    wait_for_update(cluster, "systemd", [FIRST])
    wait_until_broken(cluster, FIRST)
    cluster.wait(
        "the board has the failure",
        lambda: (
            re.search(rf"failed +on {FIRST}:", cluster.type("kubectl trialboot status"))
            is not None
        ),
        timeout=PATIENCE,
    )
    for name in OTHERS:
        updates.fire_timer(cluster.nodes[name])

    def has_left_out(name: str) -> bool:
        is_running = updates.is_upgrade_running(cluster.nodes[name])
        return not is_running and read_start_of_wait(cluster, name) is not None

    cluster.wait(
        "the others have left systemd out",
        lambda: all(map(has_left_out, OTHERS)),
        timeout=PATIENCE,
    )
    since = [read_start_of_wait(cluster, name) for name in OTHERS]

    # The broken node keeps its place in the budget, so the others go one at a time.
    begin_night(cluster, *updates.LATER)
    for later in updates.LATER:
        wait_for_update(cluster, later, OTHERS)
    cluster.wait("their turns have ended", lambda: in_turn(cluster) <= {FIRST}, timeout=PATIENCE)
    wait_until_in_service(cluster, OTHERS)
    assert having(cluster, "systemd") == {FIRST}

    assert [read_start_of_wait(cluster, name) for name in OTHERS] == since
    left_out = r"left out +systemd@257\S+, since"
    for name in OTHERS:
        assert re.search(left_out, run_on(cluster, name, "trialboot status"))
        assert run_on(cluster, name, "apt-mark showhold") == ""
    status = ask_plugin(cluster)
    assert re.search(left_out, status)
    assert re.search(rf"lack them +{', '.join(OTHERS)}", status)
    assert "apt-mark" not in status
    assert f"Repair {FIRST}. Begin there with: trialboot why" in status
