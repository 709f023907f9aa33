"""Checks whether a node does its work under load, for the soak.

It relies on the kubelet's reports alone: at the end of a soak they are those of this boot.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.baseline.baseline import item_matches_any_pattern
from trialboot.core.baseline.cluster_items import BaselineWorkload, ExtendedResource
from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.boot_set import Fingerprint
from trialboot.core.checks.application_health import (
    START_SECONDS,
    count_recent_crashes,
    group_applications,
    list_missing_agents,
    list_working_agents,
    select_applications_that_count_as_load,
)
from trialboot.core.checks.cluster_checks import find_resource_shortfalls, why_workload_excused
from trialboot.core.checks.pod_state import (
    NOT_CREATED,
    describe_container_failure,
    pending_containers,
)
from trialboot.core.kubernetes.remembered_pods import (
    Application,
    UsualApplicationHealth,
    WorkingAgent,
    list_application_results,
)
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.features.fleet.rules.soaks.soak import FailingApplication, SoakObservation

_MAX_PASSED: Final = 512


@dataclass(frozen=True, slots=True, kw_only=True)
class SoakBaseline:
    """What the baseline held when the soak began. Later baselines forget what is lost."""

    fingerprint: Fingerprint | None = None
    workloads: tuple[BaselineWorkload, ...] = ()
    resources: tuple[ExtendedResource, ...] = ()
    passed: tuple[str, ...] = ()
    """The digests of the applications that have worked here after the soak's time."""
    passed_agents: tuple[str, ...] = ()
    """The names of the agents that have."""


def add_passed_applications(baseline: SoakBaseline, seen: SoakObservation) -> SoakBaseline:
    """Return the baseline with the applications and agents that work now."""
    return replace(
        baseline,
        passed=_add_newest(baseline.passed, seen.working),
        passed_agents=_add_newest(baseline.passed_agents, seen.working_agents),
    )


def _add_newest(old: tuple[str, ...], new: Iterable[str]) -> tuple[str, ...]:
    return (*old, *(one for one in new if one not in old))[-_MAX_PASSED:]


def check_workloads_during_soak(
    view: ClusterView,
    baseline: SoakBaseline,
    *,
    usual: UsualApplicationHealth | None = None,
    ignored: tuple[str, ...],
    soak: float,
    now: Timestamp,
    booted: Timestamp = NEVER,
) -> SoakObservation:
    """Compare a view with the baseline, and with the `usual` work if that is known.

    `ignored` are the operator's patterns for lines of the baseline, and for applications.
    """
    if view.unready or not view.is_of_this_boot:
        return SoakObservation(out_of_service="its Node is not Ready")
    if view.is_cordoned:
        return SoakObservation(out_of_service="it is cordoned, and so gets no load")
    patience = min(START_SECONDS, soak / 2)
    found = group_applications(view, patience, now, booted)
    present = {one: pods for one, pods in found.items() if not _is_ignored(one, ignored)}
    had = [one for one in usual.applications if not _is_ignored(one, ignored)] if usual else []
    load = select_applications_that_count_as_load([one for one in present if one.works], had)
    is_vacant = usual is not None and not (had or load)
    before = list_application_results(usual)
    failing = (
        *_list_failures(present, before, baseline.passed),
        *_list_crashes(present, before, baseline.passed, now, booted),
    )
    resources = [one for one in baseline.resources if not item_matches_any_pattern(one, ignored)]
    # The baseline of a trial lacks the workloads that it has left to the soak.
    ready = usual.workloads if usual else ()
    expected = [*baseline.workloads]
    expected += (BaselineWorkload(name=one.name, revision=one.revision) for one in ready)
    workloads = [one for one in expected if not item_matches_any_pattern(one, ignored)]
    troubles = (
        *(words for _, words in find_resource_shortfalls(resources, view)),
        *_describe_lost_workloads(workloads, view),
        *(
            f"agent {agent.name} does not stay ready, it did before"
            for agent in list_missing_agents(usual, view, patience, now)
            if not line_matches_any_pattern(f"workload: agent {agent.name}", ignored)
            and not _is_agent_excused(agent, view, workloads, baseline.passed_agents)
        ),
    )
    return SoakObservation(
        trouble=next(iter(troubles), ""),
        missing_work="" if is_vacant else _describe_missing_work(load, had),
        is_vacant=is_vacant,
        do_all_fail=not load and any(not one.is_crash for one in failing),
        loaded_since=_find_newest_load({one: present[one] for one in load}, had),
        working=(
            *(one.digest for one in present if one.works),
            *(one.crash_digest for one in present if one.is_steady),
        ),
        working_agents=tuple(one.name for one in list_working_agents(view, patience, now)),
        failing=tuple(replace(x, failed_before=not before.get(x.digest, True)) for x in failing),
    )


