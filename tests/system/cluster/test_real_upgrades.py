"""Real Debian packages arrive through the real unattended-upgrades, behind `may-upgrade`.

Each fault has a cluster of its own, whose nodes route their pods' packets without a tunnel.
"""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.system.cluster import debian_updates as updates
from tests.system.cluster import fragile_networks
from tests.system.cluster.prometheus import Prometheus
from tests.system.cluster.reboots import Kured
from tests.system.cluster.running import STEADY, TRYING, Cluster
from tests.system.cluster.upgrade_nights import (
    ALL,
    BUDGET,
    PATIENCE,
    SOAK,
    ask_plugin,
    begin_night,
    find_command,
    having,
    in_turn,
    run_on,
    upgrading_cluster,
    wait_for_update,
    wait_until_broken,
    wait_until_in_service,
    wait_until_turns_end,
)

pytestmark = pytest.mark.long

DEADLINE = "[verify]\ndeadline_seconds = 130\n"


def retry_failed_nodes(cluster: Cluster) -> None:
    for name in set(re.findall(r"(?:failed|inconclusive) +on (\w+):", ask_plugin(cluster))):
        cluster.type(f"kubectl trialboot retry {name} --yes")


# --- faults that act at once --------------------------------------------------------------------


class TestUpgradesThatActAtOnce:
    """The cluster of these tests ends with them, because two must not run at once."""

    @pytest.fixture(scope="class")
    @staticmethod
    def cluster(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
        folder = tmp_path_factory.mktemp("networkd")
        with upgrading_cluster(
            package, folder, fragile_networks.let_networkd_manage_uplink
        ) as made:
            yield made

    def test_healthy_upgrade_reaches_all_nodes_unaided(self, cluster: Cluster) -> None:
        at_once, cordoned = [0], set[str]()

        def watch() -> None:
            at_once.append(len(in_turn(cluster)))
            cordoned.update(filter(cluster.is_cordoned, ALL))

        cluster.each_second.append(watch)
        try:
            begin_night(cluster, *updates.HARMLESS)
            for package in updates.HARMLESS:
                wait_for_update(cluster, package, ALL)
            wait_until_turns_end(cluster)
        finally:
            cluster.each_second.remove(watch)
        assert (max(at_once), cordoned) == (BUDGET, set())

    def test_restart_of_networkd_stops_within_the_budget(self, cluster: Cluster) -> None:
        begin_night(cluster, *updates.SYSTEMD)
        wait_for_update(cluster, "systemd", ALL[:BUDGET])
        whys = {name: wait_until_broken(cluster, name) for name in ALL[:BUDGET]}
        for why in whys.values():
            assert re.search(r"systemd 252\S+ → 257\S+, likely", why)
            assert "restart the CNI's agent" in why
        assert "systemd@257" in ask_plugin(cluster)

        # n1 takes the first advice, and n2 also the second.
        run_on(cluster, "n2", find_command(whys["n2"], "apt-get install"))
        run_on(cluster, "n2", find_command(whys["n2"], "apt-mark hold"))
        for name in whys:
            fragile_networks.restart_cni_agent(cluster.nodes[name])
        wait_until_in_service(cluster, ALL)
        cluster.sleep(4 * SOAK)
        assert having(cluster, "systemd") == {"n1"}

        # The failure stands in the next night, and the other updates go on.
        begin_night(cluster, *updates.LATER)
        wait_for_update(cluster, updates.LATER[0], ALL)
        wait_until_turns_end(cluster)
        assert having(cluster, "systemd") == {"n1"}

        # doctor's advice removes the cause.
        for name in ALL:
            doctor = run_on(cluster, name, "trialboot doctor || true")
            run_on(cluster, name, find_command(doctor, "trialboot doctor --set networkd"))
            run_on(cluster, name, f"apt-mark unhold {' '.join(updates.SYSTEMD)}")
        retry_failed_nodes(cluster)
        begin_night(cluster)
        wait_for_update(cluster, "systemd", ALL)
        wait_until_turns_end(cluster)
        assert [cluster.broken_for_pods(name) for name in TRYING] == [set()] * len(TRYING)


# --- faults that show at a boot -----------------------------------------------------------------


def put_setting_back(cluster: Cluster, name: str, why: str) -> None:
    found = re.search(r"add '(.+?)' to (\S+), and run '(.+?)'", why)
    assert found, why
    line, file, load = found.groups()
    run_on(cluster, name, f"echo '{line}' >>{file}; {load}")


def check_that_the_rest_waits_and_then_follows(cluster: Cluster, kured: Kured, why: str) -> None:
    rest = sorted(set(ALL) - set(kured.rebooted))
    for name in rest:
        code, said = cluster.nodes[name].ask("may-reboot", "--no-reserve")
        assert (code != 0, "has failed on" in said) == (True, True), said

    status = ask_plugin(cluster)
    assert re.search(rf"have them +{', '.join(rest)}", status)
    for name in rest:
        put_setting_back(cluster, name, why)
    retry_failed_nodes(cluster)
    cluster.wait(
        "kured has rebooted the third node",
        lambda: all(cluster.nodes[name].boots > 1 for name in TRYING),
        timeout=PATIENCE,
    )
    wait_until_in_service(cluster, ALL)
    # A drain of this node would end the DNS and Prometheus.
    steady = cluster.nodes[STEADY]
    cluster.wait(
        f"{STEADY} may reboot", lambda: steady.ask("may-reboot")[0] == 0, timeout=PATIENCE
    )
    cluster.reboot(STEADY)
    wait_until_in_service(cluster, ALL)
    assert set(kured.rebooted) == set(TRYING)


class TestUpgradeThatActsAtTheBoot:
    @pytest.fixture
    def cluster(self, package: Path, tmp_path: Path) -> Iterator[Cluster]:
        fragile = fragile_networks.forward_only_by_sysctl_conf
        with upgrading_cluster(package, tmp_path, fragile) as made:
            yield made

    @pytest.fixture
    def prometheus(self, cluster: Cluster) -> Prometheus:
        return Prometheus(cluster.server)

    def test_ignored_sysctl_conf_breaks_one_more_node(
        self, cluster: Cluster, kured: Kured
    ) -> None:
        for name in ALL:
            cluster.configure(name, DEADLINE)
        begin_night(cluster, *updates.SYSTEMD, *updates.DBUS)
        wait_for_update(cluster, "systemd", ALL)
        wait_until_turns_end(cluster)
        assert "net.ipv4.ip_forward" in run_on(cluster, "n1", "trialboot next")

        kured.reboot("n1")
        kured.open_window(*TRYING)
        why = wait_until_broken(cluster, "n1")
        assert "sysctl net.ipv4.ip_forward: 1 → not set" in why
        assert "systemd@257" in ask_plugin(cluster)
        assert kured.rebooted == ["n1"]

        # n1 recovers with the same versions, so one more node tries them.
        put_setting_back(cluster, "n1", why)
        wait_until_in_service(cluster, ["n1"])
        # The new setting changes the next boot, so kured also reboots each repaired node once.
        cluster.wait("another node reboots", lambda: {*kured.rebooted} - {"n1"}, timeout=PATIENCE)
        (second,) = {*kured.rebooted} - {"n1"}
        put_setting_back(cluster, second, wait_until_broken(cluster, second))
        wait_until_in_service(cluster, ALL)
        kured.wait_until_unlocked()
        cluster.sleep(6 * SOAK)
        assert set(kured.rebooted) == {"n1", second}
        check_that_the_rest_waits_and_then_follows(cluster, kured, why)
