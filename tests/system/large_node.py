"""A node with many pod links, routes and firmware files, which judges its boots quickly."""

import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from tests.fakes.folder import write
from tests.system import roots
from tests.system.cluster_node import Node

SETTINGS = """\
mode = "armed"
node.enabled = false
[verify]
minimum_settle_seconds = 0
settle_seconds = 0
interval_seconds = 1
"""
_NETWORK = """\
[Unit]
After=uplink.service
Before=kubelet.service trialbootd.service
[Service]
Type=oneshot
RemainAfterExit=yes
LimitNOFILE=65536
ExecStart=ip netns add pods
ExecStart=ip -batch /srv/network
[Install]
WantedBy=multi-user.target
"""


def enlarge(place: Path, pod_links: int, route_count: int) -> None:
    """Give a node many pod links, and many static routes: each of those is a promise."""
    links = (f"link add lxc{n:012x} up type veth peer e{n} netns pods" for n in range(pod_links))
    routes = (
        f"route add 11.{n // 256}.{n % 256}.0/24 via 10.0.2.2 proto static"
        for n in range(route_count)
    )
    write(place, "srv/network", "\n".join((*links, *routes, "")))
    write(place, "etc/systemd/system/large-network.service", _NETWORK)
    roots.chroot_run(place, ("systemctl", "enable", "large-network.service"))


def add_firmware(place: Path, count: int) -> None:
    for number in range(count):
        write(place, f"usr/lib/firmware/vendor{number % 200}/{number}.bin", str(number))


def wait_until(node: Node, is_reached: Callable[[dict[str, Any]], object]) -> None:
    """Wait for a state with a next-boot summary that satisfies a condition."""
    end = time.monotonic() + 300
    while not ((state := node.state()).get("next") and is_reached(state)):
        assert time.monotonic() < end, node.ask("status")[1]
        time.sleep(1)
