"""Finds the loaded modules that this node's network needs, and why.

The names are those that CNIs, kube-proxy and their tools use: Cilium's system requirements, the
Kubernetes documents on the modes of kube-proxy, the `modprobe` calls of k3s and Calico.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from trialboot.core.update.modules_and_devices import Interface, Module

_NETWORK: Final = frozenset(
    (
        *("bridge", "br_netfilter", "overlay", "vxlan", "geneve", "ipip", "sit", "ip6_tunnel"),
        *("tunnel4", "ip_gre", "gre", "wireguard", "veth", "dummy", "macvlan", "macvtap"),
        *("ipvlan", "ipvtap", "vrf", "tun", "tap", "bonding", "team", "8021q", "netkit"),
        *("ip_tables", "ip6_tables", "arptables", "arp_tables", "x_tables", "openvswitch"),
        *("udp_tunnel", "ip6_udp_tunnel", "sctp"),
    )
)
_FAMILIES: Final = (
    *("ip_vs", "ip_set", "nf_", "nft_", "nfnetlink", "iptable_", "ip6table_", "ipt_", "ip6t_"),
    *("xt_", "ebtable", "ebt_", "cls_", "act_", "sch_", "esp4", "esp6", "xfrm_", "af_packet"),
    "vport_",
)
"""Prefixes of module names."""
# Modules that are part of another one in newer kernels. No file, alias or modules.builtin shows
# it. Linux commits 023223dfbfb3 (nft_counter), d037abc2414b (nft_objref), c42ba4290b21 (flow
# tables); Linux 4.19 (connection tracking) and 5.1 (NAT).
MERGED: Final[Mapping[str, str]] = {
    "nft_counter": "nf_tables",
    "nft_objref": "nf_tables",
    "nf_tables_set": "nf_tables",
    "nf_log_common": "nf_log_syslog",
    "nf_log_ipv4": "nf_log_syslog",
    "nf_log_ipv6": "nf_log_syslog",
    "nf_log_netdev": "nf_log_syslog",
    "nf_log_bridge": "nf_log_syslog",
    "nf_flow_table_ipv4": "nf_flow_table_inet",
    "nf_flow_table_ipv6": "nf_flow_table_inet",
    "nf_conntrack_ipv4": "nf_conntrack",
    "nf_conntrack_ipv6": "nf_conntrack",
    "nf_nat_ipv4": "nf_nat",
    "nf_nat_ipv6": "nf_nat",
    "nf_nat_masquerade_ipv4": "nf_nat",
    "nf_nat_masquerade_ipv6": "nf_nat",
    # Gone between Linux 6.12 and 7.3: the library itself uses what the CPU offers.
    "crc32_generic": "crc32",
    "crc32_pclmul": "crc32",
    "crc32c_generic": "crc32",
    "crc32c_intel": "crc32",
    "crct10dif_ce": "crc_t10dif",
    "crct10dif_pclmul": "crc_t10dif",
    "chacha_neon": "libchacha",
    "chacha_x86_64": "libchacha",
    "curve25519_x86_64": "libcurve25519",
    "ghash_clmulni_intel": "libgf128hash",
    "poly1305_neon": "libpoly1305",
    "poly1305_x86_64": "libpoly1305",
    "polyval_ce": "libgf128hash",
    "polyval_generic": "libgf128hash",
    "sha1_ce": "libsha1",
    "sha1_ssse3": "libsha1",
    "sha256_arm64": "libsha256",
    "sha256_ssse3": "libsha256",
    "sha2_ce": "libsha256",
    "sha3_ce": "libsha3",
    "sha512_arm64": "libsha512",
    "sha512_ce": "libsha512",
    "sha512_ssse3": "libsha512",
    "xor_neon": "xor",
}
# Interface kinds (ETHTOOL_GDRVINFO) whose module has a different name.
_KINDS: Final[Mapping[str, str]] = {
    "802.1Q VLAN Support": "8021q",
    "gre": "ip_gre",
    "gretap": "ip_gre",
    "erspan": "ip_gre",
    "ip6gre": "ip6_gre",
    "ip6tnl": "ip6_tunnel",
    "vti": "ip_vti",
    "vti6": "ip6_vti",
    "xfrm": "xfrm_interface",
}
# It is loaded on purpose, and no reference count shows that it is in use.
_ALWAYS: Final = frozenset({"br_netfilter"})


def find_network_modules(
    loaded: Iterable[Module], interfaces: Iterable[Interface]
) -> Mapping[str, tuple[str, bool]]:
    """Return the loaded modules that belong to the network: name -> (why, is it needed).

    The modules of the CNI and of the default route are needed. The driver of any other device is
    listed as not needed.
    """
    carrying: dict[str, tuple[str, bool]] = {}
    names = {module.name for module in loaded}
    for interface in sorted(interfaces, key=lambda i: (not i.default_route, i.name)):
        driver = _KINDS.get(interface.driver, interface.driver)
        if driver in names and driver not in carrying:
            why = f"drives {interface.name}"
            if interface.default_route:
                carrying[driver] = (f"{why}, which the default route needs", True)
            else:
                carrying[driver] = (why, not interface.bus)
    idle = _find_idle_modules([each for each in loaded if each.name not in {*carrying, *_ALWAYS}])
    for module in loaded:
        if (
            module.name not in idle
            and module.name not in carrying
            and is_network_module(module.name)
        ):
            carrying[module.name] = ("in use by the network", True)
    return carrying


def _find_idle_modules(loaded: list[Module]) -> set[str]:
    """Return the modules that nothing holds, or only idle modules."""
    left = [module for module in loaded if module.references <= len(module.users)]
    idle: set[str] = set()
    while found := {each.name for each in left if idle.issuperset(each.users)} - idle:
        idle |= found
    return idle


def is_network_module(module: str) -> bool:
    """Return whether CNIs, kube-proxy or their tools use a module for networking."""
    return module in _NETWORK or module.startswith(_FAMILIES)
