"""Learns the host's services, and decides which of them can fail a boot or a package run.

Daemons can, and so can the firewalls, which load their rules and exit. Other services that do one
job and exit are only named: they often fail because something is late, as `*-wait-online` does.
So is the kubelet, whose own check knows whether it only waits for its API server.
"""

import re
from collections.abc import Iterable
from typing import Final

from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.sample.cni_profiles import KUBELET_UNITS
from trialboot.core.sample.network_facts import SystemdServices
from trialboot.core.verdict import SERVICE

_PASSING: Final = (
    *("trialboot", "run-", "user@", "user-runtime-dir@", "sshd@", "ssh@"),
    *("systemd-timedated.", "systemd-hostnamed.", "systemd-localed.", "packagekit."),
)
"""The prefixes of our own units, and of those that come and go with commands and logins."""
_KUBELETS: Final = frozenset(f"{x}.service" for units in KUBELET_UNITS.values() for x in units)
_VITAL: Final = re.compile(
    r"(sshd?|dropbear"
    r"|ufw|firewalld|nftables|netfilter-persistent|ip6?tables|ferm|shorewall6?|pve-firewall"
    r"|iscsid|multipathd|rpcbind|nfs-server|glusterd|ceph-(osd|mon|mds|mgr)@.+)\.service"
)
"""Not open-iscsi.service: it logs in to remembered targets, which come and go with volumes."""


def is_vital_service(name: str) -> bool:
    """Return whether a service is an SSH server, a firewall or a storage daemon."""
    return bool(_VITAL.fullmatch(name))


def select_services(names: Iterable[str], patterns: tuple[str, ...]) -> set[str]:
    """Return the services whose line one of the operator's patterns matches."""
    return {name for name in names if line_matches_any_pattern(f"{SERVICE}{name}", patterns)}


def learn_services(
    now: SystemdServices | Unknown, before: Iterable[str]
) -> dict[str, tuple[str, ...] | Unknown]:
    """Return the services that count and those that are only named, by their baseline's field.

    The verdict was sound, so one of `before` that is down went down at rest, or was accepted. It
    is named until it runs again.
    """
    if isinstance(now, Unknown):
        return {"services": now, "named_services": now}
    running = {name for name in now.active if not name.startswith(_PASSING)}
    counting = {x for x in running - _KUBELETS if x not in now.exited or is_vital_service(x)}
    down = {*now.failed, *now.starting, *empty_if_unknown(now.stopped)}.intersection(before)
    return {
        "services": tuple(sorted(counting)),
        "named_services": tuple(sorted(down | (running - counting))),
    }
