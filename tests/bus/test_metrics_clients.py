"""The real daemon passes on the cluster's networks, and starts *protect* only for a change."""

from functools import partial

import pytest

from tests.bus.cluster_member import member
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.daemon.metrics_clients import CLIENTS
from trialboot.verification.api_server_request import poll_and_store_cluster_view
from trialboot.workers import protect
from trialboot.writers.doctor_setting_files import DROP_INS

pytestmark = pytest.mark.usefixtures("member_environment")
PROTECT = "trialboot-protect.service"
DROP_IN = DROP_INS[DoctorSetting.CLUSTER_METRICS].path


def test_observing_node_follows_its_cluster_and_rests_in_between() -> None:
    with member(mode="observe") as node:
        node._systemd.workers[PROTECT] = partial(protect.work, node.host)

        def join(name: str, address: str) -> int:
            """Return how often the worker runs for a Node's address."""
            before = node._systemd.starts[PROTECT]
            node.server.cluster.report_addresses(
                name, [{"type": "InternalIP", "address": address}]
            )
            poll_and_store_cluster_view(node.host)
            node.wait(1200, step=300)
            assert f"{address}/32\n" in node.host.read_text(CLIENTS)
            return node._systemd.starts[PROTECT] - before

        assert join("b", "198.51.100.2") == 1
        assert "IPAddressAllow=198.51.100.2/32\n" in node.host.read_text(DROP_IN)
        assert join("c", "10.0.0.3") == 0

        own = node.write(DROP_IN.replace("50-trialboot-cluster", "own"), "IPAddressDeny=any\n")
        node.wait(900, step=300)
        assert [*own.parent.iterdir()] == [own]

        node.host.path(CLIENTS).unlink()
        node.start_daemon()
        node.wait(1)
        assert "10.0.0.3/32\n" in node.host.read_text(CLIENTS)