def _is_ignored(application: Application, patterns: tuple[str, ...]) -> bool:
    return line_matches_any_pattern(f"application: {application.name}", patterns)


def _describe_lost_workloads(
    items: Iterable[BaselineWorkload], view: ClusterView
) -> Iterator[str]:
    for expected in items:
        pods = [pod for pod in view.pods if pod.workload == expected.name]
        if not any(pod.is_ready for pod in pods) and not why_workload_excused(expected, pods):
            failure = describe_container_failure(pods[0])
            yield f"{expected.name} is not ready, it was before{failure}"


def _is_agent_excused(
    agent: WorkingAgent,
    view: ClusterView,
    workloads: Iterable[BaselineWorkload],
    passed: Collection[str],
) -> bool:
    """Return whether it is not the update's fault that an agent does not work.

    Its controller deletes a failed agent at once, so a missing one counts, unlike a DaemonSet's
    pod. But the controller may also remove it for good. That is assumed once the agent has passed
    the soak, or if the DaemonSets of its namespace have left the node too.
    """
    own = f"daemonset {agent.name.partition('/')[0]}/"
    had_controller = any(one.name.startswith(own) for one in workloads)
    has_controller_left = had_controller and not any(p.workload.startswith(own) for p in view.pods)
    lacks_image = any(
        why_workload_excused(BaselineWorkload(name=pod.name, revision=pod.revision), [pod])
        for pod in view.agents
        if pod.application == agent.kind
    )
    is_failing = any(pod.name == agent.name and not pod.is_ready for pod in view.agents)
    has_passed = agent.name in passed and not is_failing
    return has_passed or has_controller_left or lacks_image


def _describe_missing_work(load: Collection[Application], usual: Collection[Application]) -> str:
    """Return which kind of its usual work a node does not do now; empty if it does all."""
    if not load:
        return "no application runs here"
    if any(one.has_volumes for one in usual) and not any(one.has_volumes for one in load):
        return "no application with a volume runs here"
    return ""


def _find_newest_load(
    load: Mapping[Application, list[NodePod]], usual: Collection[Application]
) -> Timestamp:
    """Return since when ready pods have come that do each kind of a node's usual work."""
    newest = {
        one: max((pod.bound_at for pod in pods if pod.is_ready), default=NEVER)
        for one, pods in load.items()
    }
    needs_volume = any(one.has_volumes for one in usual)
    return max((at for x, at in newest.items() if x.has_volumes >= needs_volume), default=NEVER)


def _list_failures(
    present: Mapping[Application, list[NodePod]],
    before: Mapping[str, bool],
    passed: Collection[str],
) -> Iterator[FailingApplication]:
    """Yield the applications that fail.

    Single tasks fail on any kernel, so they count only until some application has worked here.
    """
    has_worked = bool(passed) or any(one.works for one in present)
    for one, pods in present.items():
        if one.works or (one.is_task and has_worked):
            continue
        expected = BaselineWorkload(name=one.name, revision=pods[0].revision)
        yield FailingApplication(
            name=one.name,
            digest=one.digest,
            worked_before=before.get(one.digest, False),
            has_other_cause=bool(why_workload_excused(expected, pods)) or one.digest in passed,
            awaits_volume=one.has_volumes and all(map(_has_only_uncreated_containers, pods)),
            bound_at=min(pod.bound_at for pod in pods),
        )


def _list_crashes(
    present: Mapping[Application, list[NodePod]],
    before: Mapping[str, bool],
    passed: Collection[str],
    now: Timestamp,
    booted: Timestamp,
) -> Iterator[FailingApplication]:
    """Yield the applications that have just crashed."""
    for one, pods in present.items():
        if one.has_just_crashed:
            yield FailingApplication(
                name=one.name,
                digest=one.crash_digest,
                worked_before=before.get(one.crash_digest, False),
                has_other_cause=one.crash_digest in passed
                or max(count_recent_crashes(pod, now, booted) for pod in pods) == 1,
                is_crash=True,
                bound_at=min(pod.bound_at for pod in pods),
            )


def _has_only_uncreated_containers(pod: NodePod) -> bool:
    pending = pending_containers(pod)
    return bool(pending) and all(one.trouble in NOT_CREATED for one in pending)
