"""What administrators change in a healthy cluster. No change keeps a node from working."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any, Final, TypeAlias

from tests.fleet.true_node import Setup

_Change: TypeAlias = Callable[[Setup], Setup]


def _set(**values: Any) -> _Change:
    return lambda setup: replace(setup, **values)


def _remove(part: str, name: str) -> _Change:
    return lambda setup: replace(setup, **{part: getattr(setup, part) - {name}})


def _switch_mode(setup: Setup) -> Setup:
    return replace(setup, is_tunnelled=not setup.is_tunnelled)


def _switch_mode_at_rest(setup: Setup) -> Setup:
    return replace(_switch_mode(setup), has_unused_tunnel=setup.is_tunnelled)


_PARTS: Final = {
    "links": ("tunnel", "bridge", "macvlan", "storage"),
    "mounts": ("/data", "/shared"),
    "daemonsets": ("agent", "exporter", "kube-router", "device-plugin"),
}
OF_EACH_HOST: Final[Mapping[str, _Change]] = {
    "a new address": lambda setup: replace(setup, address=setup.address + 10),
    "a new gateway": lambda setup: replace(setup, gateway=255 - setup.gateway),
    "a routing rule is removed": _set(has_routing_rule=False),
    "another rp_filter": _set(rp_filter="0"),
    **{f"link {name} is removed": _remove("links", name) for name in _PARTS["links"]},
    **{f"{name} is removed from fstab": _remove("mounts", name) for name in _PARTS["mounts"]},
}
"""Changes of the hosts' files, which act at the next boot."""
OF_ALL_HOSTS: Final[Mapping[str, _Change]] = {
    "a new subnet": lambda setup: replace(setup, subnet=setup.subnet + 1),
    "another CNI mode": _switch_mode,
    "another CNI": lambda x: replace(x, cni="cilium" if x.cni == "flannel" else "flannel"),
}
"""Likewise, but changed and unchanged nodes cannot reach each other, so all reboot at once."""
OF_THE_CLUSTER: Final[Mapping[str, _Change]] = {
    "the CNI is restarted in another mode": _switch_mode_at_rest,
    **{f"DaemonSet {x} is deleted": _remove("daemonsets", x) for x in _PARTS["daemonsets"]},
}
"""Changes that act at once."""
CARD_LEAVES: Final = "link storage is removed"
"""The one change of hardware: that link is a physical card."""
CHANGES: Final = {**OF_EACH_HOST, **OF_ALL_HOSTS, **OF_THE_CLUSTER}
