"""Remembers what the pods of Jobs have shown in this boot, because they come and go."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.sample.cluster_view import JobPods, JobWait, NodePod
from trialboot.core.timestamp import NEVER

MAX_APPLICATIONS: Final = 128
"""How many waits, settings and failed pods are kept. The latest stay."""


def add_to_job_history(before: JobPods | None, lists: Sequence[JobPods]) -> JobPods:
    """Return what is known after the lists of one more poll; `before` is None for the first."""
    known = before or JobPods()
    waiting = tuple(pod for one in lists for pod in one.waiting)
    failed = sorted((pod for one in lists for pod in one.failed), key=lambda pod: pod.bound_at)
    started = [pod for one in (known, *lists) for pod in one.started]
    settings = (digest for one in (*lists, known) for digest in one.started_settings)
    newest = {pod.application: pod for pod in failed}
    kept = tuple(pod for pod in failed if pod is newest[pod.application])
    return replace(
        known,
        waiting=waiting,
        failed=kept[-MAX_APPLICATIONS:],
        started=_select_latest_starts(started),
        started_settings=tuple(dict.fromkeys(settings))[:MAX_APPLICATIONS],
        waits=_update_waits(known.waits, (*waiting, *failed), started, is_first=before is None),
    )


def _select_latest_starts(started: Sequence[NodePod]) -> tuple[NodePod, ...]:
    """Return the pods that have last tested the runtime and the CNI."""
    by_start = sorted(started, key=lambda pod: pod.started_at)
    by_arrival = sorted((x for x in started if not x.in_host_network), key=lambda x: x.bound_at)
    return tuple(dict.fromkeys((*by_start[-1:], *by_arrival[-1:])))


def _update_waits(
    before: Sequence[JobWait],
    unstarted: Sequence[NodePod],
    started: Sequence[NodePod],
    *,
    is_first: bool,
) -> tuple[JobWait, ...]:
    """Return each application's earliest wait that no start of the application has followed."""
    last_start = {x.application: x.started_at for x in sorted(started, key=lambda x: x.started_at)}
    seen = (
        JobWait(application=pod.application, since=pod.bound_at, precedes_first_poll=is_first)
        for pod in unstarted
    )
    waits: dict[str, JobWait] = {}
    for wait in sorted((*before, *seen), key=lambda one: one.since):
        if wait.since > last_start.get(wait.application, NEVER):
            waits.setdefault(wait.application, wait)
    return tuple(waits.values())[-MAX_APPLICATIONS:]
