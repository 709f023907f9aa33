"""Nodes that real CNIs have made, as recorded: healthy after a reboot, and broken."""

import pytest

from tests.unit.core.checks.nodes import Node, as_recorded
from tests.unit.core.checks.stories import SOUND, WORSE, same, told, worse
from trialboot.core.checks.network.addresses_to_ping import remote_tunnel_addresses

VXLAN, HOST_GW = as_recorded("flannel-vxlan"), as_recorded("flannel-host-gw")
AWS, CALICO = as_recorded("aws"), as_recorded("calico")
KUBE_ROUTER = as_recorded("kube-router")


@pytest.mark.parametrize(
    ("learned", "shown"),
    [
        (VXLAN, as_recorded("flannel-vxlan-rebooted")),
        (as_recorded("flannel-vxlan-rebooted"), VXLAN),
        (AWS, as_recorded("aws-rebooted")),
        (as_recorded("aws-rebooted"), AWS),
        (CALICO, as_recorded("calico-rebooted")),
        (as_recorded("calico-rebooted"), CALICO),
        (KUBE_ROUTER, as_recorded("kube-router-rebooted")),
        (as_recorded("kube-router-rebooted"), KUBE_ROUTER),
    ],
)
def test_a_healthy_reboot_is_sound(learned: Node, shown: Node) -> None:
    found = told(same(learned, shown))
    assert (found.outcome, found.reasons) == (SOUND, ())


@pytest.mark.parametrize(
    ("learned", "shown", "reason"),
    [
        (VXLAN, "flannel-vxlan-tunnel-gone", "link flannel.1 (vxlan) is gone or has no carrier"),
        (AWS, "aws-way-in-gone", "pod interfaces eni*, was on 3 of 3"),
        (CALICO, "calico-pod-routes-gone", "a route of IPv4 is on 0 of 3 pod interfaces cali*"),
    ],
)
def test_lost_tunnel_or_pod_routing_gets_worse_verdict(
    learned: Node, shown: str, reason: str
) -> None:
    found = told(worse(learned, as_recorded(shown)))
    assert found.outcome is WORSE
    assert [told for told in found.reasons if reason in told]


def test_tunnel_endpoints_are_found_for_vxlan_but_not_host_gw() -> None:
    assert remote_tunnel_addresses(VXLAN.network) == ("10.244.50.0", "10.244.77.0")
    assert remote_tunnel_addresses(HOST_GW.network) == ()
