"""The CNIs that we know, as data: one profile for each.

A verdict does not depend on a profile: a CNI without one is judged by the learned baseline alone.
A profile keeps names stable across versions, and lists the agents and settings that the CNI cannot
work without. Sources: the CNIs' own code, as cited in each profile.
"""

import re
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import lru_cache
from typing import Final, TypeAlias

PodClass: TypeAlias = Callable[[str], str | None]
"""Returns the class of pods that a link's name belongs to; None for a link of the node."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PodLinkPattern:
    """The name pattern of the host-side ends of pod interfaces, and the name of their class."""

    pattern: re.Pattern[str]
    name: str


@dataclass(frozen=True, slots=True, kw_only=True)
class CniProfile:
    """One CNI."""

    name: str
    plugins: tuple[str, ...] = ()
    """Values of `type` in its CNI configuration (/etc/cni/net.d), by which it is recognised."""
    containers: tuple[tuple[str, str], ...] = ()
    """The containers that it cannot work without, each with its agent's name as in /proc/PID/comm
    (15 characters). Containers are listed because a crash loop may show no process."""
    pods: tuple[PodLinkPattern, ...] = ()
    node_devices: tuple[str, ...] = ()
    """Devices of the node whose names look like those of pods."""
    temporary: re.Pattern[str] | None = None
    """Devices that it creates and removes again while it starts."""
    peers: re.Pattern[str] | None = None
    """Devices that it creates for each other node, or for one pod, and removes with it."""
    prefixes: tuple[str, ...] = ()
    """Prefixes of the names of its programs."""
    programs: tuple[str, ...] = ()
    """Full names of its programs; the kernel keeps 15 characters of each."""
    partial: bool = False
    """Only some pods have its programs, such as those with a policy: coverage is not judged."""
    attaches_nics: bool = False
    """It attaches network devices to the node while there are many pods, and detaches them."""
    sets_macs: bool = False
    """Pods have the MAC of the host-side end as a static neighbour, so it must not change."""
    reverse_path_off: tuple[str, ...] = ()
    """Devices (fnmatch patterns) whose rp_filter must be 0: it routes pods asymmetrically."""
    sees_bridged: bool = False
    """Its pods are on a bridge, and its rules must see packets that cross it (br_netfilter)."""
    host_objects: tuple[str, ...] = ()
    """Its compiled programs on the host (glob patterns)."""
    agent_objects: tuple[str, ...] = ()
    """Its compiled programs below /proc/PID/root of its first agent."""

    @property
    def agents(self) -> tuple[str, ...]:
        """The names of its agents."""
        return tuple(dict.fromkeys(agent for _, agent in self.containers))

    @property
    def objects(self) -> tuple[str, ...]:
        """All patterns of its compiled programs."""
        return (*self.host_objects, *self.agent_objects)


def _pod_link_pattern(pattern: str, name: str) -> PodLinkPattern:
    return PodLinkPattern(pattern=re.compile(pattern), name=name)


_VETH: Final = _pod_link_pattern(r"veth[0-9a-f]{8}", "veth*")

PROFILES: Final = (
    CniProfile(
        # cilium/cilium: pkg/datapath/loader/{loader,host,tc,tcx,netkit,xdp,paths}.go, pkg/socketlb
        name="cilium",
        plugins=("cilium-cni",),
        containers=(("cilium-agent", "cilium-agent"),),
        pods=(
            _pod_link_pattern(r"lxc[0-9a-f]+", "lxc*"),
            _pod_link_pattern(r"gke[0-9a-f]{11}", "gke*"),
            _pod_link_pattern(r"azv[0-9a-f]+", "azv*"),
        ),
        node_devices=("lxc_health",),
        prefixes=("cil_",),
        programs=(
            "cil_from_container", "cil_to_container", "cil_from_netdev", "cil_to_netdev",
            "cil_from_host", "cil_to_host", "cil_from_overlay", "cil_to_overlay",
            "cil_from_network", "cil_from_wireguard", "cil_to_wireguard", "cil_xdp_entry",
            "cil_lxc_policy", "cil_lxc_policy_egress", "cil_host_policy",
            "cil_sock4_connect", "cil_sock6_connect", "cil_sock4_sendmsg", "cil_sock6_sendmsg",
            "cil_sock4_recvmsg", "cil_sock6_recvmsg", "cil_sock4_getpeername",
            "cil_sock6_getpeername", "cil_sock4_post_bind", "cil_sock6_post_bind",
            "cil_sock4_pre_bind", "cil_sock6_pre_bind", "cil_sock_release",
        ),
        sets_macs=True,
        reverse_path_off=("lxc*", "cilium_*"),
        host_objects=("/var/run/cilium/state/*.o", "/var/run/cilium/state/templates/*/*.o"),
    ),
    CniProfile(
        # projectcalico/calico: felix/bpf/{tc,xdp,nat,bpfdefs}, felix/config/config_params.go
        name="calico",
        plugins=("calico",),
        containers=(("calico-node", "calico-node"),),
        pods=(_pod_link_pattern(r"cali[0-9a-z]+", "cali*"),),
        temporary=re.compile(r"testTcxb?|cali_nk_probe"),
        prefixes=("cali_", "calico_"),
        programs=(
            "cali_tc_preamble", "cali_xdp_preamble", "calico_connect_v4", "calico_connect_v46",
            "calico_connect_v6", "calico_sendmsg_v4", "calico_sendmsg_v46", "calico_sendmsg_v6",
            "calico_recvmsg_v4", "calico_recvmsg_v46", "calico_recvmsg_v6",
        ),
        agent_objects=("/usr/lib/calico/bpf/*.o",),
    ),
    CniProfile(
        # flannel-io/flannel: pkg/backend/vxlan; k3s and k0s run it inside their own process
        name="flannel",
        plugins=("flannel",),
        containers=(("kube-flannel", "flanneld"),),
        pods=(_VETH,),
        sees_bridged=True,
    ),
    CniProfile(
        # aws/amazon-vpc-cni-k8s, aws/aws-ebpf-sdk-go: pkg/tc/tc.go
        name="aws",
        plugins=("aws-cni",),
        containers=(("aws-node", "aws-k8s-agent"),),
        pods=(
            _pod_link_pattern(r"eni[0-9a-f]{11}", "eni*"),
            _pod_link_pattern(r"vlan[0-9a-f]{11}", "vlan*"),  # with a security group of its own
        ),
        prefixes=("handle_ingress", "handle_egress"),
        programs=("handle_ingress", "handle_egress"),
        partial=True,
        peers=re.compile(r"vlan\.eth\.\d+"),  # of a pod with a security group of its own
        attaches_nics=True,
        sets_macs=True,
    ),
    CniProfile(
        # containernetworking/plugins: plugins/main/bridge. Podman, Multus and clusters built by
        # hand use it too, so it does not imply what routes between the nodes.
        name="bridge",
        plugins=("bridge",),
        pods=(_VETH,),
        sees_bridged=True,
    ),
    CniProfile(
        # cloudnativelabs/kube-router: pkg/controllers/routing; its plugin is `bridge`
        name="kube-router",
        containers=(("kube-router", "kube-router"),),
        pods=(_VETH,),
        peers=re.compile(r"tun-[0-9a-z]{1,11}"),
        sees_bridged=True,
    ),
    CniProfile(
        # ovn-org/ovn-kubernetes: go-controller/pkg/cni; the host's end is named by the sandbox
        name="ovn-kubernetes",
        plugins=("ovn-k8s-cni-overlay",),
        containers=(
            ("ovnkube-controller", "ovnkube"), ("ovnkube-node", "ovnkube"),
            ("ovn-controller", "ovn-controller"), ("ovs-daemons", "ovs-vswitchd"),
        ),
        pods=(_pod_link_pattern(r"[0-9a-f]{15}", "sandbox*"),),
    ),
)  # fmt: skip

SERVICE_PROXIES: Final = ("kube-proxy",)
"""Agents that belong to no profile. With most CNIs they make Services reachable."""
_BANDWIDTH_DEVICE: Final = re.compile(r"bw(?:p|cali)[0-9a-z]+")
"""Devices that limit one pod's bandwidth: containernetworking/plugins meta/bandwidth, Calico."""
_TO_OTHER_NODES: Final = re.compile(r"wireguard\.cali|wg-v6\.cali|antrea-wg0")
"""Devices over which a CNI routes each other node's pods without a gateway.

projectcalico/calico felix/wireguard; antrea-io/antrea pkg/agent/wireguard
"""
HOLDERS: Final = ("kubelite", "k3s-server", "k3s-agent")
"""Processes that run a CNI's agent inside them."""
KUBELETS: Final = ("kubelet", "kubelite", "k3s-server", "k3s-agent")
"""Pods need a kubelet. Those of k3s and microk8s run flannel and kube-proxy too."""
HOLDS_FELIX: Final = "calico-node"
"""The agent whose container goes on while its main process, felix, exits and is restarted."""
RKE2_UNITS: Final = ("rke2-server", "rke2-agent")
"""Services that restart their kubelet themselves."""
KUBELET_UNITS: Final = {
    "kubelet": ("kubelet", *RKE2_UNITS, "k0sworker", "k0scontroller"),
    "kubelite": ("snap.microk8s.daemon-kubelite",),
    "k3s-server": ("k3s",),
    "k3s-agent": ("k3s-agent", "k3s-node", "k3s"),
}
"""The services that may run each of them."""

