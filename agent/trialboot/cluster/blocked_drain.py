"""Finds the pods that block a drain of this node, by reading them and their disruption budgets."""

from functools import cache, partial

from trialboot.cluster.api import ApiClient, Body
from trialboot.cluster.cordon import is_cordoned
from trialboot.cluster.kured_cordon import find_start_of_cordon, find_start_of_kured_cordon
from trialboot.cluster.pod_list import read_pod_pages
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import RefusedError
from trialboot.core.kubernetes.disruption_budgets import DisruptionBudget, parse_budgets
from trialboot.core.kubernetes.drain_blockers import (
    DRAIN_PATIENCE,
    Drain,
    DrainBlocker,
    must_pause_after_blocked_drain,
)
from trialboot.core.kubernetes.pods_in_drain import (
    LastingCordon,
    find_blockers,
    parse_pods_in_drain,
)
from trialboot.core.timestamp import seconds_between
from trialboot.host.host import Host


def find_drain_and_its_blockers(
    host: Host,
    api: ApiClient,
    node: Body,
    before: Drain | None,
    *,
    wants_rollback: bool,
    has_update: bool,
) -> Drain | None:
    """Return what is known of this node's drain; None if there is none. Raises `ClusterError`.

    A drain is looked for if kured has cordoned the node in this boot, or if anybody has while the
    node waits for a rollback. When the drain is given up, its blockers stay known for as long as
    they would block the next.
    """
    before, server_now = before or Drain(), api.server_time()
    since = find_start_of_cordon(node)
    age = seconds_between(since, server_now)
    is_kureds = bool(find_start_of_kured_cordon(node)) and age < host.uptime()
    kured_at = host.timestamp() if is_kureds else before.kured_at
    is_expected = is_kureds or wants_rollback
    is_lasting = is_expected and is_cordoned(node) and age >= DRAIN_PATIENCE
    is_still_of_use = before.blockers and (
        is_expected or has_update or must_pause_after_blocked_drain(kured_at, host.timestamp())
    )
    blockers: tuple[DrainBlocker, ...] = ()
    if is_lasting or is_still_of_use:
        pages = read_pod_pages(api, f"spec.nodeName={node['metadata']['name']}")
        blockers = find_blockers(
            [pod for page in pages for pod in parse_pods_in_drain(page)],
            cache(partial(_read_budgets, api)),
            server_now,
            cordon=LastingCordon(since, is_kureds) if is_lasting else None,
            known=before.blockers,
        )
    return Drain(blockers=blockers, kured_at=kured_at) if blockers or is_expected else None


def _read_budgets(api: ApiClient, namespace: str) -> tuple[DisruptionBudget, ...] | Unknown:
    """Return a namespace's disruption budgets. Raises `ClusterError` if the server is away."""
    path = f"/apis/policy/v1/namespaces/{namespace}/poddisruptionbudgets?resourceVersion=0"
    try:
        return parse_budgets(api.get(path))
    except RefusedError:
        return Unknown("its node may not read disruption budgets, and so cannot say why")
