"""What a dead end of a boot is, and what only looks like one."""

from dataclasses import replace

import pytest

from tests.unit.core.changed import BAD_FILE
from tests.unit.core.checks.cluster_views import down, left_over, pod, pulling, unready, view
from tests.unit.core.checks.nodes import FLANNEL, Node, cni
from tests.unit.core.checks.stories import learned_from
from trialboot.core.baseline.baseline import NO_AMENDMENTS, BaselineAmendments
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.compare_with_baseline import compare_with_baseline
from trialboot.core.checks.dead_ends import (
    find_mute_uplinks,
    find_stuck_checks,
    has_reached_dead_end,
    may_boot_be_slow,
    without_remembered_gateways,
)
from trialboot.core.checks.verdict_from_samples import SampledChecks, VerdictTimeLimits
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.core.sample.network_facts import Gateway, NodeSample
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Check, CheckAnswer, Verdict

PROXY, APP = pod("proxy", in_host_network=True), pod("app", "")
WELL = replace(FLANNEL, cluster=view(PROXY, APP))
REMEMBERED = replace(WELL, cluster=Unknown("away"), unanswered_links=("eth0",))
MUTE = REMEMBERED.changed("gateways", answers=False)


def sample(node: Node) -> NodeSample:
    return NodeSample(network=node.network, cni=node.cni, modules=(), cluster=node.cluster)


def samples(*times: float, **found: str) -> list[SampledChecks]:
    """Return samples that all have the same findings."""
    names = {field: frozenset({name}) for field, name in found.items()}
    return [replace(SampledChecks(at=at, checks=()), **names) for at in times]  # type: ignore[arg-type]


UPLINKS = {
    "the gateway's lookup has failed": (WELL, MUTE, 60, True),
    "the gateway was not asked yet": (WELL, replace(MUTE, gateways=()), 0, True),
    "the gateway is only remembered": (WELL, REMEMBERED, 20, True),
    "its answer may have expired unseen": (WELL, REMEMBERED, 20.5, False),
    "there is no cluster": (WELL, replace(MUTE, cluster=None), 5, True),
    "it has no carrier yet": (WELL, MUTE.changed("links", "eth0", carrier=False), 5, False),
    "the API server answers": (WELL, replace(MUTE, cluster=WELL.cluster), 5, False),
    "another neighbour answers": (WELL, replace(MUTE, unanswered_links=()), 5, False),
    "another link is idle": (WELL, replace(MUTE, unanswered_links=("cni0",)), 5, False),
    "the gateway never answered": (WELL.changed("gateways", answers=False), MUTE, 5, False),
}


@pytest.mark.parametrize(("before", "now", "pause", "is_mute"), UPLINKS.values(), ids=UPLINKS)
def test_uplink_is_mute_if_nobody_answers_on_it(
    before: Node, now: Node, pause: float, is_mute: bool
) -> None:
    found = find_mute_uplinks(learned_from(before), NO_AMENDMENTS, sample(now), pause)
    assert found == ({"eth0"} if is_mute else set())


def test_uplink_of_an_ignored_gateway_is_not_mute() -> None:
    ignored = BaselineAmendments(ignore=("gateway: *",))
    assert not find_mute_uplinks(learned_from(WELL), ignored, sample(MUTE), 5)


@pytest.mark.parametrize(
    ("node", "times", "answers"),
    [
        (REMEMBERED, (10, 40), False),
        (REMEMBERED, (10.5, 40), True),
        (REMEMBERED, (), True),
        (replace(REMEMBERED, unanswered_links=()), (10, 40), True),
    ],
)
def test_remembered_gateway_is_silent_after_half_a_minute(
    node: Node, times: tuple[float, ...], answers: bool
) -> None:
    other = Gateway(link="eth1", address="10.1.0.1", answers=True)
    network = node.plus(gateways=(other,)).network
    found = without_remembered_gateways(network, samples(*times, mute_uplinks="eth0"))
    assert found == node.changed("gateways", answers=answers).plus(gateways=(other,)).network


def test_unknown_gateways_stay_unknown() -> None:
    network = replace(WELL, gateways=Unknown("EPERM")).network
    assert without_remembered_gateways(network, []) == network


def unstarted(one: NodePod, **more: bool) -> NodePod:
    return replace(left_over(one, "Unknown"), **more)  # type: ignore[arg-type]


def uncreated(one: NodePod) -> NodePod:
    return replace(down(one, "CreateContainerError", "apparmor_parser failed"), has_sandbox=True)


def not_ready(*pods: NodePod) -> ClusterView:
    return replace(view(*pods), unready="cni plugin not initialized")


