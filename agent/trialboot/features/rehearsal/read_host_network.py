"""Reads this host's network state as its tools save it: links, policy rules and rule sets.

A tool is run only if its kernel module is already present, because running it would load it.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.features.rehearsal.rules.network_needs import (
    IPSET,
    IPVS,
    LINKS,
    NFT,
    Saved,
    find_nft_tables_not_from_iptables,
)
from trialboot.host.host import Host, find_executable

_SECONDS: Final = 600.0
"""nft takes 17 s of CPU time for 10,000 Services, and a rehearsal gets only spare CPU time."""
_MODULES: Final = "/proc/modules"
_RELEASE: Final = "/proc/sys/kernel/osrelease"


def dump_network_state(host: Host) -> Saved:
    """Return the output of each tool that is installed and whose kernel support is present."""
    found = {
        subject: _read_command_output(host, command)
        for subject, (command, is_there) in _TOOLS.items()
        if find_executable(host, command[0]) and is_there(host)
    }
    if find_executable(host, "nft") and _is_module_loaded_or_built_in("nf_tables", host):
        found[NFT] = _dump_native_nft_tables(host, found)
    return found


def _read_command_output(host: Host, command: tuple[str, ...]) -> str | Unknown:
    try:
        return host.run(command, timeout=_SECONDS)
    except HostError as error:
        return Unknown(str(error))


def _dump_native_nft_tables(host: Host, saved: Saved) -> str | Unknown:
    """Return the tables that iptables did not save; the saved ones have most of the rules."""
    listed = _read_command_output(host, ("nft", "list", "tables"))
    if isinstance(listed, Unknown):
        return listed
    texts = []
    for table in find_nft_tables_not_from_iptables(listed, saved):
        text = _read_command_output(host, (*_NFT_TABLE, *table))
        if isinstance(text, Unknown):
            return text
        texts.append(text)
    return "".join(texts)


def _is_module_loaded_or_built_in(name: str, host: Host) -> bool:
    """Return whether the kernel has a module, loaded or built in."""
    if not host.exists(_MODULES):  # a kernel without modules: nothing can be loaded
        return True
    if host.exists(f"/sys/module/{name}"):
        return True
    try:
        built_in = f"/lib/modules/{host.read_text(_RELEASE).strip()}/modules.builtin"
        return f"/{name}.ko\n" in host.read_text(built_in)
    except HostError:
        return False


def _has_legacy_iptables(path: str, host: Host) -> bool:
    """Return whether the kernel has a table of the legacy iptables."""
    try:
        return bool(host.read_text(path).strip())
    except HostError:
        return False


_NFT_TABLE: Final = ("nft", "--stateless", "--terse", "list", "table")
"""Without counters, and without the contents of sets."""
_nf_tables = partial(_is_module_loaded_or_built_in, "nf_tables")
_TOOLS: Final[Mapping[str, tuple[tuple[str, ...], Callable[[Host], bool]]]] = {
    LINKS: (("ip", "-json", "-details", "link"), lambda _: True),
    "rules": (("ip", "-json", "-4", "rule"), lambda _: True),
    "rules of IPv6": (("ip", "-json", "-6", "rule"), lambda _: True),
    "iptables-nft": (("iptables-nft-save",), _nf_tables),
    "ip6tables-nft": (("ip6tables-nft-save",), _nf_tables),
    "iptables-legacy": (
        ("iptables-legacy-save",), partial(_has_legacy_iptables, "/proc/net/ip_tables_names")
    ),
    "ip6tables-legacy": (
        ("ip6tables-legacy-save",), partial(_has_legacy_iptables, "/proc/net/ip6_tables_names")
    ),
    IPSET: (("ipset", "save"), partial(_is_module_loaded_or_built_in, "ip_set")),
    IPVS: (("ipvsadm", "--save", "--numeric"), lambda host: host.exists("/proc/net/ip_vs")),
}  # fmt: skip