NODE_DEVICES: Final = frozenset(name for p in PROFILES for name in p.node_devices)
PROGRAMS: Final = tuple(name for p in PROFILES for name in p.programs)
AGENTS: Final = tuple(
    dict.fromkeys((*(a for p in PROFILES for a in p.agents), *SERVICE_PROXIES, *KUBELETS))
)
"""Process names of all agents (comm)."""
AGENT_OF: Final = dict(
    (c for p in PROFILES for c in p.containers), **{p: p for p in SERVICE_PROXIES}
)
"""The agent that runs in a container of this name."""

NAMESPACES: Final = re.compile(
    r"kube-[-a-z0-9]+|(?:cilium|calico|tigera|openshift|ovn|flannel)(?:-[-a-z0-9]+)?"
)
"""Namespaces that an agent's pod may be in.

A tenant can give its containers and processes any name; their crash loops must not count.
"""

_TOOLS: Final = ("tg_", "falco", "pwru", "hubble")
"""Prefixes of programs of tools that watch a node and carry none of its traffic."""

_PASSING: Final = r"load program: (?:cannot allocate memory|resource temporarily|interrupted)"
"""Errors that a retry can cure."""
_OF_PROGRAMS: Final = (
    rf"BPF program is too large|BPF program load failed|Verifier error(?!.{{0,100}}{_PASSING})"
    rf"|program \S+: (?!{_PASSING})load program:|(?:R\d+ )?is not a scalar"
)
_OF_RULES: Final = (
    r'unknown option \\*"--set-mark\\*"|Extension \w+ revision \d+ not supported'
    r"|Couldn't load match `\w+'|Could not process rule: Operation not supported"
    r"|Kernel and userspace incompatible|set type not supported"
)
"""Messages of iptables, nft and ipset, which agents pass on."""
PROGRAM_REFUSED: Final = re.compile(_OF_PROGRAMS)
"""The decisive refusals that are about an eBPF program."""
DECISIVE: Final = re.compile(f"{_OF_PROGRAMS}|{_OF_RULES}")
"""Refusals that are fatal: no agent logs these for an optional feature and then continues."""
REFUSAL: Final = re.compile(
    f"{_OF_PROGRAMS}|{_OF_RULES}|Verifier error|load program:|failed to probe"
    "|Argument list too long|missing kernel module|bpf_set_retval(?:#| is not)"
)
"""What CNIs and their agents log when the kernel refused something."""
SPLAT: Final = re.compile(
    r"verifier bug|REG INVARIANTS VIOLATION|BPF program is too large|BUG: .*bpf|WARNING: .*bpf"
)
"""What a kernel logs when its eBPF verifier or runtime is broken."""


