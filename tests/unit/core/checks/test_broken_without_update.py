"""Which failures of a boot without an update break the node, and when that is certain."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import pod, refused, view
from tests.unit.core.checks.host_states import SERVER, card, gpu
from tests.unit.core.checks.nodes import FLANNEL
from trialboot.core.baseline.baseline import NO_AMENDMENTS, learn_baseline, with_non_network_items
from trialboot.core.checks.broken_without_update import (
    extend_deadline_for_late_api_server,
    judge_if_boot_broke_node,
)
from trialboot.core.checks.compare_with_baseline import compare_with_baseline
from trialboot.core.checks.verdict_from_samples import SampledChecks, VerdictTimeLimits
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Check, CheckAnswer, Verdict

LIMITS = VerdictTimeLimits()
AGENT = Check(name="agents", answer=CheckAnswer.FAIL, reasons=("gone",), broken=("agent: a",))
DISK = replace(AGENT, name="raids", broken=("raid: md0",), clear=("raid: md0",))
LOCKUP = replace(AGENT, name="kernel", broken=("kernel: lockup",), conclusive=True)
OWN = {"agent: a", "kernel: lockup"}


def judge(checks, *, until=600, passed=(), earlier=None):
    samples = [
        SampledChecks(at=at, checks=earlier if earlier and at < until else checks)
        for at in range(until - 140, until + 1, 20)
    ]
    verdict = Verdict(outcome=Outcome.WORSE, reasons=("worse",), checks=checks)
    found = judge_if_boot_broke_node(verdict, samples, LIMITS, own=OWN, passed=passed)
    return found and ("bearable" if found.is_bearable else "broken")


@pytest.mark.parametrize(
    ("checks", "passed", "result"),
    [
        ((AGENT,), (), "broken"),
        ((AGENT, DISK), ("raids",), "broken"),
        ((AGENT,), ("agents",), "bearable"),
        ((replace(AGENT, is_runtime_only=True), DISK), (), "bearable"),
        ((LOCKUP,), (), "bearable"),
        ((replace(LOCKUP, is_proof=True),), (), "broken"),
    ],
)
def test_only_a_needed_thing_that_the_boot_lost_breaks_the_node(checks, passed, result):
    assert judge(checks, passed=passed) == result


@pytest.mark.parametrize("other", [DISK, LOCKUP])
def test_early_verdict_for_another_fault_gives_the_cni_its_time(other):
    assert judge((AGENT, other), until=180) is None


def test_visible_work_extends_that_time():
    pull = replace(AGENT, name="workloads", broken=("workload: w",), is_busy=True)
    assert judge((AGENT, pull)) is None


def test_fault_that_comes_and_goes_breaks_nothing():
    well = replace(AGENT, answer=CheckAnswer.PASS, broken=())
    assert judge((AGENT, DISK), earlier=(well, DISK)) == "bearable"


@pytest.mark.parametrize(
    ("deadline", "late", "extended"),
    [(600, 0, 600), (600, 500, 1100), (900, 500, 1200), (1300, 5, 1300)],
)
def test_late_api_server_extends_the_deadline_up_to_the_workers_limit(deadline, late, extended):
    assert (
        extend_deadline_for_late_api_server(replace(LIMITS, deadline=deadline), late).deadline
        == extended
    )


@pytest.mark.parametrize("passed", [(), ("devices",), ("workloads",), ("policy",)])
def test_loss_is_only_noted_by_a_check_that_has_passed_in_this_boot(passed):
    agent = pod("agent")
    well = NodeSample(
        network=FLANNEL.network,
        cni=FLANNEL.cni,
        modules=(),
        cluster=view(agent),
        host=SERVER,
        enforcers=("kube-router",),
    )
    baseline = learn_baseline(FLANNEL.network, at="", boot="b", kernel="6")
    baseline = with_non_network_items(baseline, well, None)
    host = replace(SERVER, devices=(card(""), card("", port=1), gpu()))
    seen = replace(well, cluster=view(refused(agent)), host=host, enforcers=())
    checks, _ = compare_with_baseline(baseline, seen, NO_AMENDMENTS, on_trial=True, passed=passed)
    failed = {check.name for check in checks if check.answer is CheckAnswer.FAIL}
    assert failed == {"devices", "workloads", "policy"} - {*passed}
