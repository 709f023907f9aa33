"""Sums up how the applications on a node fare. The soak compares that with the node's past."""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.boot_set import Fingerprint
from trialboot.core.checks.container_starts import find_last_container_start
from trialboot.core.checks.started_templates import list_started_settings
from trialboot.core.kubernetes.remembered_pods import (
    MOVE_LASTS,
    Application,
    KnownWorkloads,
    ReadyWorkload,
    UsualApplicationHealth,
    WorkingAgent,
    list_application_results,
    list_failing_applications,
)
from trialboot.core.sample.cluster_view import ClusterView, ContainerCrash, NodePod
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds, seconds_between

START_SECONDS: Final = 300.0
"""How long a pod may take to start."""
_KEPT_SECONDS: Final = 30 * 24 * 3600
"""How long an empty node remembers its applications. Evicted pods do not return by themselves."""
_MEMORY_SECONDS: Final = 4 * 24 * 3600
"""How long a node remembers a crash, or an application that worked and left: a long weekend."""
_MAX_REMEMBERED: Final = 512
_AGENT_AWAITED: Final = 1800.0
"""Seconds in service for which a missing agent is remembered: any drain or reboot restarts it.

One that stays away after a rollback too was removed on purpose, and must not fail a second trial.
"""
_AGENT_AWAITED_ON_UPDATE: Final = 2 * 3600.0
"""The same on a new update. It outlasts the soak, so that the next update is not excused."""
_LONGEST_RUN: Final = 3 * 3600.0
"""A crash after more seconds than these is too rare to say anything about an update."""
_STEADY_RUN: Final = 8 * _LONGEST_RUN
"""A pod that ran this long before its crash is unlikely to crash twice within hours by itself."""


def update_known_workloads(
    known: KnownWorkloads,
    view: ClusterView | None,
    running: Fingerprint,
    given_up: Collection[Fingerprint],
    now: Timestamp,
    *,
    booted: Timestamp = NEVER,
) -> KnownWorkloads:
    """Return what is known after one more view of the node; `view` is None during a trial."""
    if known.fingerprint in given_up:  # what failed there must not be excused under the next one
        known = replace(known, usual=known.earlier)
    if view:
        known = replace(
            known,
            last_start=max(known.last_start, find_last_container_start(view)),
            started_settings=_keep_newest(known.started_settings, list_started_settings(view)),
        )
    if view is None or view.is_cordoned or running in given_up:  # a drain begins with a cordon
        return replace(known, agents_awaited_until=NEVER)
    usual = learn_usual_application_health(view, now, known.usual, booted)
    until = known.agents_awaited_until
    if running != known.fingerprint or not until:
        is_update = known.fingerprint not in {running, *given_up}
        until = add_seconds(now, _AGENT_AWAITED_ON_UPDATE if is_update else _AGENT_AWAITED)
    awaited = list_missing_agents(known.usual, view, START_SECONDS, now) if now < until else []
    good = sorted(digest for digest, works in list_application_results(usual).items() if works)
    return replace(
        _with_present_results(known, view, running, now, booted),
        worked=_keep_newest(known.worked, good),
        fingerprint=running,
        usual=replace(usual, agents=(*usual.agents, *awaited)),
        earlier=known.before(running),
        agents_awaited_until=until if awaited else NEVER,
    )


def _with_present_results(
    known: KnownWorkloads,
    view: ClusterView,
    running: Fingerprint,
    now: Timestamp,
    booted: Timestamp,
) -> KnownWorkloads:
    """Remember what works at this moment: under which boot set, and since when its pods run."""
    present = group_applications(view, START_SECONDS, now, booted)
    starts = {
        one.digest: max(booted, pod.bound_at)
        for one, pods in present.items()
        for pod in sorted(pods, key=lambda pod: pod.bound_at)
        if _has_lasted(pod, now, booted)
    }
    steady = (one.crash_digest for one in present if one.is_steady)
    earlier = known.worked_under_boot_set if running == known.fingerprint else ()
    every = dict(known.good_starts) | starts
    return replace(
        known,
        worked_under_boot_set=_keep_newest(earlier, (*starts, *steady)),
        good_starts=tuple((one, every[one]) for one in _keep_newest(every, starts)),
    )


def _has_lasted(pod: NodePod, now: Timestamp, booted: Timestamp) -> bool:
    """Return whether a pod works. One that is about to crash may be ready for a moment."""
    is_settled = seconds_between(max(booted, pod.bound_at), now) >= START_SECONDS
    return is_settled and _is_working(pod, START_SECONDS, now, booted)


