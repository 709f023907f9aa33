"""Explains the pings that answered before and cannot be sent now, and which are awaited."""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from typing import Final

from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.pings import (
    FAMILIES,
    KNOCKED,
    Ping,
    PingGroup,
    baseline_name_of_ping_group,
    index_pings_by_group_and_family,
    targets_in_ping_baseline,
)
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.verdict import NOT_TRIED, Check

_NOT_TRIED_WITHOUT: Final = {
    PingGroup.NODES: "no address in another node's pod network is known",
    PingGroup.FULL_SIZE: "no other node answers a small ping",
    PingGroup.EGRESS: "this node has no address in the pod network, or nothing outside answers it",
}
"""Why a group has no result. The check `pods` reports a node without pods."""


def describe_untried_ping_groups(
    pings: Iterable[Ping],
    cluster: ClusterView | Unknown | None,
    before: tuple[str, ...],
    ignore: tuple[str, ...],
) -> Iterator[str]:
    """Yield a sentence for each group that answered before, and has no result now."""
    tried = index_pings_by_group_and_family(pings)
    for group, why in {**_NOT_TRIED_WITHOUT, **_explain_unavailable_services(cluster)}.items():
        for family in FAMILIES:
            if (
                _is_group_expected_to_answer(group, family, before, ignore)
                and (group, family) not in tried
            ):
                yield f"{NOT_TRIED}{baseline_name_of_ping_group(group, family)}, because {why}"


def with_reason_for_no_knocks(
    check: Check, why: str, cluster: ClusterView | Unknown | None, before: tuple[str, ...]
) -> Check:
    """Return the check with why the node cannot knock. That is only a note if it never could."""
    if isinstance(cluster, ClusterView) and isinstance(cluster.exposed, Unknown):
        why = why or f"the Services cannot be read: {cluster.exposed.why}"
    if not why:
        return check
    words = f"traffic into this node, because {why}"
    if any(targets_in_ping_baseline(before, group, "IPv4") for group in KNOCKED):
        return replace(check, untried=(*check.untried, f"{NOT_TRIED}{words}"))
    return replace(check, notes=(*check.notes, f"not checked: {words}"))


def is_waiting_for_dns_pods(
    cluster: ClusterView | Unknown | None, before: tuple[str, ...], ignore: tuple[str, ...]
) -> bool:
    """Return whether the DNS is owed and has no ready pod, while one may start on this node."""
    if not isinstance(cluster, ClusterView) or PingGroup.DNS not in _explain_unavailable_services(
        cluster
    ):
        return False
    # Other pods may wait for the DNS or, like kured's, for this verdict.
    is_starting = any(pod.is_dns and not pod.is_ready for pod in cluster.pods)
    return is_starting and any(
        _is_group_expected_to_answer(PingGroup.DNS, one, before, ignore) for one in FAMILIES
    )


def _is_group_expected_to_answer(
    group: PingGroup, family: str, before: tuple[str, ...], ignore: tuple[str, ...]
) -> bool:
    is_ignored = line_matches_any_pattern(baseline_name_of_ping_group(group, family), ignore)
    return bool(targets_in_ping_baseline(before, group, family)) and not is_ignored


def _explain_unavailable_services(cluster: ClusterView | Unknown | None) -> dict[PingGroup, str]:
    """Return why a Service cannot be tried. One that was deleted is not owed any more."""
    if cluster is None:
        return {}
    if isinstance(cluster, Unknown):
        return dict.fromkeys((PingGroup.API, PingGroup.DNS), "the API server does not answer")
    services = {PingGroup.API: cluster.api_service, PingGroup.DNS: cluster.dns_service}
    return {
        group: "it has no ready backend"
        for group, service in services.items()
        if service and not service.backends
    }
