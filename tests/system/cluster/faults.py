"""Faults of a node, as scripts that a toy package brings and the node's boot plays."""

import shlex
from dataclasses import dataclass, replace
from typing import Final

from tests.system import toys
from tests.system.cluster.nodes import FILES
from tests.system.cluster_node import TOOLS
from tests.system.switch import SERVER
from tests.system.toys import Toy

_FOLDER: Final = "usr/share/toy-faults"


@dataclass(frozen=True)
class Fault:
    """What is played, and what a pod of the node then finds broken (`try-from-pod`)."""

    script: str
    breaks: frozenset[str] = frozenset()


def _untracked(match: str) -> str:
    """Return a script after which no NAT applies to these packets, from pods or from the node."""
    chains = ("PREROUTING", "OUTPUT")
    return "\n".join(f"iptables -t raw -A {chain} {match} -j NOTRACK" for chain in chains)


def _dropped(match: str) -> str:
    return f"iptables -t raw -A PREROUTING -i eth0 {match} -j DROP"


def _refused_by_runc(pattern: str) -> str:
    """Return a script after which no container starts whose specification matches."""
    return (
        f"echo '{pattern}' >/run/played/faults/runc\n"
        "mount -t tmpfs tmpfs /usr/local/sbin\n"
        f"cp {TOOLS}/refusing-runc /usr/local/sbin/runc"
    )


def _override(unit: str, *settings: str) -> str:
    """Return a script that gives a service other settings for this boot."""
    folder = f"/run/systemd/system/{unit}.service.d"
    lines = shlex.join(("[Service]", *settings))
    return (
        f"mkdir -p {folder}\nprintf '%s\\n' {lines} >{folder}/fault.conf\nsystemctl daemon-reload"
    )


_NO_SERVICES: Final = frozenset({"service", "dns"})
_NO_POD: Final = frozenset({"pod"})
_TUNNEL: Final = "-p udp --dport 4789"