def _keep_newest(old: Iterable[str], new: Collection[str]) -> tuple[str, ...]:
    return (*(one for one in old if one not in new), *new)[-_MAX_REMEMBERED:]


def learn_usual_application_health(
    view: ClusterView,
    now: Timestamp,
    before: UsualApplicationHealth | None = None,
    booted: Timestamp = NEVER,
) -> UsualApplicationHealth:
    """Return the work of a node in service. An empty node keeps the applications of `before`."""
    workloads = tuple(
        ReadyWorkload(name=pod.workload, revision=pod.revision)
        for pod in view.pods
        if pod.workload
        and _is_working(pod, START_SECONDS, now, booted)
        and not any(one.is_gate for one in pod.containers)
    )
    # A pod that has just started shows nothing yet, so what is known of its crashes still holds.
    known = list_application_results(before)
    applications = tuple(
        replace(one, is_steady=known.get(one.crash_digest)) if one.is_steady is None else one
        for one in group_applications(view, START_SECONDS, now, booted)
    )
    agents = list_working_agents(view, START_SECONDS, now)
    usual = UsualApplicationHealth(
        at=now, applications=applications, workloads=workloads, agents=agents
    )
    if before is None:
        return usual
    usual = _with_moves_of_failures(before, usual)
    is_empty = not select_applications_that_count_as_load(applications, before.applications)
    if is_empty and seconds_between(before.at, now) < _KEPT_SECONDS:
        # A failure that is no longer seen may be over, or be another kernel's: it excuses nothing.
        kept = (
            replace(one, revisions=one.revisions if one.works else (), has_just_crashed=False)
            for one in before.applications
            if all(one.name != agent.kind for agent in agents)  # an older record may list it
        )
        usual = replace(usual, at=before.at, applications=tuple(kept))
    return replace(usual, remembered=_remember_good_results(before, usual, now))


def _with_moves_of_failures(
    before: UsualApplicationHealth, usual: UsualApplicationHealth
) -> UsualApplicationHealth:
    """Remember the applications that have left while they failed. Their next node will ask."""
    now, had = usual.at, list_failing_applications(before)
    present = {x for one in usual.applications for x in (one.digest, one.crash_digest)}
    left = {x: at for x, at in before.left_failing if abs(seconds_between(at, now)) < MOVE_LASTS}
    left |= dict.fromkeys(sorted(had), now)
    is_news = (had - present) or (list_failing_applications(usual) - had)
    return replace(
        usual,
        left_failing=tuple((digest, at) for digest, at in left.items() if digest not in present),
        failures_changed_at=now if is_news else before.failures_changed_at,
    )


def _remember_good_results(
    before: UsualApplicationHealth, usual: UsualApplicationHealth, now: Timestamp
) -> tuple[tuple[str, Timestamp], ...]:
    """Return what has worked lately, and is not here now. It may be scaled to zero."""
    present, times = list_application_results(usual), dict(before.remembered)
    left = [
        (digest, at)
        for digest, is_good in list_application_results(before).items()
        if is_good and digest not in present
        if seconds_between(at := times.get(digest, now), now) < _MEMORY_SECONDS
    ]
    return tuple(left[-_MAX_REMEMBERED:])


def list_working_agents(
    view: ClusterView, patience: float, now: Timestamp
) -> tuple[WorkingAgent, ...]:
    """Return the agents that have lasted. One that keeps being replaced is ready for a moment."""
    return tuple(
        WorkingAgent(name=pod.name, kind=pod.application, revision=pod.revision)
        for pod in view.agents
        if pod.is_ready and _has_had_its_time(pod, patience, now)
    )


def list_missing_agents(
    before: UsualApplicationHealth | None, view: ClusterView, patience: float, now: Timestamp
) -> list[WorkingAgent]:
    """Return the agents that worked before and do not now, unless a successor works.

    An upgrade of their controller replaces them with agents of another name or revision.
    """
    had, working = before.agents if before else (), list_working_agents(view, patience, now)
    return [
        old
        for old in had
        if old not in working
        and not any(
            new.kind == old.kind and (new not in had or new.revision != old.revision)
            for new in working
        )
    ]


def select_applications_that_count_as_load(
    present: Collection[Application], usual: Collection[Application]
) -> list[Application]:
    """Return what counts as load. Pods that never restart do only where nothing else ran."""
    had_others = not all(one.is_task for one in usual)
    return [one for one in present if not (one.is_task and had_others)]


