"""Two usual ways to set up a node's network, each of which an upgrade of systemd breaks."""

from pathlib import Path
from typing import Final

from tests.fakes.folder import write
from tests.system import roots
from tests.system.cluster_node import TOOLS, Node

_UPLINK: Final = """\
. /etc/default/uplink
mkdir -p /run/systemd/network
cat >/run/systemd/network/10-uplink.network <<END
[Match]
Name=eth0
[Network]
Address=$ADDRESS/24
Gateway=10.0.2.2
LinkLocalAddressing=no
END
"""
_WAIT_ONLINE: Final = "/lib/systemd/systemd-networkd-wait-online --interface=eth0"
# As a gateway, the bridge plugin would turn forwarding on for each new pod.
_BRIDGE: Final = """\
sed -i -e 's|"isDefaultGateway": true, ||' \\
    -e 's|"ipam": {"type"|"ipam": {"routes": [{"dst": "0.0.0.0/0"}], "type"|' \\
    /etc/cni/net.d/10-bridge.conflist
ip link add cni0 address "02:00:0a:f4:$(printf %02x "$OWN"):01" type bridge
ip address add "10.244.$OWN.1/24" dev cni0
ip link set cni0 up
"""
_FORWARDING: Final = "sysctl -q net.ipv4.ip_forward=1\n"
_DROP_IN: Final = "etc/systemd/system/{}.service.d/story.conf"


def let_networkd_manage_uplink(place: Path) -> None:
    """Make networkd the owner of the link that has the routes to other nodes' pods."""
    write(place, f"{TOOLS}/describe-uplink", _UPLINK)
    describe = f"[Service]\nExecStart=/bin/sh {TOOLS}/describe-uplink\n"
    write(place, _DROP_IN.format("uplink"), describe)
    write(place, _DROP_IN.format("systemd-networkd"), "[Unit]\nAfter=uplink.service\n")
    wait = f"[Unit]\nAfter=systemd-networkd.service\n[Service]\nExecStartPre={_WAIT_ONLINE}\n"
    write(place, _DROP_IN.format("pod-network"), wait)
    roots.chroot_run(place, ("systemctl", "enable", "systemd-networkd.service"))


def forward_only_by_sysctl_conf(place: Path) -> None:
    """Leave it to /etc/sysctl.conf alone to turn forwarding on."""
    script = place / TOOLS[1:] / "join-pod-network"
    assert _FORWARDING in script.read_text()
    script.write_text(script.read_text().replace(_FORWARDING, _BRIDGE))
    with (place / "etc/sysctl.conf").open("a") as file:
        file.write("net.ipv4.ip_forward=1\n")
    # A new network namespace inherits this machine's value, where a kernel would start with 0.
    off = "ExecStart=/usr/sbin/sysctl -q net.ipv4.ip_forward=0"
    early = f"[Unit]\nBefore=systemd-sysctl.service\n[Service]\n{off}\n"
    write(place, _DROP_IN.format("container-host"), early)


def restart_cni_agent(node: Node) -> None:
    """Run the script that stands for the CNI's agent again, without doubling its rule."""
    rule = ("POSTROUTING", "-s", "10.244.0.0/16", "!", "-d", "10.244.0.0/16", "-j", "MASQUERADE")
    node.machine.run(("iptables", "-t", "nat", "-D", *rule))
    node.machine.run(("systemctl", "restart", "pod-network.service"))
