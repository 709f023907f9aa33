"""Reads the options that a CNI needs from a kernel's configuration."""

from collections.abc import Mapping
from typing import Final

# Cilium's system requirements (https://docs.cilium.io, Operations, System Requirements), and what
# kube-proxy and other CNIs use: ip_set, ip_vs, xt_*, nf_tables, overlay networks and their
# encryption. The options at the end decide whether modules and programs with BTF can be loaded.
CNI_OPTIONS: Final[tuple[str, ...]] = (
    *("BPF", "BPF_SYSCALL", "BPF_JIT", "NET_CLS_BPF", "NET_CLS_ACT", "NET_SCH_INGRESS"),
    *("CGROUP_BPF", "PERF_EVENTS", "VXLAN", "GENEVE", "FIB_RULES", "NET_SCH_FQ", "NETKIT"),
    *("NETFILTER_XT_SET", "IP_SET", "IP_SET_HASH_IP", "NETFILTER_XT_MATCH_COMMENT"),
    *("NETFILTER_XT_MATCH_MARK", "NETFILTER_XT_MATCH_SOCKET", "NETFILTER_XT_TARGET_TPROXY"),
    *("NETFILTER_XT_TARGET_MARK", "NETFILTER_XT_TARGET_CT", "IP_VS", "IP_VS_RR", "NF_TABLES"),
    *("NFT_COMPAT", "BRIDGE_NETFILTER", "WIREGUARD", "NET_IPIP", "IPVLAN", "MACVLAN"),
    *("XDP_SOCKETS", "INET_ESP", "XFRM_USER", "CRYPTO_GCM", "OVERLAY_FS", "CGROUPS", "MEMCG"),
    *("UNPRIVILEGED_USERNS_CLONE", "MODULE_SIG", "MODULE_SIG_FORCE", "MODVERSIONS"),
    "DEBUG_INFO_BTF",
)
"""Names of the options, without `CONFIG_`."""
CGROUP_OPTIONS: Final[Mapping[str, str]] = {
    "cpu": "CGROUP_SCHED",
    "cpuset": "CPUSETS",
    "memory": "MEMCG",
    "pids": "CGROUP_PIDS",
}
"""The controllers that pods need, each with its option."""
CGROUP_V1_OPTIONS: Final[Mapping[str, str]] = {"cpuset": "CPUSETS_V1", "memory": "MEMCG_V1"}
"""Newer kernels need these too, for version 1 of cgroups. Older ones do not list them."""
_COMPRESSION: Final = "FW_LOADER_COMPRESS"
_FORMS: Final = ((f"{_COMPRESSION}_ZSTD", ".zst"), (f"{_COMPRESSION}_XZ", ".xz"))

_NAMES: Final = (
    *CNI_OPTIONS,
    *(name for name, _ in _FORMS),
    _COMPRESSION,
    *CGROUP_OPTIONS.values(),
    *CGROUP_V1_OPTIONS.values(),
)
_SET: Final = {f"CONFIG_{name}": name for name in _NAMES}
_OFF: Final = {f"# CONFIG_{name} is not set": name for name in _NAMES}


def parse_relevant_kernel_options(text: str) -> dict[str, str]:
    """Return the options above in a configuration with their values: `y`, `m`, `n` or another.

    The format is that of Documentation/kbuild/kconfig.rst. An option that the kernel does not
    have, or whose dependencies are off, is not in the file, and so not in the result.
    """
    options = {}
    for line in text.splitlines():
        words, equals, value = line.partition("=")
        if equals and words in _SET:
            options[_SET[words]] = value.strip()
        elif words in _OFF:
            options[_OFF[words]] = "n"
    return {name: options[name] for name in _NAMES if name in options}


def firmware_suffixes(options: Mapping[str, str]) -> tuple[str, ...]:
    """Return the firmware file suffixes that a kernel can read, in the order that it tries them.

    Linux 5.3 added .xz with one option; 5.19 added .zst, and an option for each form
    (drivers/base/firmware_loader/Kconfig). A format that the configuration does not mention counts
    as readable.
    """
    readable = options.get(_COMPRESSION, "")
    has_forms = any(name in options for name, _ in _FORMS)
    if readable == "n":
        return ("",)
    if readable == "y" and not has_forms:
        return ("", ".xz")
    return ("", *(ending for name, ending in _FORMS if options.get(name, "y") == "y"))
