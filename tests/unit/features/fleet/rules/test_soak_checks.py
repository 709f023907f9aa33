"""What keeps a soaking node from confirming its success, and what does not."""

from dataclasses import replace

import pytest

from tests.unit.core.verify.cluster_views import down, pod, refused, unready, view
from tests.unit.features.fleet.rules.applications import (
    AGENT,
    BASELINE,
    FALL,
    Pods,
    app,
    apps,
    broken,
    seen,
)
from tests.unit.features.fleet.rules.samples import at
from trialboot.core.verify.sample.cluster_view import NodePod, PodContainer
from trialboot.features.fleet.rules.soak import SoakObservation
from trialboot.features.fleet.rules.soak_checks import check_workloads_during_soak


def stuck(name: str, *, volumes: bool = True, minute: int = 20) -> NodePod:
    return down(app(name, volumes=volumes, minute=minute), "ContainerCreating")


def after_init(one: NodePod, init: PodContainer) -> NodePod:
    return replace(one, containers=(init, *one.containers))


RUNNING = apps("abc")
NO_VOLUMES = "pods with volumes do not start: "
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


def test_daemonset_that_the_trial_has_left_to_the_soak_is_judged() -> None:
    logs = pod("logs")
    found = seen(view(unready(logs), gpus=2), past=(logs,))
    assert found == SoakObservation(trouble="daemonset ns/logs is not ready, it was before")


FALLS = {
    "all crash": (RUNNING, broken("abcdef"), f"{FALL}a, b, c"),
    "the past is not known": (None, broken("xy"), f"{FALL}x, y"),
    "half hang": (RUNNING, (*apps("ab"), *apps("xy", is_ready=False)), f"{FALL}x, y"),
    "the only one before was failing": (broken("a"), (app("a"), *broken("xy")), f"{FALL}x, y"),
    "most were failing before": (
        (app("a"), *broken("bcde")),
        (app("a"), *broken("xyz")),
        f"{FALL}x, y, z",
    ),
    "they keep restarting": (RUNNING, apps("ab", restarted_at=at(45)), f"{FALL}a, b"),
    "one release that ran here": (RUNNING, broken("ab", release="shop"), f"{FALL}a, b"),
    "one release that the runtime refuses": (
        (),
        tuple(map(refused, apps("xy", release="shop"))),
        f"{FALL}x, y",
    ),
    "no sandbox": ((), (refused(app("x")), stuck("y", volumes=False), app("a")), f"{FALL}x, y"),
    "a minority gets no volume": ((), (stuck("db"), stuck("q"), *RUNNING), f"{NO_VOLUMES}db, q"),
    "an init container ran in the boot before": (
        (),
        (after_init(stuck("db"), replace(INIT, last_end="Completed")), stuck("q")),
        f"{NO_VOLUMES}db, q",
    ),
}


@pytest.mark.parametrize(("past", "pods", "words"), FALLS.values(), ids=FALLS)
def test_clear_fall_names_the_applications(past: Pods | None, pods: Pods, words: str) -> None:
    assert seen(view(*pods, gpus=2), past=past).trouble == words


HARMLESS = {
    "one application": ((), (stuck("db"), replace(stuck("db"), name="ns/db-2"))),
    "one has just come": ((), (stuck("db"), stuck("queue", minute=47))),
    "a replica runs": ((), (stuck("db"), stuck("a"), app("a"))),
    "an init container runs": ((), (stuck("db"), after_init(stuck("queue"), INIT), *RUNNING)),
    "a minority": (RUNNING, (*broken("xy"), *RUNNING)),
    "a bad deployment of known applications": (RUNNING, broken("abc", revision="r2")),
    "a bad release on an empty node": (RUNNING, broken("xyz", release="shop")),
    "broken before": ((stuck("db"), stuck("q"), *RUNNING), (stuck("db"), stuck("q"))),
    "as many were broken before": ((*apps("ab"), *broken("cd")), (*apps("ab"), *broken("xy"))),
    "more were broken before": ((app("a"), *broken("bcde")), (app("a"), *broken("xy"))),
    "a minority, and none worked before": (broken("d"), (*broken("xy"), *RUNNING)),
    "they have recovered": (RUNNING, apps("abc", restarted_at=at(40))),
}


@pytest.mark.parametrize(("past", "pods"), HARMLESS.values(), ids=HARMLESS)
def test_faults_of_applications_hold_nothing(past: Pods, pods: Pods) -> None:
    assert seen(view(*pods, gpus=2), past=past).trouble == ""


@pytest.mark.parametrize(
    ("past", "pods", "words"),
    [
        ((), (), ""),
        (None, (), "no application runs here"),
        (None, apps("x"), ""),
        (RUNNING, (AGENT, app("x", minute=47), *broken("y")), "no application runs here"),
        (RUNNING, apps("x"), "few applications run here"),
        (apps("abcd"), apps("xy"), ""),
        (apps("abcdefghij"), apps("xyz"), ""),
        (
            apps("d", has_volumes=True),
            (*RUNNING, stuck("e")),
            "no application with a volume runs here",
        ),
        (apps("d", has_volumes=True), apps("e", has_volumes=True), ""),
    ],
)
def test_soak_says_which_usual_work_is_missing(past: Pods | None, pods: Pods, words: str) -> None:
    assert seen(view(*pods, gpus=2), past=past) == SoakObservation(missing_work=words)


def test_short_soak_gives_pods_half_of_its_time_to_start() -> None:
    found = view(AGENT, stuck("db", minute=49), stuck("q", minute=49), gpus=2)
    troubles = [
        check_workloads_during_soak(found, BASELINE, ignored=(), soak=soak, now=at(50)).trouble
        for soak in (100, 1800)
    ]
    assert troubles == [f"{NO_VOLUMES}db, q", ""]


def test_pods_of_one_release_count_apart_only_if_none_was_started() -> None:
    never = tuple(replace(stuck(name, volumes=False), release="shop") for name in "xy")
    assert seen(view(AGENT, *never, gpus=2)).trouble == f"{FALL}x, y"
    assert seen(view(AGENT, *never, *broken("xy", release="shop"), gpus=2)).trouble == ""
