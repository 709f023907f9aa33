"""What keeps a soaking node from confirming its success, and what does not."""

from dataclasses import replace

import pytest

from tests.unit.core.verify.cluster_views import down, pod, refused, unready, view
from tests.unit.features.fleet.rules.samples import at
from trialboot.core.boot_set import Fingerprint
from trialboot.core.verify.cluster_promises import Resource, Workload
from trialboot.core.verify.cluster_view import ClusterView, NodePod, PodContainer
from trialboot.features.fleet.rules.soak import SoakObservation
from trialboot.features.fleet.rules.soak_checks import SoakBaseline, check_workloads_during_soak

AGENT = pod("agent")
BASELINE = SoakBaseline(
    fingerprint=Fingerprint("f"),
    workloads=(Workload(name=AGENT.workload, revision=AGENT.revision),),
    resources=(Resource(name="nvidia.com/gpu", amount=2),),
)


def seen(found: ClusterView, *ignored: str) -> SoakObservation:
    return check_workloads_during_soak(found, BASELINE, ignored=ignored, soak=1800, now=at(50))


def app(name: str, *, volumes: bool = False, minute: int = 20) -> NodePod:
    return replace(pod(name, ""), application=name, has_volumes=volumes, bound_at=at(minute))


def stuck(name: str, *, volumes: bool = True, minute: int = 20) -> NodePod:
    return down(app(name, volumes=volumes, minute=minute), "ContainerCreating")


def after_init(one: NodePod, init: PodContainer) -> NodePod:
    return replace(one, containers=(init, *one.containers))


RUNNING = (app("a"), app("b"), app("c"))
INIT = PodContainer(name="init", is_lasting=False)


@pytest.mark.parametrize(
    "change", [{"is_cordoned": True}, {"unready": "PLEG"}, {"is_of_this_boot": False}]
)
def test_cordoned_or_unready_node_is_out_of_service(change: dict[str, bool]) -> None:
    assert seen(replace(view(AGENT, gpus=2), **change)).out_of_service


def test_lost_gpu_or_unready_daemonset_pod_blocks_soak_unless_ignored() -> None:
    assert seen(view(AGENT, gpus=1)).trouble == "1 of nvidia.com/gpu are allocatable, 2 before"
    assert "ns/agent is not ready" in seen(view(unready(AGENT), gpus=2)).trouble
    assert seen(view(unready(AGENT)), "resource: *", "workload: *") == SoakObservation()


@pytest.mark.parametrize("pods", [(), (replace(unready(AGENT), revision="r2"),)])
def test_removed_or_updated_daemonset_does_not_block_soak(pods: tuple[NodePod, ...]) -> None:
    assert seen(view(*pods, gpus=2)) == SoakObservation()


@pytest.mark.parametrize(
    ("pods", "words"),
    [
        ((stuck("db"), stuck("queue"), *RUNNING), "pods with volumes do not start: ns/db-"),
        ((after_init(stuck("db"), replace(INIT, last_end="Completed")), stuck("q")), "volumes"),
        ((refused(app("x")), stuck("y", volumes=False), app("a")), "most pods do not start"),
    ],
)
def test_several_applications_failing_to_start_block_soak(
    pods: tuple[NodePod, ...], words: str
) -> None:
    assert words in seen(view(AGENT, *pods, gpus=2)).trouble


@pytest.mark.parametrize(
    "pods",
    [
        pytest.param((stuck("db"), replace(stuck("db"), name="ns/db-2")), id="one application"),
        pytest.param((stuck("db"), stuck("queue", minute=47)), id="one has just come"),
        pytest.param((stuck("db"), stuck("a"), app("a")), id="a replica runs"),
        pytest.param((stuck("db"), after_init(stuck("queue"), INIT)), id="an init container runs"),
        pytest.param((refused(app("x")), refused(app("y")), *RUNNING), id="a minority"),
        pytest.param(
            tuple(down(app(name, volumes=True), "ImagePullBackOff") for name in "xy"), id="images"
        ),
        pytest.param(
            tuple(down(app(name), "CrashLoopBackOff", "", "Error") for name in "xy"), id="crashes"
        ),
    ],
)
def test_application_specific_pod_failures_do_not_block_soak(pods: tuple[NodePod, ...]) -> None:
    assert seen(view(AGENT, *pods, gpus=2)) == SoakObservation()
