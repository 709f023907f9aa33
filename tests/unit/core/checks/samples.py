"""Small facts to build tests from: a healthy node with Cilium, and its parts."""

from dataclasses import replace
from typing import Any

from trialboot.core.baseline.baseline import Baseline, learn_baseline
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.sample.network_facts import (
    AttachedBpfProgram,
    Cni,
    Link,
    Network,
    NodeSample,
    Route,
    RoutingRule,
    Sysctl,
)

INET, INET6 = 2, 10
KERNEL, STATIC, BIRD, DHCP = 2, 4, 12, 16


def boot_set(name: str = "old") -> BootSet:
    return BootSet(
        release=f"6.1-{name}",
        kernel=name,
        initrd=name,
        modules=name,
        firmware=name,
        command_line="ro",
    )


def link(name: str, kind: str = "", **more: Any) -> Link:
    plain = Link(name=name, kind=kind, mac="", mtu=1500, up=True, carrier=True)
    return replace(plain, **more)


def route(
    destination: str,
    *,
    device: str = "eth0",
    protocol: int = STATIC,
    table: int = 254,
    gateway: str = "",
    kind: str = "unicast",
    family: int = INET,
) -> Route:
    return Route(
        family=family,
        destination=destination,
        table=table,
        link=device,
        gateway=gateway,
        protocol=protocol,
        kind=kind,
    )


def rule(table: int, mark: str = "", priority: int = 100, **more: Any) -> RoutingRule:
    made = RoutingRule(
        family=2,
        priority=priority,
        source="",
        destination="",
        mark=mark,
        input_link="",
        table=table,
        action="lookup",
    )
    return replace(made, **more)


def on(place: str, direction: str, program: str, via: str = "tc") -> AttachedBpfProgram:
    return AttachedBpfProgram(
        place=f"dev:{place}", hook="skb", direction=direction, program=program, via=via
    )


def on_cgroup(direction: str, program: str, via: str = "cgroup") -> AttachedBpfProgram:
    return AttachedBpfProgram(
        place="cgroup:root", hook="cgroup", direction=direction, program=program, via=via
    )


def pods(*numbers: int) -> tuple[Link, ...]:
    return tuple(link(f"lxc{number:04x}", "veth") for number in numbers)


def on_pods(*numbers: int, via: str = "tc") -> tuple[AttachedBpfProgram, ...]:
    return tuple(on(f"lxc{number:04x}", "ingress", "cil_from_contai", via) for number in numbers)


ETH0 = link("eth0")
NETDEV = on("eth0", "ingress", "cil_from_netdev")
CONNECT = on_cgroup("inet4_connect", "cil_sock4_conne")
SYSTEMD = on_cgroup("device", "sd_devices")
DEFAULT = route("default", gateway="10.0.0.1", protocol=DHCP)
RULE = rule(2004, "0x200/0xf00")

NETWORK = Network(
    links=(ETH0, *pods(1, 2, 3, 4, 5)),
    addresses=(),
    routes=(DEFAULT, route("10.8.0.0/24", protocol=BIRD, gateway="10.0.0.8")),
    rules=(RULE,),
    attachments=(NETDEV, CONNECT, SYSTEMD, *on_pods(1, 2, 3, 4, 5)),
    neighbours=(),
    sysctls=(Sysctl(name="net.ipv4.ip_forward", value="1"),),
)


QUIET = Cni(configuration=None, agents=())


def observation(network: Network = NETWORK, cni: Cni = QUIET) -> NodeSample:
    return NodeSample(network=network, cni=cni, modules=("vxlan",))


def baseline(network: Network = NETWORK) -> Baseline:
    made = learn_baseline(network, at="2026-01-01T00:00:00Z", boot="boot-0", kernel="6.1-old")
    assert not isinstance(made, Unknown)
    return made


def without(network: Network, *gone: AttachedBpfProgram) -> Network:
    there = network.attachments
    assert not isinstance(there, Unknown)
    return replace(network, attachments=tuple(a for a in there if a not in gone))


def plus(network: Network, *new: AttachedBpfProgram) -> Network:
    there = network.attachments
    assert not isinstance(there, Unknown)
    return replace(network, attachments=(*there, *new))
