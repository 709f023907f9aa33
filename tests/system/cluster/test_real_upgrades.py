"""Packages break only the next boot: Debian's systemd at night, and a toy that is typed."""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.system import roots, toys
from tests.system.cluster import debian_updates as updates
from tests.system.cluster import faults, fragile_networks
from tests.system.cluster.prometheus import Prometheus
from tests.system.cluster.reboots import Kured
from tests.system.cluster.running import QUICK, STEADY, TRYING, Cluster
from tests.system.cluster.upgrade_nights import (
    ALL,
    PATIENCE,
    SOAK,
    ask_plugin,
    begin_night,
    retry_failed_nodes,
    run_on,
    upgrading_cluster,
    verify_now,
    wait_for_update,
    wait_until_broken,
    wait_until_in_service,
    wait_until_plugin_says,
    wait_until_turns_end,
)
from tests.system.packages import apt
from tests.system.toys import Toy

pytestmark = pytest.mark.long

FIREWALL = faults.userspace_with(faults.OTHER_NODES_DEAD)
LOGIN = "sh /etc/update-motd.d/85-trialboot"
UPGRADE = "apt-get update && apt-get dist-upgrade"


@pytest.fixture(scope="module")
def cluster(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    def prepare(place: Path) -> None:
        fragile_networks.forward_only_by_sysctl_conf(place)
        harmless = toys.pack(Toy(FIREWALL.name), "1.0", place / "srv")
        roots.chroot_run(place, apt("install", f"/srv/{harmless.name}"))

    with upgrading_cluster(package, tmp_path_factory.mktemp("boots"), prepare) as made:
        for name in ALL:
            made.configure(name, f"{QUICK}deadline_seconds = 130\n")
        yield made


@pytest.fixture
def prometheus(cluster: Cluster) -> Prometheus:
    return Prometheus(cluster.server)


def unwrap(screen: str) -> str:
    return " ".join(screen.replace("\ntrialboot:  ", "").split())


def put_setting_back(cluster: Cluster, name: str, why: str) -> None:
    found = re.search(r"add '(.+?)' to (\S+), and run '(.+?)'", why)
    assert found, why
    line, file, load = found.groups()
    run_on(cluster, name, f"echo '{line}' >>{file}; {load}")
    verify_now(cluster, name)


def check_that_the_rest_waits_and_then_follows(cluster: Cluster, kured: Kured, why: str) -> None:
    rest = sorted(set(ALL) - set(kured.rebooted))
    for name in rest:
        code, said = cluster.nodes[name].ask("may-reboot", "--no-reserve")
        assert (code != 0, "has failed on" in said) == (True, True), said

    status = ask_plugin(cluster)
    assert re.search(rf"have some +{', '.join(rest)}", status)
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


def test_ignored_sysctl_conf_breaks_one_more_node(cluster: Cluster, kured: Kured) -> None:
    begin_night(cluster, *updates.SYSTEMD, *updates.DBUS)
    wait_for_update(cluster, "systemd", ALL)
    wait_until_turns_end(cluster)
    assert "net.ipv4.ip_forward" in run_on(cluster, "n1", "trialboot next")

    kured.reboot("n1")
    kured.open_window(*TRYING)
    why = wait_until_broken(cluster, "n1")
    assert "sysctl net.ipv4.ip_forward: 1 → not set" in why
    wait_until_plugin_says(cluster, "systemd@257")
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


def wait_for_warning_at_login(cluster: Cluster, name: str, warning: str) -> None:
    machine = cluster.nodes[name].machine
    cluster.wait(f"{name} warns at a login", lambda: warning in unwrap(machine.run(LOGIN.split())))


def test_friday_by_hand_warns_before_the_second_reboot(cluster: Cluster) -> None:
    """It comes last, because nobody repairs n1."""
    for node in cluster.nodes.values():
        updates.offer_toy(node, FIREWALL, "2.0")
    for name in ("n1", "n2"):
        assert "has failed" not in run_on(cluster, name, UPGRADE)
    cluster.reboot("n1")
    cluster.wait("n1 is being checked", lambda: cluster.nodes["n1"].state().get("due_verdict"))
    assert not run_on(cluster, "n1", "trialboot status || true").startswith("OK")
    wait_until_broken(cluster, "n1")
    wait_until_plugin_says(cluster, f"{FIREWALL.name}@2.0")

    # Nobody has typed anything on n2 since its upgrade.
    failed = f"{FIREWALL.name}@2.0, which has failed on n1"
    wait_for_warning_at_login(cluster, "n2", f"this node has {failed}")
    for line in (LOGIN, "trialboot status", "trialboot next"):
        assert f"this node has {failed}" in unwrap(run_on(cluster, "n2", f"{line} || true"))
    assert cluster.nodes["n2"].ask("may-reboot")[0] == 3

    # The board is read in the background, which can take longer than the upgrade of a toy.
    run_on(cluster, "n3", "apt-get update")
    wait_for_warning_at_login(cluster, "n3", f"an upgrade would install {failed}")
    assert f"this node has {failed}" in unwrap(run_on(cluster, "n3", f"({UPGRADE}) 2>&1"))