NONE: Final = Fault("")
SERVICES_DEAD: Final = Fault(_untracked("-d 10.96.0.0/16"), _NO_SERVICES)
RULES_REFUSED: Final = Fault(
    "echo 'Warning: Extension statistic revision 0 not supported, missing kernel module?'"
    " >/run/played/faults/iptables-restore",
    _NO_SERVICES,
)
DNS_DEAD: Final = Fault(
    "\n".join(_untracked(f"-p {protocol} --dport 53") for protocol in ("udp", "tcp")),
    frozenset({"dns"}),
)
MASQUERADING_DEAD: Final = Fault(
    # The rule is in place, and no packet gets to it.
    "iptables -t nat -I POSTROUTING -s 10.244.0.0/16 ! -d 10.244.0.0/16 -j ACCEPT",
    frozenset({"way-out"}),
)
OTHER_NODES_DEAD: Final = Fault(
    f"{_dropped(_TUNNEL)}\n{_dropped('-s 10.244.0.0/16')}",
    _NO_SERVICES | {"other-node", "full-mtu"},
)
ROUTES_LOST: Final = Fault(
    # As systemd-networkd does when it starts, with routes that are not its own.
    "ip route flush dev overlay",
    _NO_SERVICES | {"other-node", "full-mtu"},
)
DEFAULT_ROUTE_LOST: Final = Fault("ip route delete default")
FORWARDING_OFF: Final = Fault(
    # The bridge plugin turns it on for each new pod, so it is turned off again and again.
    "systemd-run --no-block sh -c 'while sysctl -q net.ipv4.ip_forward=0; do sleep 1; done'",
    _NO_SERVICES | {"other-node", "full-mtu", "way-out"},
)
LARGE_FRAMES_DROPPED: Final = Fault(
    _dropped(f"{_TUNNEL} -m length --length 1281:65535"), frozenset({"full-mtu"})
)
NO_CONTAINER_STARTS: Final = Fault(_refused_by_runc('container-type":"container"'), _NO_POD)
NO_SANDBOX_STARTS: Final = Fault(_refused_by_runc('"path":"(/var)?/run/netns/'), _NO_POD)
NOT_READY: Final = Fault(
    # The runtime finds no network, and the kubelet reports that. The files are still on the host.
    _override("containerd", "TemporaryFileSystem=/etc/cni/net.d"),
    _NO_POD,
)
PODS_REACH_NO_OTHER_NODE: Final = Fault(
    "iptables -t mangle -A FORWARD -i cni0 -d 10.244.0.0/16 ! -o cni0"
    " -m conntrack --ctstate NEW -j DROP"
)
NODE_PORTS_STALL: Final = Fault(_dropped("-p tcp --dport 30080 --tcp-flags SYN,RST NONE"))
"""A connection begins, and then carries nothing. Only a real client notices that."""
NODE_PORTS_DEAD: Final = Fault(_dropped("-p tcp --dport 30000:32767"))
CARDS_GONE: Final = Fault("rm /run/toy-cards/*")
CUT_OFF: Final = Fault(_dropped(f"-s {SERVER}"), _NO_POD)
KUBELET_EXITS: Final = Fault(
    _override("kubelet", "ExecStart=", 'ExecStart=sh -c "echo Error: no cgroup file; exit 1"'),
    _NO_POD,
)
UPLINK_DEAD: Final = Fault(
    # Like a k3s agent without its server, the kubelet never finishes starting.
    "ip link set eth0 down\n"
    + _override("kubelet", "ExecStartPost=sleep infinity", "TimeoutStartSec=0"),
    _NO_POD,
)
UPLINK_MUTE: Final = Fault(
    # As with a driver whose queue hangs: the link and the address stay, and not even ARP leaves.
    "tc qdisc replace dev eth0 root pfifo limit 0",
    _NO_POD,
)
SLOW_SWITCH_PORT: Final = Fault(
    # No fault of the node: spanning tree or LACP lets nothing through at first.
    f"{UPLINK_MUTE.script}\nsystemd-run --no-block sh -c 'sleep 90; tc qdisc delete dev eth0 root'"
)
DAEMONSET_UNREADY: Final = Fault("iptables -A OUTPUT -p tcp --dport 8080 -j REJECT")
_WHILE_WATCHED: Final = (
    # No verdict comes first, and then somebody's command waits for one.
    f"{DAEMONSET_UNREADY.script}\n"
    'systemd-run --no-block sh -c \'until pgrep -f "status --[w]atch"; do sleep 1; done; sleep 2'
)
GOES_SILENT: Final = Fault(f"{_WHILE_WATCHED}; ip link set eth0 down; systemctl reboot -ff'")
"""As in a panic or a reset: no connection is closed, and nothing shuts down."""
LOSES_UPLINK: Final = Fault(f"{_WHILE_WATCHED}; ip link set eth0 down'")
OLD_AGENT_EXITS: Final = Fault("touch /run/played/faults/agent-1")
APPLICATIONS_FAIL: Final = Fault("touch /run/played/faults/applications")


def once(fault: Fault) -> Fault:
    """Return a fault that is over after one boot."""
    return replace(fault, script=f'mkdir "$0.played" || exit 0\n{fault.script}')


def kernel_with(fault: Fault, release: str) -> Toy:
    """Make a kernel's package under whose kernel, and no other, a node has a fault."""
    kernel = toys.kernel(release)
    return replace(kernel, files={**kernel.files, f"{_FOLDER}/{release}": fault.script})


def userspace_with(fault: Fault) -> Toy:
    """Make a package with which a node has a fault from its next boot on, under any kernel."""
    return Toy("toy-firewall", files={f"{_FOLDER}/userspace": fault.script})


def runc_that_starts_no_pod(*, spares_kube_proxy: bool = True) -> Toy:
    """Make an update of runc that creates no container. The one before it does the other work."""
    program, kept, pattern = "/usr/sbin/runc", f"{TOOLS}/runc", f"{TOOLS}/refused-containers"
    wrapper = (FILES / TOOLS[1:] / "refusing-runc").read_text().replace(program, kept)
    if not spares_kube_proxy:
        wrapper = wrapper.replace('sandbox-name":"kube-proxy', "no pod is spared")
    files = {
        program[1:]: wrapper.replace("/run/played/faults/runc", pattern),  # a boot empties /run
        pattern[1:]: ".\n",
    }
    scripts = {"preinst": f"cp {program} {kept}", "postinst": f"chmod +x {program}"}
    return Toy("runc", files=files, scripts=scripts, architecture="amd64")