def group_applications(
    view: ClusterView, patience: float, now: Timestamp, booted: Timestamp
) -> dict[Application, list[NodePod]]:
    """Return the applications that have had a pod here for `patience` seconds, with their pods."""
    # A task that is about to fail is ready for a moment, and a reboot fails all that it finds.
    tasks = (
        pod
        for pod in view.tasks
        if (_has_had_its_time(pod, patience, now) if pod.is_ready else pod.bound_at >= booted)
    )
    by_revision: dict[tuple[str, str, bool], list[NodePod]] = {}
    for pod in (*view.pods, *tasks):
        if not pod.workload:
            key = (pod.application, pod.revision, pod in view.tasks)
            by_revision.setdefault(key, []).append(pod)
    return {
        Application(
            name=name,
            revisions=(revision,),
            works=any(
                _is_working(pod, patience, now, booted)
                or _is_starting_again(pod, patience, now, booted)
                for pod in own
            ),
            has_volumes=any(pod.has_volumes for pod in own),
            is_task=is_task,
            is_steady=_is_steady(own, now, booted),
            has_just_crashed=any(count_recent_crashes(pod, now, booted) for pod in own),
        ): own
        for (name, revision, is_task), own in sorted(by_revision.items())
        if any(_has_had_its_time(pod, patience, now) for pod in own)
    }


def _has_had_its_time(pod: NodePod, patience: float, now: Timestamp) -> bool:
    """Return whether a pod is past its start. So is one from before the clock went back."""
    return abs(seconds_between(pod.bound_at, now)) >= patience


def count_recent_crashes(pod: NodePod, now: Timestamp, booted: Timestamp) -> int:
    """Return 0, 1, or 2 for a pod that keeps crashing. Twice its last run without one ends that.

    The kubelet shows only the last run. If that began long after the pod or the boot, then the run
    before it has ended in service too.

    In a soak, one crash keeps the node at risk, and two fail it. For example, a pod that crashes
    after 20 minutes counts for the next 40. If it crashes again two hours later, that is the
    second crash, and it would need four hours to clear itself.
    """
    crash = _find_crash_in_this_boot(pod, booted)
    if crash is None or crash.after_seconds > _LONGEST_RUN:
        return 0
    if seconds_between(crash.at, now) >= 2 * crash.after_seconds:
        return 0
    earlier_runs = seconds_between(max(pod.bound_at, booted), crash.at) - crash.after_seconds
    return 2 if crash.restarts > 1 and earlier_runs >= 2 * START_SECONDS else 1


def _find_crash_in_this_boot(pod: NodePod, booted: Timestamp) -> ContainerCrash | None:
    """Return a pod's last crash. A shutdown also ends containers with an error."""
    return pod.crash if pod.crash and pod.crash.at > booted else None


def _is_steady(pods: Sequence[NodePod], now: Timestamp, booted: Timestamp) -> bool | None:
    crashes = filter(None, (_find_crash_in_this_boot(pod, booted) for pod in pods))
    early = (one for one in crashes if one.after_seconds < _STEADY_RUN)
    if any(seconds_between(one.at, now) < _MEMORY_SECONDS for one in early):
        return False
    working = (pod for pod in pods if _is_working(pod, START_SECONDS, now, booted))
    ages = (seconds_between(max(pod.bound_at, booted), now) for pod in working)
    return True if any(age >= 2 * _LONGEST_RUN for age in ages) else None


def _is_working(pod: NodePod, patience: float, now: Timestamp, booted: Timestamp) -> bool:
    """Return whether a pod is ready, and has not been restarted again in twice `patience`."""
    return pod.is_ready and not _is_in_crash_loop(pod, patience, now, booted)


def _is_starting_again(pod: NodePod, patience: float, now: Timestamp, booted: Timestamp) -> bool:
    """Return whether a pod has just had a proper run in this boot. Some end after each job."""
    has_just_run = pod.ran_until > booted and seconds_between(pod.ran_until, now) < patience
    return has_just_run and not _is_in_crash_loop(pod, patience, now, booted)


def _is_in_crash_loop(pod: NodePod, patience: float, now: Timestamp, booted: Timestamp) -> bool:
    """Return whether a short run has just ended. The shutdown after a short boot is no crash."""
    return pod.restarted_at > booted and seconds_between(pod.restarted_at, now) < 2 * patience
