"""What keeps a soaking node from confirming its success, and what does not."""

from dataclasses import replace
from functools import partial

import pytest

from tests.unit.core.checks.cluster_views import down, pod, refused, unready, view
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
from trialboot.core.checks.application_health import learn_usual_application_health
from trialboot.core.sample.cluster_view import ContainerCrash, NodePod, PodContainer
from trialboot.features.fleet.rules.soaks.soak import SoakObservation
from trialboot.features.fleet.rules.soaks.soak_checks import (
    add_passed_applications,
    check_workloads_during_soak,
)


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
    assert seen(view(unready(AGENT)), "resource: *", "workload: *") == SoakObservation(
        is_vacant=True
    )


@pytest.mark.parametrize("pods", [(), (replace(unready(AGENT), revision="r2"),)])
def test_removed_or_updated_daemonset_does_not_block_soak(pods: tuple[NodePod, ...]) -> None:
    assert seen(view(*pods, gpus=2)) == SoakObservation(is_vacant=True)


def test_daemonset_that_the_trial_has_left_to_the_soak_is_judged() -> None:
    logs = pod("logs")
    found = seen(view(unready(logs), gpus=2), past=(logs,))
    assert found == SoakObservation(
        trouble="daemonset ns/logs is not ready, it was before", is_vacant=True
    )


FALLS = {
    "all crash": (apps("abcd"), broken("abcd"), f"{FALL}a, b, c"),
    "the only one": (apps("a"), broken("a"), f"{FALL}a"),
    "others excuse nothing": (RUNNING, (*broken("a"), *apps("bcxyz")), f"{FALL}a"),
    "it keeps restarting": (RUNNING, apps("a", restarted_at=at(45)), f"{FALL}a"),
    "the runtime refuses it": (RUNNING, (refused(app("a")),), f"{FALL}a"),
    "no sandbox": (RUNNING, (stuck("a", volumes=False),), f"{FALL}a"),
    "no volume": (RUNNING, (stuck("b"), *broken("a")), f"{NO_VOLUMES}b"),
    "an init container runs": (RUNNING, (after_init(stuck("a"), INIT),), f"{FALL}a"),
    "an init container ran in the boot before": (
        RUNNING,
        (after_init(stuck("a"), replace(INIT, last_end="Completed")),),
        f"{NO_VOLUMES}a",
    ),
}


@pytest.mark.parametrize(("past", "pods", "words"), FALLS.values(), ids=FALLS)
def test_application_that_worked_before_is_blamed(
    past: Pods | None, pods: Pods, words: str
) -> None:
    assert seen(view(*pods, gpus=2), past=past).trouble == words


HARMLESS = {
    "the past is not known": (None, broken("xy")),
    "they have never worked": (RUNNING, (*broken("xyz"), stuck("db"), stuck("q"))),
    "it has just come": (RUNNING, (stuck("a", minute=47),)),
    "a replica runs": (RUNNING, (stuck("a"), app("a"))),
    "a bad release": (RUNNING, broken("abc", revision="r2")),
    "it began beside the old revision": (
        (app("a"), *broken("a", revision="r2")),
        broken("a", revision="r2"),
    ),
    "broken before": ((stuck("db"), *RUNNING), (stuck("db"),)),
    "they have recovered": (RUNNING, apps("abc", restarted_at=at(40))),
}


@pytest.mark.parametrize(("past", "pods"), HARMLESS.values(), ids=HARMLESS)
def test_faults_of_applications_hold_nothing(past: Pods, pods: Pods) -> None:
    found = seen(view(*pods, gpus=2), past=past)
    assert (found.trouble, found.risk) == ("", "")


@pytest.mark.parametrize(
    ("past", "pods", "words"),
    [
        ((), (), ""),
        (None, (), "no application runs here"),
        (None, apps("x"), ""),
        (RUNNING, (AGENT, app("x", minute=47), *broken("y")), "no application runs here"),
        (RUNNING, apps("x"), ""),
        (
            apps("d", has_volumes=True),
            (*RUNNING, stuck("e")),
            "no application with a volume runs here",
        ),
        (apps("d", has_volumes=True), apps("e", has_volumes=True), ""),
    ],
)
def test_soak_says_which_usual_work_is_missing(past: Pods | None, pods: Pods, words: str) -> None:
    assert seen(view(*pods, gpus=2), past=past).missing_work == words