def classify_pod_link(link: str) -> str | None:
    """Return the class of pod interface that a link's name belongs to; None for a node's own link.

    `lxc_health` is Cilium's own endpoint and a node device.
    """
    if link in NODE_DEVICES or is_temporary_link(link):
        return None
    classes = (pods for profile in PROFILES for pods in profile.pods)
    return next((pods.name for pods in classes if pods.pattern.fullmatch(link)), None)


def is_temporary_link(link: str) -> bool:
    """Return whether a device is short-lived: a starting CNI's probe, or one pod's device."""
    if _BANDWIDTH_DEVICE.fullmatch(link):
        return True
    return any(p.temporary and p.temporary.fullmatch(link) for p in PROFILES)


def is_per_peer_link(link: str) -> bool:
    """Return whether a device exists only for one other node, or for one pod."""
    return any(p.peers and p.peers.fullmatch(link) for p in PROFILES)


def is_inter_node_link(link: str) -> bool:
    """Return whether each route over a device leads to another node, gateway or not."""
    return bool(_TO_OTHER_NODES.fullmatch(link))


def is_same_image(one: str, other: str) -> bool:
    """Compare two images by digest or, unless both have one, by their last name and their tag.

    Runtimes spell the registry differently, and a mirror has another one.
    """
    (name, _, digest), (other_name, _, other_digest) = one.partition("@"), other.partition("@")
    if digest and other_digest:
        return digest == other_digest
    return name.rpartition("/")[2] == other_name.rpartition("/")[2]


