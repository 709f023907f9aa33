"""Polls the API server for a verification, through a service that may use the network."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from math import inf
from typing import Any, Final

from trialboot.config import read_config_ignoring_errors
from trialboot.core.errors import ClusterAwayError, ClusterError, StoreError, TrialbootError
from trialboot.core.facts import Unknown
from trialboot.core.verify.cluster_checks import is_cluster_view_refresh_due
from trialboot.core.verify.cluster_view import ClusterView
from trialboot.core.verify.verdict import Check
from trialboot.host.door import Host
from trialboot.host.records import Record
from trialboot.readers.cni.runs import with_container_age_and_restarts
from trialboot.verify.sub_workers import run_sub_worker
from trialboot.verify.work_store import load_known_work
from trialboot.writers import store
from trialboot.writers.store import CLUSTER_REFUSAL

WORKER: Final = "view-cluster"
_VIEW_OR_WHY_NOT: Final[Any] = ClusterView | Unknown
_RECORD: Final[Record[ClusterView | Unknown]] = Record(
    f"{store.RUN}/cluster.json", _VIEW_OR_WHY_NOT
)
_SERVICES: Final = Record(f"{store.RUN}/cluster-services.json", ClusterView)
"""The Services as this boot has last seen them; it saves requests."""
_SOCKET_SECONDS: Final = 4.0
_LIMIT: Final = 65.0
"""Seconds to wait for the service: a little more than its own limit."""


class ClusterPoller:
    """Keeps the API server's view for the samples of one verification, and polls only if needed.

    A trial polls with each sample. A healthy node at rest polls once.
    """

    def __init__(self, host: Host, *, is_enabled: bool, on_trial: bool) -> None:
        self._host = host
        self._is_enabled = is_enabled
        self._on_trial = on_trial
        self._view: ClusterView | Unknown | None = None
        self._polled_at = -inf

    def poll_if_due(
        self, *, is_cluster_node: bool, last: Sequence[Check]
    ) -> ClusterView | Unknown | None:
        """Return the view for a sample; `last` are the checks of the sample before."""
        if not (self._is_enabled and is_cluster_node):
            return None
        age = self._host.monotonic() - self._polled_at
        if is_cluster_view_refresh_due(self._view, last, age, on_trial=self._on_trial):
            self._view, self._polled_at = poll_cluster_view(self._host), self._host.monotonic()
            if self._on_trial and isinstance(self._view, ClusterView):
                known = load_known_work(self._host)
                self._view = replace(self._view, left_to_soak=known.left_to_soak)
        return self._view


def poll_cluster_view(host: Host) -> ClusterView | Unknown:
    """Return the API server's view of this node, with what this host shows of its containers."""
    try:
        view: ClusterView | Unknown = run_sub_worker(
            host, WORKER, poll_and_store_cluster_view, _RECORD, limit=_LIMIT
        )
    except (OSError, TrialbootError) as error:  # somebody other than root runs «trialboot verify»
        return Unknown(f"the API server cannot be asked: {error}")
    return view if isinstance(view, Unknown) else with_container_age_and_restarts(host, view)


def poll_and_store_cluster_view(host: Host) -> None:
    """Poll the API server once, and store the result. Raises `TrialbootError`.

    No answer is a result too: a failed unit would make systemd call this host degraded.
    """
    try:
        view = _fetch_cluster_view(host)
    except ClusterError as error:
        _RECORD.save(host, Unknown(str(error)))
        if not isinstance(error, ClusterAwayError):
            CLUSTER_REFUSAL.save(host, str(error))
        return
    _RECORD.save(host, view)
    with suppress(StoreError):
        if host.exists(CLUSTER_REFUSAL):
            CLUSTER_REFUSAL.remove(host)
        _SERVICES.save(host, replace(view, pods=()))


def _fetch_cluster_view(host: Host) -> ClusterView:
    # Only this service needs TLS and YAML.
    from trialboot.cluster.api import Api  # noqa: PLC0415
    from trialboot.cluster.node import resolve_node_name  # noqa: PLC0415
    from trialboot.cluster.view import read_cluster_view  # noqa: PLC0415

    config = read_config_ignoring_errors(host).node
    kept = _SERVICES.load(host)
    before = kept if isinstance(kept, ClusterView) else None
    with Api(host, config.kubeconfig or None, timeout=_SOCKET_SECONDS) as api:
        return read_cluster_view(
            api, resolve_node_name(api, config.name or None), host.boot_id(), before
        )
