"""Builds a step for each kind of link and policy rule that `ip -json` lists on a node.

Addresses, ids and names are made up, because a kernel refuses only a kind of link or an option.
"""

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from trialboot.features.rehearsal.rules.virtual_machine import NetworkTestStep

_NAME: Final = "trialboot0"
_PARENT: Final = "trialboot1"
_ENDS: Final = "local 192.0.2.1 remote 192.0.2.2"
_ENDS6: Final = "local 2001:db8::1 remote 2001:db8::2"


class _LinkRecipe(NamedTuple):
    """How `ip link add` creates a kind of link."""

    options: tuple[str, ...] = ()
    """The relevant attributes of `ip -json -details link` that have a value."""
    flags: tuple[str, ...] = ()
    """The relevant boolean attributes."""
    words: str = ""
    """Required arguments, unless the link is `external`."""
    above: bool = False
    """It needs a parent link."""


_KINDS: Final[Mapping[str, _LinkRecipe]] = {
    "bond": _LinkRecipe(options=("mode", "xmit_hash_policy")),
    "bridge": _LinkRecipe(options=("vlan_filtering", "stp_state", "vlan_protocol")),
    "dummy": _LinkRecipe(),
    "geneve": _LinkRecipe(flags=("external",), words="id 1 remote 192.0.2.2"),
    "gre": _LinkRecipe(flags=("external",), words=_ENDS),
    "gretap": _LinkRecipe(flags=("external",), words=_ENDS),
    "ifb": _LinkRecipe(),
    "ip6gre": _LinkRecipe(flags=("external",), words=_ENDS6),
    "ip6tnl": _LinkRecipe(flags=("external",), words=_ENDS6),
    "ipip": _LinkRecipe(flags=("external",), words=_ENDS),
    "ipvlan": _LinkRecipe(options=("mode",), above=True),
    "macvlan": _LinkRecipe(options=("mode",), above=True),
    "macvtap": _LinkRecipe(options=("mode",), above=True),
    "netkit": _LinkRecipe(),
    "sit": _LinkRecipe(flags=("external",), words=_ENDS),
    "veth": _LinkRecipe(),
    "vlan": _LinkRecipe(options=("protocol",), words="id 100", above=True),
    "vrf": _LinkRecipe(words="table 1000"),
    "vxlan": _LinkRecipe(
        flags=("external", "learning", "gbp", "gpe", "udp_zero_csum6_rx", "udp_zero_csum6_tx"),
        words="id 1",
    ),
    "wireguard": _LinkRecipe(),
    "xfrm": _LinkRecipe(words="if_id 1", above=True),
}
_OPTION_NAMES: Final = {
    "udp_zero_csum6_rx": "udp6zerocsumrx",
    "udp_zero_csum6_tx": "udp6zerocsumtx",
}
"""Options whose JSON name differs from their name on the command line."""
_NEGATED: Final = frozenset({"learning"})
"""Options that are on unless `no` precedes them."""


def parse_link_kinds(text: str) -> frozenset[str]:
    """Return the kinds of links in the output of `ip -json -details link`."""
    return frozenset(kind for kind, _ in _parse_link_kinds_and_options(text))


def build_link_test_steps(text: str) -> tuple[NetworkTestStep, ...]:
    """Return a step for each kind of link in the output of `ip -json -details link`."""
    steps = (
        _build_link_test_step(kind, _KINDS[kind], data)
        for kind, data in _parse_link_kinds_and_options(text)
        if kind in _KINDS
    )
    found = {step.name: step for step in steps}
    return tuple(found[name] for name in sorted(found))


def _parse_link_kinds_and_options(text: str) -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Yield the kind of each link that has one, and its options."""
    for link in _parse_json_objects(text):
        details = link.get("linkinfo")
        if isinstance(details, dict):
            data = details.get("info_data")
            yield str(details.get("info_kind")), data if isinstance(data, dict) else {}


def _build_link_test_step(
    name: str, kind: _LinkRecipe, data: Mapping[str, Any]
) -> NetworkTestStep:
    options = list(_link_option_arguments(kind, data))
    words = [] if "external" in options else [kind.words]
    if name == "vxlan":
        words.append("dstport 8472")  # without it, ip warns and picks its own port
    below = f"link {_PARENT} " if kind.above else ""
    made = " ".join(filter(None, [f"type {name}", *words, *options]))
    lines = [f"link add {below}name {_NAME} {made}", f"link set {_NAME} up"]
    if kind.above:
        lines = [f"link add {_PARENT} type veth", f"link set {_PARENT} up", *lines]
    shown = " ".join([name, *options])
    return _build_step_from_iproute2_commands(f"link of type {shown}", lines)


def _link_option_arguments(kind: _LinkRecipe, data: Mapping[str, Any]) -> Iterator[str]:
    for name in kind.flags:
        word = _OPTION_NAMES.get(name, name)
        if name in _NEGATED:
            if data.get(name) is False and not data.get("external"):
                yield f"no{word}"
        elif data.get(name):
            yield word
    for name in kind.options:
        value = data.get(name)
        if isinstance(value, (str, int)) and value not in _DEFAULTS.get(name, ()):
            yield f"{name} {value}"


_DEFAULTS: Final[Mapping[str, tuple[object, ...]]] = {
    "vlan_filtering": (0,), "stp_state": (0,), "vlan_protocol": ("802.1Q",),
    "protocol": ("802.1Q",), "xmit_hash_policy": ("layer2",),
}  # fmt: skip
"""Default values, which need no argument."""


def _build_step_from_iproute2_commands(
    name: str, lines: list[str], *family: str
) -> NetworkTestStep:
    """Return a step of several commands of `ip`, in a network namespace of its own.

    The namespace avoids conflicts: some modules create a link when they are loaded.
    """
    command = ("unshare", "--net", "ip", *family, "-batch", "-")
    return NetworkTestStep(name=name, command=command, text="\n".join([*lines, ""]))


# --- rules ---------------------------------------------------------------------------------------

_SELECTORS: Final[Mapping[str, str]] = {
    "fwmark": "fwmark 0x200/0xf00",
    "iif": "iif lo",
    "oif": "oif lo",
    "ipproto": "ipproto tcp",
    "sport": "sport 1000",
    "dport": "dport 1000",
    "uid_start": "uidrange 0-1",
    "suppress_prefixlen": "suppress_prefixlength 0",
}
"""Each selector of a rule, with an example. Address selectors need no kernel feature."""


def build_routing_rule_test_steps(text: str, family: int) -> tuple[NetworkTestStep, ...]:
    """Return a step for the policy rules of a family in the output of `ip -json rule`."""
    kinds = sorted({
        tuple(name for name in _SELECTORS if name in rule) for rule in _parse_json_objects(text)
    } - {()})  # fmt: skip
    if not kinds:
        return ()
    lines = ["link set lo up", "route add local default dev lo table 2004"]
    for number, kind in enumerate(kinds, 1):
        selected = " ".join(_SELECTORS[name] for name in kind)
        lines.append(f"rule add {selected} table 2004 priority {number}")
    by = ", ".join(sorted({name for kind in kinds for name in kind}))
    return (_build_step_from_iproute2_commands(f"IPv{family} rules by {by}", lines, f"-{family}"),)


def _parse_json_objects(text: str) -> Iterator[Mapping[str, Any]]:
    """Yield the objects of a JSON list; nothing if the text is not such a list."""
    try:
        found = json.loads(text or "[]")
    except (ValueError, RecursionError):
        return
    if isinstance(found, list):
        yield from (each for each in found if isinstance(each, dict))