def detect_cni_profiles(
    plugins: tuple[str, ...], agents: tuple[str, ...] = ()
) -> tuple[CniProfile, ...]:
    """Return the profiles of a CNI configuration's plugins: several where CNIs are chained.

    If none of them is known, as with Multus, the running agents identify the CNI.
    """
    chained = tuple(p for p in PROFILES if set(p.plugins) & set(plugins))
    return chained or tuple(p for p in PROFILES if set(p.agents[:1]) & set(agents))


# --- programs -----------------------------------------------------------------------------------

KERNEL_KEEPS: Final = 15
"""The characters of a program's name that the kernel keeps (BPF_OBJ_NAME_LEN less the NUL)."""
_SECTION: Final = re.compile(r"\[(from|to)-(\w+)\]")
"""Cilium before 1.13 calls a filter `bpf_lxc.o:[from-container]`."""
_OLD_PREFIX: Final = "cil_"
"""Cilium before 1.12 had no prefix: `sock4_connect`."""


def bpf_program_owner(program: str) -> str:
    """Return the owner of a program: a profile's name, `systemd`, `tools` or `other`."""
    if program.startswith("sd_"):
        return "systemd"
    if program.startswith(_TOOLS):
        return "tools"
    for profile in PROFILES:
        if program.startswith(profile.prefixes):
            return profile.name
    return "other"


@lru_cache(maxsize=1024)
def canonical_program_name(program: str) -> str:
    """Return a program's stable name from the name that the kernel or the filter shows.

    Ambiguous ones stay as they are: `calico_connect_` is v4, v46 or v6; the hook shows which.
    """
    section = _SECTION.search(program)
    if section:
        return f"cil_{section[1]}_{section[2]}"
    for name in (program, f"{_OLD_PREFIX}{program}"):
        known = _match_known_program(name)
        if known:
            return known
    return program


def _match_known_program(name: str) -> str | None:
    whole = [known for known in PROGRAMS if name == known or name.startswith(f"{known}-")]
    if whole:
        return max(whole, key=len)
    if len(name) < KERNEL_KEEPS:
        return None
    cut = {known for known in PROGRAMS if known[:KERNEL_KEEPS] == name[:KERNEL_KEEPS]}
    return cut.pop() if len(cut) == 1 else None


def owners_of_pod_network_programs(
    programs: Iterable[str], cnis: Iterable[str] = ()
) -> frozenset[str]:
    """Return the owners of the programs that make the pod network.

    `programs` were attached while the network was healthy. If a CNI is known, from the node's
    configuration (`cnis`, names of profiles) or from its own programs, other owners do not count,
    because observability agents come and go. Otherwise all owners count except systemd and tools.
    """
    owners = {bpf_program_owner(program) for program in programs} - {"systemd", "tools"}
    known = frozenset(owners - {"other"}) | set(cnis)
    return known or frozenset(owners)
