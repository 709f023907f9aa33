"""Debian's systemd breaks one node and stays out of the others, while later updates reach them.

The nodes run the real unattended-upgrades. In the first story nobody types a command that changes
anything. Each later one goes on from there, and follows the advice that the screens print.
"""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.system.cluster import debian_updates as updates
from tests.system.cluster import fragile_networks
from tests.system.cluster.running import TRYING, Cluster
from tests.system.cluster.upgrade_nights import (
    ALL,
    FIRST,
    OTHERS,
    PATIENCE,
    ask_plugin,
    begin_night,
    find_command,
    having,
    in_turn,
    retry_failed_nodes,
    run_on,
    upgrading_cluster,
    verify_now,
    wait_for_update,
    wait_until_broken,
    wait_until_in_service,
    wait_until_night_ends,
    wait_until_plugin_says,
    wait_until_turns_end,
)

pytestmark = pytest.mark.long

SECOND, THIRD = OTHERS[:2]


@pytest.fixture(scope="module")
def cluster(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    folder = tmp_path_factory.mktemp("networkd")
    with upgrading_cluster(package, folder, fragile_networks.let_networkd_manage_uplink) as made:
        yield made


def read_start_of_wait(cluster: Cluster, name: str) -> str | None:
    """Return since when a node's upgrades leave out systemd, as its metric says."""
    page = cluster.nodes[name].machine.run(("cat", "/run/trialboot/metrics.prom"))
    labels = 'package="systemd",reason="failed",what="upgrade"'
    found = re.search(rf"trialboot_package_left_out_timestamp_seconds{{{labels}}} (\S+)", page)
    return found[1] if found else None


def test_later_update_arrives_while_systemd_is_stopped(cluster: Cluster) -> None:
    begin_night(cluster, *updates.SYSTEMD)
    wait_until_broken(cluster, FIRST)
    wait_until_night_ends(cluster)
    assert having(cluster, "systemd") == {FIRST}
    cluster.wait(
        "the others have left systemd out",
        lambda: all(read_start_of_wait(cluster, name) for name in OTHERS),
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


def cure_network(cluster: Cluster, name: str) -> None:
    fragile_networks.restart_cni_agent(cluster.nodes[name])
    verify_now(cluster, name)
    wait_until_in_service(cluster, [name])


def test_cure_works_and_lets_one_more_node_try(cluster: Cluster) -> None:
    why = run_on(cluster, FIRST, "trialboot why || true")
    assert re.search(r"restart +a package run has restarted systemd-networkd", why)
    assert "restart the CNI's agent" in why
    assert re.search(r"systemd 252\S+ → 257\S+\n", why)
    assert "apt-get install" not in why
    cure_network(cluster, FIRST)
    wait_until_plugin_says(cluster, rf"inconclusive +on {FIRST}:")

    begin_night(cluster, first=SECOND)
    wait_until_broken(cluster, SECOND)
    wait_until_night_ends(cluster)
    ask_plugin(cluster)
    assert having(cluster, "systemd") == {FIRST, SECOND}


def test_downgrade_works_and_no_upgrade_undoes_it(cluster: Cluster) -> None:
    why = run_on(cluster, SECOND, "trialboot why --verbose || true")
    run_on(cluster, SECOND, find_command(why, "apt-get install"))
    cure_network(cluster, SECOND)
    wait_until_turns_end(cluster)
    begin_night(cluster, first=SECOND)
    wait_until_night_ends(cluster)
    assert "apt-mark" not in ask_plugin(cluster)
    assert having(cluster, "systemd") == {FIRST}


def test_hold_frees_a_script_whose_whole_upgrade_waits(cluster: Cluster) -> None:
    code, said = cluster.nodes[THIRD].ask("may-upgrade")
    assert (code, "has failed on" in said) == (3, True), said
    status = wait_until_plugin_says(cluster, rf"waiting +{THIRD}: the whole upgrade waits")
    run_on(cluster, THIRD, find_command(status, "apt-mark hold"))
    run_on(cluster, THIRD, "trialboot may-upgrade && apt-get dist-upgrade")
    assert THIRD not in having(cluster, "systemd")
    run_on(cluster, THIRD, "apt-mark unhold $(apt-mark showhold)")


def test_systemd_reaches_all_nodes_after_the_advice_of_doctor(cluster: Cluster) -> None:
    for name in ALL:
        doctor = run_on(cluster, name, "trialboot doctor || true")
        run_on(cluster, name, find_command(doctor, "trialboot doctor --set networkd"))
    retry_failed_nodes(cluster)
    begin_night(cluster, first=SECOND)
    wait_for_update(cluster, "systemd", ALL)
    wait_until_turns_end(cluster)
    assert [cluster.broken_for_pods(name) for name in TRYING] == [set()] * len(TRYING)
    assert [read_start_of_wait(cluster, name) for name in ALL] == [None] * len(ALL)
    assert "systemd@" not in ask_plugin(cluster)
