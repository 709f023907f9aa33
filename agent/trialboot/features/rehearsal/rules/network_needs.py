"""Decides which parts of a node's network a rehearsal recreates, from its tools' saved output."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Final, TypeAlias

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.update.network_modules import MERGED, is_network_module
from trialboot.core.update.used_modules import module_name_from_path
from trialboot.features.rehearsal.rules.firewall_rule_samples import (
    build_ipset_restore_scripts,
    build_ipvsadm_restore_scripts,
    parse_ipset_names,
    shorten_iptables_tables,
    shorten_nft_tables,
)
from trialboot.features.rehearsal.rules.network_link_tests import (
    build_link_test_steps,
    build_routing_rule_test_steps,
    parse_link_kinds,
)
from trialboot.features.rehearsal.rules.pod_to_service_test import (
    build_pod_traffic_step,
    choose_pod_traffic_path,
)
from trialboot.features.rehearsal.rules.virtual_machine import NetworkTestStep

LINKS: Final = "links"
RULES: Final[Mapping[str, int]] = {"rules": 4, "rules of IPv6": 6}
IPTABLES: Final = ("iptables-nft", "ip6tables-nft", "iptables-legacy", "ip6tables-legacy")
NFT: Final = "nft"
IPSET: Final = "ipset"
IPVS: Final = "ipvsadm"
_FAMILIES: Final[Mapping[str, str]] = {"iptables-nft": "ip", "ip6tables-nft": "ip6"}


Saved: TypeAlias = Mapping[str, str | Unknown]
"""Each tool's output for this node's network, by tool name, `LINKS` or a key of `RULES`."""


def build_network_test_steps(saved: Saved) -> tuple[NetworkTestStep, ...]:
    """Return a step for each kind of link, rule, set and service in the saved output."""
    texts = _drop_outputs_of_failed_tools(saved)
    way = choose_pod_traffic_path(parse_link_kinds(texts.get(LINKS, "")), texts)
    return (
        *build_link_test_steps(texts.get(LINKS, "")),
        *(
            step
            for name, family in RULES.items()
            for step in build_routing_rule_test_steps(texts.get(name, ""), family)
        ),
        *_build_firewall_test_steps(texts),
        *([build_pod_traffic_step(way)] if way else []),
    )


def _drop_outputs_of_failed_tools(saved: Saved) -> dict[str, str]:
    return {subject: text for subject, text in saved.items() if isinstance(text, str)}


def _build_firewall_test_steps(texts: Mapping[str, str]) -> Iterator[NetworkTestStep]:
    """Return the steps for rule sets. They share a namespace, because rules refer to sets."""
    sets = texts.get(IPSET, "")
    for kind, text in build_ipset_restore_scripts(sets).items():
        yield NetworkTestStep(
            name=f"ipset of type {kind}", command=("ipset", "restore"), text=text
        )
    for tool in IPTABLES:
        for table, text in shorten_iptables_tables(
            texts.get(tool, ""), parse_ipset_names(sets)
        ).items():
            name = f"rules of {tool}, table {table}"
            yield NetworkTestStep(name=name, command=(f"{tool}-restore",), text=text)
    for table, text in shorten_nft_tables(texts.get(NFT, "")).items():
        yield NetworkTestStep(
            name=f"nftables table {table}", command=("nft", "-f", "-"), text=text
        )
    for scheduler, text in build_ipvsadm_restore_scripts(texts.get(IPVS, "")).items():
        yield NetworkTestStep(name=f"IPVS by {scheduler}", command=_IPVS_RESTORE, text=text)


# A server's address is accepted only if a link is up.
_IPVS_RESTORE: Final = ("sh", "-c", "ip link set lo up ; exec ipvsadm --restore")


def find_nft_tables_not_from_iptables(listed: str, saved: Saved) -> tuple[tuple[str, str], ...]:
    """Return the tables of `nft list tables`, as family and name, that iptables did not save."""
    texts = _drop_outputs_of_failed_tools(saved)
    others = {
        (family, line[1:].strip())
        for tool, family in _FAMILIES.items()
        for line in texts.get(tool, "").splitlines()
        if line.startswith("*")
    }
    rows = (line.split() for line in listed.splitlines())
    tables = [(row[1], row[2]) for row in rows if row[:1] == ["table"] and len(row) > _NAME_COLUMN]
    return tuple(table for table in tables if table not in others)


def select_modules_to_load(loaded: str, own: Iterable[str] = ()) -> tuple[str, ...]:
    """Return the modules to load, of those in /proc/modules that the network uses.

    A module that another of these uses is left out, because that one loads it if it still needs
    it. `own` are modules that were built on this host.
    """
    rows = [line.split() for line in loaded.splitlines()]
    users = {row[0]: row[3].strip(",-").split(",") for row in rows if len(row) > _USERS_COLUMN}
    wanted = {name for name in users if is_network_module(name)} | (set(own) & users.keys())
    top = {name for name in wanted if not wanted.intersection(users[name])}
    return tuple(sorted({MERGED.get(name, name) for name in top}))


_NAME_COLUMN: Final = 2
"""The column of `nft list tables` with the name."""
_USERS_COLUMN: Final = 3
"""The column of /proc/modules with a module's users."""


def find_out_of_tree_modules(dependencies: str) -> dict[str, str]:
    """Return the modules of a modules.dep that did not come with the kernel: name -> path.

    DKMS and others install them outside the `kernel/` folder.
    """
    paths = (line.partition(":")[0] for line in dependencies.splitlines())
    return {module_name_from_path(path): path for path in paths if not path.startswith("kernel/")}