NOTHING_STARTS = view(unstarted(PROXY), unstarted(APP))
AWAITS_MOUNTS = unstarted(PROXY, awaits_mounts=True)
HOST_POD = pod("logs", "", in_host_network=True)
VIEWS: dict[str, tuple[ClusterView | Unknown | None, str]] = {
    "all is well": (WELL.cluster, ""),
    "the API server is away": (Unknown("away"), ""),
    "no pod gets a sandbox": (NOTHING_STARTS, "workloads"),
    "the same on a drained node": (view(unstarted(PROXY)), "workloads"),
    "CRI-O may be pulling": (replace(NOTHING_STARTS, hides_sandboxes=True), ""),
    "the host's pod waits for a Secret": (view(AWAITS_MOUNTS, unstarted(APP)), ""),
    "another does not": (view(AWAITS_MOUNTS, unstarted(HOST_POD)), "workloads"),
    "another was shut down": (view(AWAITS_MOUNTS, unstarted(HOST_POD, is_shut_down=True)), ""),
    "another waits for a volume": (view(AWAITS_MOUNTS, unstarted(HOST_POD, has_volumes=True)), ""),
    "the host's pod pulls its image": (view(pulling(PROXY), unstarted(APP)), ""),
    "pods wait for their CNI": (view(PROXY, unstarted(APP)), ""),
    "no container is created": (view(PROXY, uncreated(APP), unstarted(pod("b", ""))), "workloads"),
    "one container is not created": (view(uncreated(PROXY), APP, uncreated(pod("b", ""))), ""),
    "not Ready, and all has started": (not_ready(PROXY, unready(APP)), "node"),
    "not Ready, and a pod of the host starts": (not_ready(PROXY, unready(HOST_POD), APP), ""),
    "the kubelet has not reported": (replace(not_ready(PROXY), is_of_this_boot=False), ""),
}


def list_stuck(node: Node, before: Node = WELL) -> frozenset[str]:
    baseline = learned_from(before)
    checks, _ = compare_with_baseline(baseline, sample(node), NO_AMENDMENTS, on_trial=True)
    return find_stuck_checks(checks, baseline, node.cluster)


@pytest.mark.parametrize(("cluster", "stuck"), VIEWS.values(), ids=VIEWS)
def test_check_is_stuck_if_the_kubelet_waits_for_nothing(
    cluster: ClusterView | Unknown | None, stuck: str
) -> None:
    assert list_stuck(replace(WELL, cluster=cluster)) == ({stuck} if stuck else set())


@pytest.mark.parametrize(("revision", "stuck"), [("r1", {"workloads"}), ("r2", set())])
def test_replaced_pod_of_a_daemonset_on_a_drained_node_is_judged_as_the_pod_before(
    revision: str, stuck: set[str]
) -> None:
    agent, other = pod("agent"), pod("other")
    successor = uncreated(replace(agent, uid="new", revision=revision))
    after = view(PROXY, successor, unstarted(other, has_volumes=True))
    before = replace(WELL, cluster=view(PROXY, agent, other))
    assert list_stuck(replace(WELL, cluster=after), before) == stuck


def test_node_is_not_stuck_while_an_agent_of_the_host_has_yet_to_start() -> None:
    assert not list_stuck(replace(WELL, cluster=not_ready(PROXY, APP), cni=cni("flannel")))


def test_node_is_not_stuck_while_a_daemonset_has_no_pod_yet() -> None:
    before = replace(WELL, cluster=view(PROXY, pod("cni", in_host_network=True)))
    assert not list_stuck(replace(WELL, cluster=not_ready(PROXY)), before)


ENDS = {
    "stuck": (samples(20, 140, stuck="node"), True),
    "not for long": (samples(21, 140, stuck="node"), False),
    "with a break": (samples(20, stuck="node") + samples(80) + samples(140, stuck="node"), False),
    "in two ways": (samples(20, stuck="node") + samples(140, stuck="workloads"), False),
    "mute": (samples(20, 140, mute_uplinks="eth0"), True),
    "failed firmware": (samples(20, 140, lost_devices="0000:00:03.0"), True),
    "that of another device": (samples(20, 140, lost_devices="eth1"), False),
}


@pytest.mark.parametrize(("seen", "is_reached"), ENDS.values(), ids=ENDS)
def test_dead_end_stands_for_two_minutes(seen: list[SampledChecks], is_reached: bool) -> None:
    assert has_reached_dead_end(seen, [BAD_FILE], counts_uplink=True) is is_reached


def test_mute_uplink_need_not_count() -> None:
    assert not has_reached_dead_end(ENDS["mute"][0], [], counts_uplink=False)


@pytest.mark.parametrize(
    ("limits", "usual", "server_delay", "may_be_slow"),
    [
        (VerdictTimeLimits(), 100, 120, False),
        (VerdictTimeLimits(minimum_settle=10, settle=10, deadline=300), 0, 0, False),
        (VerdictTimeLimits(deadline=601), 0, 0, True),
        (VerdictTimeLimits(settle=21), 0, 0, True),
        (VerdictTimeLimits(minimum_settle=41), 0, 0, True),
        (VerdictTimeLimits(), 101, 0, True),
        (VerdictTimeLimits(), 0, 121, True),
    ],
)
def test_what_says_that_a_boot_may_be_slow(
    limits: VerdictTimeLimits, usual: float, server_delay: float, may_be_slow: bool
) -> None:
    found = may_boot_be_slow(limits, 150, usual=usual, server_delay=server_delay, before=None)
    assert found is may_be_slow


@pytest.mark.parametrize(("failed", "may_be_slow"), [("cluster", True), ("links", False)])
def test_boot_may_be_slow_after_a_verdict_without_the_api_server(
    failed: str, may_be_slow: bool
) -> None:
    check = Check(name=failed, answer=CheckAnswer.FAIL)
    before = Verdict(outcome=Outcome.WORSE, reasons=(), checks=(check,))
    found = may_boot_be_slow(VerdictTimeLimits(), 150, usual=0, server_delay=0, before=before)
    assert found is may_be_slow
