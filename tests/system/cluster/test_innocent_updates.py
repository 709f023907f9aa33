"""Good updates reach three servers with kured, although an application is broken. Nobody types.

The application has one pod, which each drain moves. The second story goes on from the first.
"""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from tests.system import toys
from tests.system.cluster import debian_updates as updates
from tests.system.cluster.applications import DEPLOYMENTS, deployment
from tests.system.cluster.plain_boots import play_at_each_boot
from tests.system.cluster.prometheus import Prometheus
from tests.system.cluster.reboots import Kured
from tests.system.cluster.running import QUICK, TRYING, Cluster, is_ready
from tests.system.cluster.upgrade_nights import (
    ALL,
    PATIENCE,
    ask_plugin,
    begin_night_in_order,
    learn_applications,
    run_on,
    upgrading_cluster,
    verify_now,
    wait_for_update,
    wait_until_turns_end,
)
from tests.system.switch import GATEWAY, SERVER
from tests.vm.errors import CommandFailed
from trialboot.core.rollout.board_entries import PACKAGES_FAILED
from trialboot.package_rollout.failures.package_results import RUN_STAYS_SUSPECT

pytestmark = pytest.mark.long

SETTINGS = "/api/v1/namespaces/default/configmaps"


@pytest.fixture(scope="module")
def cluster(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with upgrading_cluster(package, tmp_path_factory.mktemp("innocent")) as made:
        installed_at = made.seconds()
        made.set_servers(*TRYING)
        deploy_applications(made)
        learn_applications(made)
        break_billing(made)
        # Otherwise the night's run counts as one with trialboot's installation, before the fault.
        made.sleep(max(0.0, installed_at + RUN_STAYS_SUSPECT - made.seconds()))
        made.set_board(soak="90s", servers_wait="0")
        for name in ALL:
            made.configure(name, f"{QUICK}deadline_seconds = 130\n")
        yield made


@pytest.fixture
def prometheus(cluster: Cluster) -> Prometheus:
    return Prometheus(cluster.server)


def deploy_applications(cluster: Cluster) -> None:
    """Deploy mail on all servers, and billing on n2, from where it can only move to n1."""
    billing = deployment("billing", works_if='[ "$LICENCE" = valid ]', nodes=("n1", "n2"))
    billing["spec"]["replicas"] = 1
    (container,) = billing["spec"]["template"]["spec"]["containers"]
    container["envFrom"] = [{"configMapRef": {"name": "billing"}}]
    cluster.server.kubectl("cordon", "n1")
    settings = {"metadata": {"name": "billing"}, "data": {"LICENCE": "valid"}}
    for path, wanted in ((SETTINGS, settings), (DEPLOYMENTS, billing)):
        status, answer = cluster.server.ask("POST", path, wanted)
        assert status == 201, answer
    cluster.wait("billing is on n2", lambda: find_billing(cluster) == {"n2": True})
    cluster.uncordon("n1")
    status, answer = cluster.server.ask("POST", DEPLOYMENTS, deployment("mail", works_if="true"))
    assert status == 201, answer


def find_billing(cluster: Cluster) -> dict[str, bool]:
    """Return the nodes of its pods, and whether it is ready there."""
    pods = (pod for pod in cluster.pods() if pod["metadata"]["name"].startswith("billing-"))
    return {pod["spec"].get("nodeName", ""): is_ready(pod) for pod in pods}


def break_billing(cluster: Cluster) -> None:
    """Let its licence expire, which changes no revision, and wait until n2 has seen it fail."""
    cluster.patch(f"{SETTINGS}/billing", {"data": {"LICENCE": "expired"}})
    cluster.sleep(90)  # the kubelet caches the settings
    find = "grep -ls LICENCE=valid /proc/[0-9]*/environ | cut -d/ -f3"
    run_on(cluster, "n2", f"kill -9 $({find})")
    cluster.wait("billing fails", lambda: find_billing(cluster) == {"n2": False})

    def has_seen_it() -> bool:
        verify_now(cluster, "n2")
        cluster.sleep(30)
        work = cluster.nodes["n2"].place / "var/lib/trialboot/work.json"
        return '"works": false' in work.read_text()

    cluster.wait("n2 has seen that", has_seen_it, timeout=PATIENCE)


def does_n1_name_billing(cluster: Cluster) -> bool:
    """Start the verification and the polls that would follow by themselves within half an hour."""
    verify_now(cluster, "n1")
    cluster.sleep(30)
    cluster.nodes["n2"].ask("status")  # only n2 can say that it has ever worked
    return "billing" in cluster.nodes["n1"].ask("status")[1]


def has_failure_of_packages(cluster: Cluster) -> bool:
    return any(PACKAGES_FAILED.parts[0] in str(cluster.said(name)) for name in ALL)


def test_good_packages_arrive_in_one_night(cluster: Cluster, kured: Kured) -> None:
    kured.open_window(*TRYING)
    begin_night_in_order(cluster, *updates.HARMLESS)
    for package in updates.HARMLESS:
        wait_for_update(cluster, package, ALL)
    wait_until_turns_end(cluster)
    assert (kured.rebooted, find_billing(cluster)) == (["n1", "n2"], {"n1": False})
    cluster.wait("n1 names billing", lambda: does_n1_name_billing(cluster), timeout=PATIENCE)
    cluster.wait("nothing is held", lambda: not has_failure_of_packages(cluster), timeout=PATIENCE)
    assert "STOPPED" not in ask_plugin(cluster)


def test_good_kernel_arrives_across_a_boot_that_brings_a_new_gateway(
    cluster: Cluster, kured: Kured
) -> None:
    release = cluster.new_release()
    for name in TRYING:
        play_at_each_boot(cluster, name, f"ip route replace default via {SERVER}")
    cluster.install_on(TRYING, toys.kernel(release))
    kured.open_window(*TRYING)

    def do_all_run_it() -> bool:
        cluster.sleep(15)
        for name in TRYING:  # the next routine verdict would withdraw the failed trial
            if cluster.nodes[name].state().get("phase") == "recovered":
                with suppress(CommandFailed):  # kured may be rebooting it
                    verify_now(cluster, name)
        return cluster.all_run(release)

    cluster.wait("all run the kernel", do_all_run_it, timeout=3600)
    ask_plugin(cluster)
    assert not has_failure_of_packages(cluster)
    for name in TRYING:
        assert GATEWAY in run_on(cluster, name, "trialboot why || true"), "the loss is still told"