def test_short_soak_gives_pods_half_of_its_time_to_start() -> None:
    check = partial(check_workloads_during_soak, view(stuck("db", minute=49)), BASELINE)
    assert [len(check(ignored=(), soak=s, now=at(50)).failing) for s in (100, 1800)] == [1, 0]


def test_application_without_its_image_only_keeps_the_node_at_risk() -> None:
    found = seen(view(down(app("a"), "ImagePullBackOff"), gpus=2), past=RUNNING)
    assert (found.trouble, found.risk) == ("", f"{FALL}a")


def test_failure_of_an_application_that_has_passed_may_have_another_cause() -> None:
    working = seen(view(app("a")))
    baseline = add_passed_applications(BASELINE, working)
    assert add_passed_applications(baseline, working) == baseline
    found = check_workloads_during_soak(
        view(*broken("ab")), baseline, ignored=(), soak=1800, now=at(50)
    )
    assert [one.has_other_cause for one in found.failing] == [True, False]


def test_ignored_application_neither_fails_nor_is_missed() -> None:
    past, pods = (*apps("v", has_volumes=True), app("a")), (*broken("v"), app("a"))
    assert seen(view(*pods, gpus=2), past=past).trouble == f"{FALL}v"
    found = seen(view(*pods, gpus=2), "application: v", past=past)
    assert (found.failing, found.missing_work) == ((), "")


def crashed(restarts: int, seconds: float = 900) -> Pods:
    return apps(
        "a",
        bound_at=at(0),
        crash=ContainerCrash(at=at(45), after_seconds=seconds, restarts=restarts),
    )


STEADY = apps("a", bound_at="2025-12-01T00:00:00Z")
CRASH = "applications have crashed that were steady without the update: a"
CRASHES = {
    "again": (STEADY, crashed(2), (CRASH, CRASH)),
    "once": (STEADY, crashed(1), ("", CRASH)),
    "once, after a bad start": (STEADY, crashed(4, 2400), ("", CRASH)),
    "as before": (crashed(1), crashed(2), ("", "")),
    "it has never run for long": (apps("a"), crashed(2), ("", "")),
}


@pytest.mark.parametrize(("past", "pods", "words"), CRASHES.values(), ids=CRASHES)
def test_steady_application_that_crashes_twice_is_blamed(past, pods, words) -> None:
    found = seen(view(*pods, gpus=2), past=past)
    assert (found.trouble, found.risk) == words


def test_crashes_of_an_application_that_was_steady_on_the_update_may_have_another_cause() -> None:
    baseline = add_passed_applications(BASELINE, seen(view(*STEADY)))
    found = check_workloads_during_soak(
        view(*crashed(2)), baseline, ignored=(), soak=1800, now=at(50)
    )
    assert [one.has_other_cause for one in found.failing] == [True]


def see_tasks(tasks: Pods, past: Pods = (), passed: tuple[str, ...] = ()) -> tuple[str, list[str]]:
    usual = learn_usual_application_health(
        view(*past) if past else replace(view(), tasks=apps("r")), at(50)
    )
    found = check_workloads_during_soak(
        replace(view(), tasks=tasks),
        replace(BASELINE, passed=passed),
        usual=usual,
        ignored=(),
        soak=1800,
        now=at(50),
    )
    return found.missing_work, [one.name for one in found.failing if one.worked_before]


def test_pods_that_never_restart_are_load_only_where_nothing_else_ran() -> None:
    assert see_tasks(apps("r")) == ("", [])
    assert see_tasks(apps("r"), RUNNING) == ("no application runs here", [])


def test_pods_that_never_restart_fail_a_soak_only_until_something_has_worked() -> None:
    assert see_tasks(broken("r")) == ("no application runs here", ["r"])
    assert see_tasks((*broken("r"), app("s"))) == ("", [])
    assert see_tasks(broken("r"), passed=("any",))[1] == []


def test_pod_from_before_the_clock_was_set_back_is_judged():
    failing = seen(view(*broken("a", bound_at=at(200))), past=apps("a")).failing
    assert [one.name for one in failing] == ["a"]
