"""Polls the API server for a verification, through a service that may use the network."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from math import inf
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.cluster_checks import is_cluster_view_refresh_due
from trialboot.core.checks.started_templates import with_earlier_starts
from trialboot.core.errors import StoreError, TrialbootError
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.verdict import Check
from trialboot.host.host import Host
from trialboot.readers.cni.container_restarts import with_container_age_and_restarts
from trialboot.records.cluster_view_records import MORE_POLLS, VIEW
from trialboot.records.workload_records import load_known_workloads
from trialboot.verification.api_server_request import WORKER, poll_and_store_cluster_view
from trialboot.verification.run_helper_service import run_worker_in_own_service

_LIMIT: Final = 65.0
"""Seconds to wait for one poll."""


class ClusterPoller:
    """Keeps the API server's view for the samples of one verification, and polls only if needed.

    The first verification of a boot polls with each sample. Later, a healthy node polls once.
    """

    def __init__(
        self, host: Host, *, is_enabled: bool, on_trial: bool, is_urgent: bool = True
    ) -> None:
        self._host = host
        self._is_enabled = is_enabled
        self._on_trial = on_trial
        self._is_urgent = on_trial and is_urgent
        self._view: ClusterView | Unknown | None = None
        self._polled_at = -inf

    def poll_if_due(
        self, *, is_cluster_node: bool, last: Sequence[Check]
    ) -> ClusterView | Unknown | None:
        """Return the view for a sample; `last` are the checks of the sample before."""
        if not (self._is_enabled and is_cluster_node):
            return None
        age = self._host.monotonic() - self._polled_at
        if is_cluster_view_refresh_due(self._view, last, age, on_trial=self._is_urgent):
            if self._is_urgent:
                with suppress(StoreError):  # then the service is started for each poll
                    MORE_POLLS.save(self._host, value=True)
            self._view, self._polled_at = poll_cluster_view(self._host), self._host.monotonic()
            if isinstance(self._view, ClusterView):
                known = load_known_workloads(self._host)
                self._view = replace(
                    with_earlier_starts(self._view, known.started_settings),
                    left_to_soak=known.left_to_soak if self._on_trial else (),
                )
        return self._view

    def close(self) -> None:
        """Delete the announcement of more polls, so that the service ends."""
        with suppress(StoreError):  # it also ends by itself
            MORE_POLLS.remove(self._host)


def poll_cluster_view(host: Host) -> ClusterView | Unknown:
    """Return the API server's view of this node, with what this host shows of its containers."""
    try:
        view: ClusterView | Unknown = run_worker_in_own_service(
            host, WORKER, poll_and_store_cluster_view, VIEW, limit=_LIMIT, may_stay=True
        )
    except (OSError, TrialbootError) as error:  # somebody other than root runs «trialboot verify»
        return Unknown(f"the API server cannot be asked: {error}")
    return view if isinstance(view, Unknown) else with_container_age_and_restarts(host, view)
