"""A node must be able to do its work: be Ready, run its pods, and offer its resources."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import (
    DNS,
    as_init,
    building,
    crashing,
    down,
    left_over,
    pod,
    pulling,
    refused,
    running,
    unready,
    view,
)
from tests.unit.core.checks.nodes import CILIUM, Node, agent
from tests.unit.core.checks.stories import Story, expected, learned_from, same, told, unsure, worse
from trialboot.core.baseline.baseline import (
    BaselineAmendments,
    baseline_lines_with_subjects,
    with_non_network_items,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.application_health import (
    count_recent_crashes,
    learn_usual_application_health,
    update_known_workloads,
)
from trialboot.core.checks.cluster_checks import (
    build_cluster_checks,
    is_cluster_view_refresh_due,
    mark_pods_and_resources_as_awaited,
    update_pods_checked_only_in_soak,
)
from trialboot.core.kubernetes.remembered_pods import (
    Application,
    KnownWorkloads,
    ReadyWorkload,
    UsualApplicationHealth,
    list_application_results,
)
from trialboot.core.sample.cluster_view import ClusterView, ContainerCrash, NodePod, PodContainer
from trialboot.core.sample.devices_and_mounts import HostState
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.timestamp import Timestamp, add_seconds
from trialboot.core.verdict import Check, CheckAnswer

CSI, ETCD, APP = pod("csi"), pod("etcd", "static", in_host_network=True), pod("app", "")
PROXY = pod("proxy", in_host_network=True)
HEALTHY = view(CSI, ETCD, APP, gpus=8)
STALE = ClusterView(is_of_this_boot=False)
AWAY = Unknown("no answer")
NO_REPORT = "the kubelet has not reported in this boot"
CSI_UNREADY = "daemonset ns/csi is not ready, it was before"
SECCOMP = ": container main: CrashLoopBackOff: error loading seccomp filter"
NONE_STARTS = "no container of the pod network starts, 1 of its pods ran before: ns/app-x7k2p"
UNSTARTED = ": container main has not been started in this boot"
NO_DNS = replace(DNS, backends=())


def node(seen: ClusterView | Unknown | None = HEALTHY, **changes: object) -> Node:
    return replace(CILIUM, cluster=replace(seen, **changes) if changes else seen)


def with_pods(*pods: NodePod) -> Node:
    return node(pods=pods)


def joined(first: NodePod, second: NodePod) -> NodePod:
    """Return the first pod with the container of the second as its sidecar."""
    sidecar = replace(second.containers[0], name="sidecar")
    return replace(first, containers=(*first.containers, sidecar))


def behind_init(waiting: NodePod, *, age: float | None = 20, is_gate: bool = True) -> NodePod:
    """Return a pod whose init container has run for so long."""
    init = PodContainer(name="trial", is_lasting=False, is_gate=is_gate, age=age)
    return replace(waiting, is_ready=False, containers=(init, PodContainer(name="main")))


def elsewhere(shows: Node, *reasons: str, **more: object) -> Story:
    return worse(node(), shows, *reasons, elsewhere=True, **more)


STORIES: dict[str, Story] = {
    "all is as before": same(node(), node()),
    # --- Ready
    "the Node is not Ready": worse(
        node(), node(unready="PLEG"), "the Node is not Ready, it was before: PLEG"
    ),
    "the Node is not Ready at rest": worse(
        node(), node(unready="PLEG"), "the Node is not Ready, it was before: PLEG", on_trial=False
    ),
    "Ready is left over from the boot before": worse(
        node(), node(STALE), f"the Node is not Ready, it was before: {NO_REPORT}"
    ),
    "the Node gets Ready late": same(node(), *[node(unready="PLEG")] * 3, node(), at=100),
    "the contract of an older release implies Ready in a trial": worse(
        CILIUM, node(unready="PLEG"), "the Node is not Ready, it was before: PLEG"
    ),
    "the contract of an older release implies nothing at rest": same(
        CILIUM, node(unready="PLEG"), on_trial=False
    ),
    "the contract of an older release needs no report": same(CILIUM, node(STALE)),
    "a Node that was not Ready promises nothing": same(
        node(unready="PLEG"), node(unready="PLEG"), on_trial=False
    ),
    "the operator ignores Ready": same(
        node(), node(unready="PLEG"), amendments=BaselineAmendments(ignore=("node: Ready",))
    ),
    "the API server is away in a trial": unsure(
        node(), node(AWAY), "node: no answer", "workloads: no answer", "resources: no answer"
    ),
    "the API server is away at rest": same(node(), node(AWAY), on_trial=False),
    "the operator has turned the API server off": same(node(), node(None)),
    # --- DaemonSets and static pods
    "a pod runs and is not ready": elsewhere(with_pods(unready(CSI), ETCD, APP), CSI_UNREADY),
    "a pod waits for the end of the trial": same(
        node(),
        with_pods(behind_init(CSI), ETCD, APP),
        notes=("daemonset ns/csi waits for the end of the trial",),
    ),
    "the init container that would wait for the trial does not run": elsewhere(
        with_pods(behind_init(CSI, age=None), ETCD, APP), CSI_UNREADY
    ),
    "another init container does not end": elsewhere(
        with_pods(behind_init(CSI, is_gate=False), ETCD, APP), CSI_UNREADY
    ),
    "a pod has just failed": elsewhere(
        with_pods(down(CSI, "Error", last_end="Error"), ETCD),
        f"{CSI_UNREADY}: container main: Error",
    ),
    "a static pod crashes": elsewhere(
        with_pods(CSI, down(ETCD, "CrashLoopBackOff", last_end="Error")),
        "static ns/etcd is not ready, it was before: container main: CrashLoopBackOff",
    ),
    "a pod's readiness is left over from the boot before": elsewhere(
        with_pods(replace(CSI, containers=(PodContainer(name="main"),)), ETCD, APP), CSI_UNREADY
    ),
    "a pod is ready without any container": elsewhere(
        with_pods(replace(CSI, containers=()), ETCD, APP), CSI_UNREADY
    ),
    "a pod is ready between two crashes": elsewhere(
        with_pods(running(CSI, 119, restarts=3), ETCD),
        "daemonset ns/csi does not stay up, it did before",
    ),
    "one container of a pod is ready between two crashes": elsewhere(
        with_pods(joined(CSI, running(CSI, 60, restarts=3)), ETCD),
        "daemonset ns/csi does not stay up, it did before",
    ),
    "a container has crashed often, and is down": elsewhere(
        with_pods(joined(running(CSI, None, 5), CSI), ETCD), CSI_UNREADY
    ),
    "one container of a pod has just started": same(
        node(), *[with_pods(joined(CSI, running(CSI, 29)), ETCD)] * 4, node(), at=100
    ),
    "a second pod of a DaemonSet has just started": same(
        node(), with_pods(CSI, running(CSI, 1), ETCD)
    ),
    "a rollout has replaced one of two pods": same(
        node(),
        with_pods(unready(CSI), replace(unready(CSI), revision="r2"), ETCD),
        notes=("daemonset ns/csi is not ready, but its image or template has changed",),
    ),
    "a pod is not ready, and another has just started": elsewhere(
        with_pods(unready(CSI), running(ETCD, 1)), CSI_UNREADY, "static ns/etcd has just started"
    ),
    "a pod runs and waits for DNS, and its sidecar for the pod": same(
        node(),
        node(pods=(joined(unready(CSI), down(CSI, "PodInitializing")), ETCD), dns_service=NO_DNS),
    ),
    "a pod is not ready, and the runtime refuses other pods": elsewhere(
        with_pods(unready(CSI), ETCD, refused(APP)), CSI_UNREADY
    ),
    "a container that the runtime once refused runs now": elsewhere(
        with_pods(
            replace(unready(CSI), containers=(replace(CSI.containers[0], last_end="StartError"),)),
            ETCD,
        ),
        CSI_UNREADY,
    ),
    **{
        f"the kubelet says {reason}": same(with_pods(APP), with_pods(down(APP, reason)))
        for reason in ("ErrImageNeverPull", "RegistryUnavailable")
    },
    **{
        f"the kubelet says {reason}": worse(
            with_pods(APP),
            with_pods(down(APP, reason)),
            f"{NONE_STARTS}: container main: {reason}",
            at=130,
        )
        for reason in ("RunContainerError", "ContainerCannotRun")
    },
    "a pod has recovered from its crashes": same(node(), with_pods(running(CSI, 120, 3), ETCD)),
    "a pod has crashed twice": same(node(), with_pods(running(CSI, 30, 2), ETCD)),
    **{
        f"an init container {state}, after many attempts": same(
            node(),
            with_pods(
                replace(
                    CSI,
                    containers=(
                        PodContainer(name="init", is_lasting=False, restarts=5, age=age),
                        *CSI.containers,
                    ),
                ),
                ETCD,
            ),
        )
        for state, age in (("has ended", None), ("runs again", 60))
    },
    "a pod has to run for half a minute": same(
        node(), *[with_pods(running(CSI, 29), ETCD)] * 4, node(), at=100
    ),
    "at rest a young pod delays nothing": same(
        node(), with_pods(running(CSI, 1), ETCD), on_trial=False
    ),
    "a pod that is created again has to settle": same(
        node(), *[with_pods(ETCD)] * 2, node(), at=100
    ),
    "a DaemonSet was removed": same(
        node(), with_pods(ETCD), notes=("daemonset ns/csi has no pod on this node any more",)
    ),
    "a pinned DaemonSet was removed": elsewhere(
        with_pods(ETCD),
        "daemonset ns/csi has no pod on this node, it had before",
        amendments=BaselineAmendments(pin=("workload: daemonset ns/csi",)),
    ),
    "a bad rollout": same(
        node(),
        with_pods(replace(unready(CSI), revision="r2"), ETCD),
        notes=("daemonset ns/csi is not ready, but its image or template has changed",),
    ),
    "the registry is down": same(
        node(),
        with_pods(down(CSI, "ImagePullBackOff"), ETCD, down(APP, "ErrImagePull")),
        notes=("daemonset ns/csi waits for its image or its configuration (ImagePullBackOff)",),
    ),
    "a Secret was deleted": same(
        node(),
        with_pods(down(CSI, "CreateContainerConfigError", 'secret "a" not found'), ETCD),
        notes=(
            (
                "daemonset ns/csi waits for its image or its configuration "
                "(CreateContainerConfigError)"
            ),
        ),
    ),
    "the only DNS pod was drained from this node": same(
        node(),
        node(pods=(down(CSI, "CrashLoopBackOff", last_end="Error"), ETCD), dns_service=NO_DNS),
    ),
    "there is no DNS, which a pod in the host's network does not need": elsewhere(
        node(pods=(CSI, unready(ETCD)), dns_service=NO_DNS),
        "static ns/etcd is not ready, it was before",
    ),
    "there is no DNS, and its pod is on this node": elsewhere(
        node(pods=(unready(CSI), ETCD, replace(APP, is_dns=True)), dns_service=NO_DNS), CSI_UNREADY
    ),
    "there is no DNS, and the pod was never started": worse(
        node(),
        node(pods=(left_over(CSI, "Error"), ETCD), dns_service=NO_DNS),
        "no container of the pod network starts, 1 of its pods ran before: "
        f"ns/csi-x7k2p{UNSTARTED}",
        f"{CSI_UNREADY}{UNSTARTED}",
    ),
    "the cluster has no DNS Service": elsewhere(
        node(pods=(unready(CSI), ETCD), dns_service=None), CSI_UNREADY
    ),
    "a pod that was not ready promises nothing": same(
        with_pods(unready(CSI)), with_pods(unready(CSI))
    ),
    "a pod that had just started promises nothing": same(
        with_pods(running(CSI, 29)), with_pods(unready(CSI))
    ),
    "a pod that was in a crash loop promises nothing": same(
        with_pods(running(CSI, 60, 3)), with_pods(unready(CSI))
    ),
    "at rest a lost pod is a note": same(
        node(),
        with_pods(unready(CSI), ETCD),
        notes=(f"{CSI_UNREADY} (it was there earlier in this boot)",),
        on_trial=False,
    ),
    "at rest a pinned pod fails": elsewhere(
        with_pods(unready(CSI), ETCD),
        CSI_UNREADY,
        amendments=BaselineAmendments(pin=("workload: *csi",)),
        on_trial=False,
    ),
    "the operator ignores a DaemonSet": same(
        node(),
        with_pods(unready(CSI), ETCD),
        amendments=BaselineAmendments(ignore=("workload: *csi",)),
    ),
    # --- containers
    "one application is broken": same(node(), with_pods(CSI, ETCD, refused(APP))),
    "the runtime cannot start a DaemonSet's container": worse(
        node(), with_pods(refused(CSI), ETCD, APP), f"{CSI_UNREADY}{SECCOMP}", at=130
    ),
    "the runtime starts no application": worse(
        with_pods(ETCD, APP), with_pods(ETCD, refused(APP)), f"{NONE_STARTS}{SECCOMP}", at=130
    ),
    **{
        f"no sandbox starts for a container whose last end was {end}": worse(
            with_pods(APP), with_pods(left_over(APP, end)), f"{NONE_STARTS}{UNSTARTED}"
        )
        for end in ("Completed", "Unknown")
    },
    "the only container was started, and has failed": same(
        with_pods(APP), with_pods(down(APP, "Error", last_end="Error"))
    ),
    "a container that failed at the shutdown cannot be created": worse(
        with_pods(APP),
        with_pods(down(APP, "CreateContainerError", last_end="Error")),
        f"{NONE_STARTS}: container main: CreateContainerError",
    ),
    "one pod starts and another does not": same(
        with_pods(APP, pod("b", "")), with_pods(crashing(APP), refused(pod("b", "")))
    ),
    "the runtime refuses a container, and the cluster has no DNS": worse(
        with_pods(CSI),
        node(pods=(refused(CSI),), dns_service=NO_DNS),
        f"no container of the pod network starts, 1 of its pods ran before: ns/csi-x7k2p{SECCOMP}",
        f"{CSI_UNREADY}{SECCOMP}",
        at=130,
    ),
    "no sandbox starts": worse(
        with_pods(ETCD, APP),
        with_pods(ETCD, down(APP, "ContainerCreating")),
        f"{NONE_STARTS}: container main: ContainerCreating",
    ),
    "the runtime starts no sandbox at all, and so no agent": worse(
        with_pods(PROXY, APP).with_cni(agents=(agent("cilium-agent"), agent("kube-proxy"))),
        with_pods(left_over(PROXY, "Unknown"), left_over(APP, "Unknown")),
        "the container runtime starts no pod, not even ns/proxy-x7k2p in the host's network",
        "kube-proxy does not run, it did before",
        f"{NONE_STARTS}{UNSTARTED}",
        f"daemonset ns/proxy is not ready, it was before{UNSTARTED}",
    ),
    "no sandbox starts on a Node that says why": worse(
        with_pods(PROXY),
        node(pods=(left_over(PROXY, "Unknown"),), unready="container runtime is down"),
        "the Node is not Ready, it was before: container runtime is down",
        f"daemonset ns/proxy is not ready, it was before{UNSTARTED}",
    ),
    "only a pod in the host's network gets no sandbox": elsewhere(
        with_pods(CSI, left_over(ETCD, "Unknown"), APP),
        f"static ns/etcd is not ready, it was before{UNSTARTED}",
    ),
    **{
        f"the only pod in the host's network {why}": worse(
            with_pods(APP),
            with_pods(replace(left_over(PROXY, "Unknown"), **state), left_over(APP, "Unknown")),
            f"{NONE_STARTS}{UNSTARTED}",
        )
        for why, state in (
            ("waits for a volume", {"has_volumes": True}),
            ("was shut down", {"is_shut_down": True}),
        )
    },
    "a new pod in the host's network has no sandbox yet": same(
        with_pods(APP), with_pods(left_over(PROXY, "Unknown"))
    ),
    "only a pod is left that never ran": same(
        with_pods(ETCD, APP), with_pods(ETCD, refused(pod("new", "")))
    ),
    "a drained node has nothing to start": same(with_pods(ETCD, APP), with_pods(ETCD)),
    # --- resources
    "a GPU is lost": elsewhere(
        node(view(CSI, ETCD, gpus=7)), "7 of nvidia.com/gpu are allocatable, 8 before"
    ),
    "the resource is gone": elsewhere(
        node(resources=()), "0 of nvidia.com/gpu are allocatable, 8 before"
    ),
    "the driver takes minutes": same(node(), *[node(resources=())] * 5, node(), at=570),
    "there are more GPUs": same(node(), node(view(CSI, ETCD, gpus=9))),
    "at rest a lost GPU is a note": same(
        node(),
        node(resources=()),
        notes=(
            "0 of nvidia.com/gpu are allocatable, 8 before (it was there earlier in this boot)",
        ),
        on_trial=False,
    ),
    # --- the host
    "the kernel has oopsed": worse(
        replace(node(), host=HostState(kernel=(("tainted", 0),))),
        replace(node(), host=HostState(kernel=(("tainted", 128),))),
        "kernel oops in this boot (taint bit 7 is set): see «journalctl -k»",
        at=60,
    ),
    # --- the order of reasons
    "the runtime's refusal is named before what it explains": worse(
        node(),
        replace(with_pods(refused(CSI), ETCD, APP), gateways=()).less("links", "cilium_vxlan"),
        f"{CSI_UNREADY}{SECCOMP}",
        "link cilium_vxlan (vxlan) is gone or has no carrier",
        at=130,
    ),
}


@pytest.mark.parametrize("story", STORIES.values(), ids=STORIES)
def test_change_in_readiness_workloads_or_resources_gives_expected_verdict(story: Story) -> None:
    assert told(story) == expected(story)


def new_lines(learned: object) -> list[str]:
    old = {line for _, line in baseline_lines_with_subjects(learned_from(CILIUM))}
    return [line for _, line in baseline_lines_with_subjects(learned) if line not in old]


def test_baseline_lists_readiness_workloads_containers_and_resources() -> None:
    assert new_lines(learned_from(node())) == [
        "node: Ready",
        "workload: daemonset ns/csi",
        "workload: static ns/etcd",
        "containers: start",
        "resource: nvidia.com/gpu: 8",
    ]


def test_node_without_gpus_or_pods_adds_only_ready_line_to_baseline() -> None:
    assert new_lines(learned_from(node(view()))) == ["node: Ready"]


@pytest.mark.parametrize(("seen", "is_kept"), [(AWAY, True), (STALE, True), (None, False)])
def test_baseline_lines_are_kept_while_api_server_is_unavailable(
    seen: object, is_kept: bool
) -> None:
    old = learned_from(node())
    sample = NodeSample(network=CILIUM.network, cni=CILIUM.cni, modules=(), cluster=seen)
    assert with_non_network_items(learned_from(CILIUM), sample, old) == (
        old if is_kept else learned_from(CILIUM)
    )
    assert with_non_network_items(learned_from(CILIUM), sample, None) == learned_from(CILIUM)


def test_checks_without_baseline_lines_are_idle() -> None:
    for seen in (HEALTHY, AWAY):
        checks = build_cluster_checks(learned_from(CILIUM), seen, strict=set(CheckName))
        assert [check.idle for check in checks] == ["the baseline has nothing of the kind"] * 3


def test_cluster_checks_with_baseline_lines_are_not_idle() -> None:
    for learned in (node(), node(pods=(APP,)), node(pods=(ETCD,))):
        checks = build_cluster_checks(learned_from(learned), HEALTHY, strict=set(CheckName))
        assert [check.idle for check in checks] == [""] * 3


def test_unavailable_disabled_or_stale_cluster_data_is_not_counted_as_pass() -> None:
    away = build_cluster_checks(learned_from(node()), AWAY, strict=())
    assert away[0].untried == ("not tried: node: no answer",)
    off = build_cluster_checks(learned_from(node()), None, strict=set(CheckName))
    assert off[0].idle == "«node.enabled» is off"
    stale = build_cluster_checks(learned_from(node()), STALE, strict=set(CheckName))
    assert stale[1].reasons == (f"workloads: {NO_REPORT}",)


def test_just_started_pod_is_named_in_reason() -> None:
    checks = build_cluster_checks(
        learned_from(node()), view(running(CSI, 1), ETCD), strict=set(CheckName)
    )
    assert checks[1].reasons == ("daemonset ns/csi has just started",)


def test_workload_failure_is_clear_only_if_container_runtime_refused_it() -> None:
    checks = build_cluster_checks(
        learned_from(node()), view(refused(CSI), unready(ETCD), APP), strict=set(CheckName)
    )
    assert (checks[1].clear, checks[1].is_proof) == (("workload: daemonset ns/csi",), True)
    assert workloads(view(unready(CSI), joined(unready(CSI), refused(CSI)))).is_proof
    assert not workloads(view(crashing(CSI), ETCD)).is_proof


def workloads(seen: ClusterView) -> Check:
    return build_cluster_checks(learned_from(node()), seen, strict=set(CheckName))[1]


def after_init(one: NodePod, **init: object) -> NodePod:
    done = PodContainer(name="init", is_lasting=False, last_end="Completed", **init)
    return replace(one, containers=(done, *one.containers))


PROGRESS = {
    "a pull": ((pulling(CSI), unready(ETCD)), 8, True),
    "a pull after an init container": ((after_init(pulling(CSI)),), 8, True),
    "a pull for an init container": ((as_init(pulling(CSI)),), 8, True),
    "a pull after a reboot": ((replace(left_over(CSI, "Unknown"), has_sandbox=True),), 8, True),
    "a program that has ended": (
        (replace(left_over(CSI, "Completed"), has_sandbox=True),),
        8,
        False,
    ),
    "no sandbox": ((down(CSI, "ContainerCreating"),), 8, False),
    "an idle init container": ((replace(as_init(unready(CSI)), has_sandbox=True),), 8, False),
    "a build": ((building(CSI, 100),), 8, True),
    "a build in an init container": ((as_init(building(CSI), last_end="Completed"),), 8, True),
    "an idle pod": ((building(CSI, 99),), 8, False),
    "a build that has failed once": ((as_init(building(CSI), restarts=1),), 8, False),
    "an application's build": ((unready(CSI), building(APP)), 8, False),
    "a driver's download": ((unready(CSI), down(ETCD, "PodInitializing")), 0, True),
    "a driver's crash, for which others wait": ((crashing(CSI), unready(ETCD)), 0, False),
    "a driver that never starts": ((down(CSI, "ContainerCreating"),), 0, False),
}


@pytest.mark.parametrize(("pods", "gpus", "is_busy"), PROGRESS.values(), ids=PROGRESS)
def test_only_visible_work_gets_more_time(
    pods: tuple[NodePod, ...], gpus: int, is_busy: bool
) -> None:
    check = workloads(view(*pods, gpus=gpus))
    assert (check.answer, check.is_busy) == (CheckAnswer.FAIL, is_busy)


UNDER_CORDON = {
    "not ready": (unready(CSI), True),
    "exits": (joined(crashing(CSI), down(CSI, "PodInitializing")), True),
    "ready between crashes": (running(CSI, 40, 3), True),
    "waits in an init container": (as_init(unready(CSI)), True),
    "an init container has needed two attempts": (after_init(unready(CSI), restarts=1), True),
    "an init container fails": (as_init(crashing(CSI)), False),
    "an init container runs again": (as_init(unready(CSI), restarts=1), False),
    "builds": (building(CSI), False),
    "a sidecar is refused": (joined(unready(CSI), refused(CSI)), False),
    "has no sandbox": (down(CSI, "ContainerCreating"), False),
    "in the host's network": (replace(unready(CSI), in_host_network=True), False),
}
LEFT = "not tried: daemonset ns/csi is left to the soak: "


@pytest.mark.parametrize(("one", "is_left"), UNDER_CORDON.values(), ids=UNDER_CORDON)
def test_pod_that_waits_on_the_known_good_too_is_left_to_the_soak(
    one: NodePod, is_left: bool
) -> None:
    seen, names = view(one, ETCD, unready(APP)), (CSI.workload,)
    assert workloads(seen).answer is CheckAnswer.FAIL
    assert update_pods_checked_only_in_soak(seen, is_control=False) == ()
    assert update_pods_checked_only_in_soak(seen, is_control=True) == (names if is_left else ())
    again = workloads(replace(seen, left_to_soak=names))
    why = f"{LEFT}under the cordon it was not ready on the known-good either"
    assert (again.answer, again.untried) == (
        (CheckAnswer.PASS, (why,)) if is_left else (CheckAnswer.FAIL, ())
    )


def test_pod_that_gets_ready_under_the_cordon_is_judged_in_trials_again() -> None:
    seen = replace(HEALTHY, left_to_soak=(CSI.workload, "daemonset ns/logs"))
    assert update_pods_checked_only_in_soak(seen, is_control=False) == ("daemonset ns/logs",)


def test_drained_dns_counts_although_a_pod_tolerates_the_cordon() -> None:
    check = workloads(replace(view(unready(CSI), pulling(CSI), ETCD, APP), dns_service=NO_DNS))
    assert (check.reasons, check.untried) == ((), (f"{LEFT}the cluster's DNS has no ready pod",))


def test_running_workloads_must_stop_changing_only_during_trial() -> None:
    trial, rest = (
        build_cluster_checks(learned_from(node()), HEALTHY, strict=strict)[1]
        for strict in (set(CheckName), ())
    )
    assert (trial.state, rest.state) == ("daemonset ns/csi, static ns/etcd", "")
    assert not trial.may_recover


def test_baseline_promises_no_pod_network_if_all_pods_use_host_network() -> None:
    learned = learned_from(with_pods(ETCD))
    assert not learned.running_pods
    assert build_cluster_checks(learned, AWAY, strict=set(CheckName))[1].reasons == (
        "workloads: no answer",
    )


def test_failing_workload_and_resource_checks_are_marked_as_waiting() -> None:
    broken = replace(view(unready(CSI), ETCD), unready="PLEG")
    waiting = mark_pods_and_resources_as_awaited(
        build_cluster_checks(learned_from(node()), broken, strict=set(CheckName))
    )
    assert [check.waits for check in waiting] == [False, True, True]
    healthy = mark_pods_and_resources_as_awaited(
        build_cluster_checks(learned_from(node()), HEALTHY, strict=set(CheckName))
    )
    assert not any(check.waits for check in healthy)


def failing(name: str) -> tuple[Check, ...]:
    return (Check(name="node", answer=CheckAnswer.PASS), Check(name=name, answer=CheckAnswer.FAIL))


@pytest.mark.parametrize(
    ("seen", "last", "age", "on_trial", "is_due"),
    [
        (None, (), 0, False, True),
        (HEALTHY, (), 0, True, True),
        (HEALTHY, (), 600, False, False),
        (HEALTHY, failing("links")[:1], 600, False, False),
        (HEALTHY, failing("workloads"), 29, False, False),
        (HEALTHY, failing("workloads"), 30, False, True),
        (HEALTHY, failing("proof"), 30, False, True),
        (AWAY, (), 30, False, True),
        (replace(STALE, unready="PLEG"), (), 0, True, True),
        (STALE, failing("node"), 0, True, True),
        (STALE, (), 0, True, False),
    ],
)
def test_api_poll_repeats_only_during_trial_or_after_failure(
    seen: object, last: tuple[Check, ...], age: float, on_trial: bool, is_due: bool
) -> None:
    assert is_cluster_view_refresh_due(seen, last, age, on_trial=on_trial) is is_due


NOW = Timestamp("2026-03-01T12:00:00Z")
SHOP = replace(APP, application="shop", bound_at=add_seconds(NOW, -300))
YOUNG = replace(SHOP, bound_at=add_seconds(NOW, -299))
WORKING = Application(name="shop", revisions=("r1",), works=True, has_volumes=False)


@pytest.mark.parametrize(
    ("pods", "found"),
    [
        ((YOUNG,), ()),
        ((replace(unready(SHOP), ran_until=add_seconds(NOW, -299)),), (WORKING,)),
        (
            (replace(unready(SHOP), ran_until=add_seconds(NOW, -300)),),
            (replace(WORKING, works=False),),
        ),
        ((unready(SHOP),), (replace(WORKING, works=False),)),
        ((replace(SHOP, restarted_at=add_seconds(NOW, -599)),), (replace(WORKING, works=False),)),
        ((replace(SHOP, restarted_at=add_seconds(NOW, -600)),), (WORKING,)),
        (
            (unready(SHOP), replace(YOUNG, has_volumes=True)),
            (replace(WORKING, has_volumes=True),),
        ),
        (
            (SHOP, unready(replace(SHOP, revision="r2"))),
            (WORKING, replace(WORKING, revisions=("r2",), works=False)),
        ),
    ],
)
def test_usual_work_groups_pods(pods: tuple[NodePod, ...], found: tuple[Application, ...]) -> None:
    kured = replace(behind_init(pod("kured")), is_ready=True)
    csi = replace(CSI, bound_at=SHOP.bound_at)
    assert learn_usual_application_health(
        view(csi, unready(ETCD), kured, *pods), NOW
    ) == UsualApplicationHealth(
        at=NOW, applications=found, workloads=(ReadyWorkload(name=CSI.workload, revision="r1"),)
    )


def test_empty_node_remembers_its_applications_for_thirty_days() -> None:
    before, end = (
        learn_usual_application_health(view(SHOP, CSI), NOW),
        add_seconds(NOW, 30 * 86400),
    )
    last = add_seconds(end, -1)
    assert learn_usual_application_health(view(), last, before) == UsualApplicationHealth(
        at=NOW, applications=(WORKING,)
    )
    assert learn_usual_application_health(view(), end, before).applications == ()
    assert learn_usual_application_health(view(SHOP), last, before) == UsualApplicationHealth(
        at=last, applications=(replace(WORKING, is_steady=True),)
    )


def test_application_that_has_left_is_remembered_for_four_days() -> None:
    other = view(replace(SHOP, application="other"))
    before = learn_usual_application_health(
        view(SHOP, unready(replace(SHOP, application="broken"))), NOW
    )
    left = learn_usual_application_health(other, add_seconds(NOW, 1), before)
    assert left.remembered == ((WORKING.digest, add_seconds(NOW, 1)),)
    later = (
        learn_usual_application_health(other, add_seconds(NOW, 4 * 86400 + n), left)
        for n in (0, 1)
    )
    assert [list_application_results(one).get(WORKING.digest) for one in later] == [True, None]
    failing = view(unready(SHOP))
    assert not learn_usual_application_health(
        failing, NOW, replace(left, applications=())
    ).remembered


@pytest.mark.parametrize("is_steady", [True, False])
def test_restart_does_not_erase_whether_an_application_is_steady(is_steady: bool) -> None:
    work = UsualApplicationHealth(at=NOW, applications=(replace(WORKING, is_steady=is_steady),))
    for now in (NOW, add_seconds(NOW, 7 * 86400)):
        work = learn_usual_application_health(view(SHOP), now, work, add_seconds(now, -600))
    assert list_application_results(work)[WORKING.crash_digest] is is_steady


def test_node_remembers_the_last_512_applications() -> None:
    many = UsualApplicationHealth(at=NOW, remembered=tuple((str(n), NOW) for n in range(513)))
    assert learn_usual_application_health(view(), NOW, many).remembered == many.remembered[1:]


def ago(seconds: float) -> Timestamp:
    return add_seconds(NOW, -seconds)


def killed(age: float, since: float, run: float, restarts: int = 2) -> NodePod:
    crash = ContainerCrash(at=ago(since), after_seconds=run, restarts=restarts)
    return replace(SHOP, bound_at=ago(age), crash=crash)


@pytest.mark.parametrize(
    ("one", "uptime", "count"),
    [
        (SHOP, 9000, 0),
        (killed(1700, 100, 1000), 9000, 2),
        (killed(1699, 100, 1000), 9000, 1),
        (killed(9000, 100, 1000), 1699, 1),
        (killed(1700, 100, 1000, restarts=1), 9000, 1),
        (killed(9000, 1999, 1000), 9000, 2),
        (killed(9000, 2000, 1000), 9000, 0),
        (killed(9000, 100, 1000), 100, 0),
        (killed(90000, 100, 10800), 90000, 2),
        (killed(90000, 100, 10801), 90000, 0),
    ],
)
def test_recent_crashes_in_this_boot_are_counted(one: NodePod, uptime: float, count: int) -> None:
    assert count_recent_crashes(one, NOW, ago(uptime)) == count


@pytest.mark.parametrize(
    ("pods", "uptime", "is_steady"),
    [
        ((replace(SHOP, bound_at=ago(21600)), SHOP), 21600, True),
        ((replace(SHOP, bound_at=ago(21599)),), 21600, None),
        ((replace(SHOP, bound_at=ago(21600)),), 21599, None),
        ((unready(replace(SHOP, bound_at=ago(21600))),), 21600, None),
        ((killed(1e6, 4 * 86400 - 1, 86399), SHOP), 1e6, False),
        ((killed(1e6, 3600, 86400),), 1e6, True),
        ((killed(1e6, 4 * 86400, 86399),), 1e6, True),
        ((killed(1e6, 21601, 86399),), 21600, True),
    ],
)
def test_application_is_steady_after_six_hours_without_a_crash(pods, uptime, is_steady) -> None:
    work = update_known_workloads(
        KnownWorkloads(), view(*pods), "old", (), NOW, booted=ago(uptime)
    )
    assert list_application_results(work.usual).get(WORKING.crash_digest) is is_steady
    assert work.has_failing_application is not pods[0].is_ready


def test_crash_is_news_until_the_application_has_left() -> None:
    usual = learn_usual_application_health(view(killed(9000, 100, 1000), SHOP), NOW)
    assert KnownWorkloads(usual=usual).has_failing_application
    assert not KnownWorkloads(
        usual=learn_usual_application_health(view(), NOW, usual)
    ).has_failing_application


@pytest.mark.parametrize(
    ("task", "uptime", "works"),
    [(SHOP, 9, [True]), (YOUNG, 900, []), (unready(SHOP), 300, [False]), (unready(SHOP), 299, [])],
)
def test_task_counts_once_it_has_lasted_or_has_failed_in_this_boot(task, uptime, works) -> None:
    found = learn_usual_application_health(
        replace(view(), tasks=(task,)), NOW, None, ago(uptime)
    ).applications
    assert found == tuple(replace(WORKING, works=one, is_task=True) for one in works)


@pytest.mark.parametrize(
    ("uptime", "loop", "works"), [(101, "", True), (100, "", False), (101, ago(100), False)]
)
def test_only_a_proper_run_in_this_boot_gives_time_to_start_again(uptime, loop, works) -> None:
    one = replace(unready(SHOP), ran_until=ago(100), restarted_at=loop)
    assert list_application_results(
        learn_usual_application_health(view(one), NOW, None, ago(uptime))
    ) == {WORKING.digest: works}


def test_young_task_does_not_hide_those_that_have_failed() -> None:
    found = learn_usual_application_health(replace(view(), tasks=(YOUNG, unready(SHOP))), NOW)
    assert list_application_results(found) == {WORKING.digest: False}


def test_tasks_do_not_replace_the_applications_of_a_drained_node() -> None:
    tasks, task = replace(view(), tasks=(SHOP,)), replace(WORKING, is_task=True)
    usual = learn_usual_application_health(view(SHOP), NOW)
    assert learn_usual_application_health(tasks, NOW, usual) == usual
    mixed = replace(usual, applications=(WORKING, task))
    assert learn_usual_application_health(tasks, NOW, mixed) == mixed
    assert learn_usual_application_health(
        tasks, NOW, UsualApplicationHealth(at=NOW)
    ).applications == (task,)


def test_digest_of_an_application_is_the_same_in_each_release() -> None:
    assert list_application_results(learn_usual_application_health(view(SHOP), NOW)) == {
        "393cf127": True
    }
    assert list_application_results(None) == {}


def test_empty_node_forgets_which_revision_has_failed() -> None:
    after = learn_usual_application_health(
        view(), NOW, learn_usual_application_health(view(unready(SHOP)), NOW)
    )
    assert after.applications == (replace(WORKING, revisions=(), works=False),)
    assert not KnownWorkloads(usual=after).has_failing_application


def test_work_is_learned_in_service_and_kept_apart_from_that_of_the_boot_set_before() -> None:
    failing = view(unready(SHOP), replace(SHOP, application="other"))
    old = update_known_workloads(KnownWorkloads(), view(SHOP), "old", (), NOW)
    new = update_known_workloads(old, failing, "new", (), NOW)
    assert (old.before("new"), new.before("new")) == (
        learn_usual_application_health(view(SHOP), NOW),
    ) * 2
    assert [one.has_failing_application for one in (KnownWorkloads(), old, new)] == [
        False,
        False,
        True,
    ]
    assert update_known_workloads(new, failing, "new", (), NOW) == new
    for unusable in (None, replace(failing, is_cordoned=True)):
        assert update_known_workloads(old, unusable, "new", (), NOW) == old
    assert update_known_workloads(new, failing, "new", {"new"}, NOW) == replace(
        new, usual=old.usual
    )


NODE_AGENT = replace(SHOP, name="ns/a", application="ns/Server")


def with_agents(*agents: NodePod):
    return replace(view(), agents=agents)


HAD_AGENT = update_known_workloads(KnownWorkloads(), with_agents(NODE_AGENT), "old", (), NOW)


@pytest.mark.parametrize(
    ("agents", "names"),
    [
        ((), ["ns/a"]),
        ((NODE_AGENT,), ["ns/a"]),
        ((unready(NODE_AGENT),), ["ns/a"]),
        ((replace(NODE_AGENT, bound_at=ago(15)),), ["ns/a"]),
        ((replace(NODE_AGENT, name="ns/b"),), ["ns/b"]),
        ((unready(replace(NODE_AGENT, name="ns/b")),), ["ns/a"]),
        ((replace(NODE_AGENT, name="ns/b", application="ns/x"),), ["ns/b", "ns/a"]),
        ((replace(NODE_AGENT, name="ns/b", bound_at=ago(299)),), ["ns/a"]),
        ((replace(NODE_AGENT, name="ns/b", bound_at=ago(300)),), ["ns/b"]),
    ],
)
def test_agent_is_awaited_unless_a_successor_works(agents, names) -> None:
    after = update_known_workloads(HAD_AGENT, with_agents(*agents), "old", (), NOW)
    assert [one.name for one in after.usual.agents] == names


@pytest.mark.parametrize(
    ("running", "given_up", "seconds"),
    [("new", (), 1800), ("old", ("new",), 1800), ("next", (), 7200)],
    ids=["drain", "rollback", "update"],
)
def test_missing_agent_is_forgotten_after_a_time_in_service(running, given_up, seconds) -> None:
    known, counts = replace(HAD_AGENT, fingerprint="new", earlier=HAD_AGENT.usual), []
    for now in (ago(seconds), ago(1), NOW):
        known = update_known_workloads(known, with_agents(), running, given_up, now)
        counts.append(len(known.usual.agents))
    assert counts == [1, 1, 0]


@pytest.mark.parametrize(
    ("seen", "running"),
    [
        (None, "old"),
        (with_agents(replace(NODE_AGENT, bound_at=ago(600))), "old"),
        (with_agents(), "new"),
    ],
)
def test_wait_for_an_agent_begins_again_with_a_trial_its_return_or_an_update(seen, running):
    known = update_known_workloads(HAD_AGENT, with_agents(), "old", (), ago(1800))
    known = update_known_workloads(known, seen, running, (), ago(1))
    assert update_known_workloads(known, with_agents(), running, (), NOW).usual.agents


@pytest.mark.parametrize(("revision", "count"), [(SHOP.revision, 2), ("newer", 1)])
def test_agent_that_ran_beside_a_newer_one_is_not_awaited(revision: str, count: int) -> None:
    other = replace(NODE_AGENT, name="ns/b", revision=revision)
    both = update_known_workloads(
        KnownWorkloads(), with_agents(NODE_AGENT, other), "old", (), NOW, booted=ago(60)
    )
    after = update_known_workloads(both, with_agents(other), "old", (), NOW, booted=ago(60))
    assert len(after.usual.agents) == count


def test_agent_that_an_older_release_stored_as_load_is_forgotten() -> None:
    stored = learn_usual_application_health(replace(view(), tasks=(NODE_AGENT, SHOP)), NOW)
    after = learn_usual_application_health(with_agents(NODE_AGENT), NOW, stored)
    assert [one.name for one in after.applications] == [SHOP.application]


@pytest.mark.parametrize(("uptime", "works"), [(60, True), (61, False)])
def test_run_that_the_shutdown_of_a_short_boot_has_ended_is_no_crash_loop(uptime, works) -> None:
    restarted = view(replace(SHOP, restarted_at=ago(60)))
    (found,) = learn_usual_application_health(restarted, NOW, booted=ago(uptime)).applications
    assert found.works is works


def test_runtime_is_not_blamed_while_the_check_of_workloads_passes():
    seen = view(left_over(PROXY, "Unknown"))
    _, workloads, _ = build_cluster_checks(
        learned_from(with_pods(APP)), seen, strict=set(CheckName)
    )
    assert (workloads.answer, workloads.reasons) == (CheckAnswer.PASS, ())
