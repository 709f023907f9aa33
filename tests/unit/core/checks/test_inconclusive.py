"""Which failures are proof, which get more or less time, and which are left out."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.host_states import SERVER
from tests.unit.core.checks.nodes import FLANNEL, Node, agent, cni
from tests.unit.core.checks.samples import link, observation, route
from tests.unit.core.checks.stories import learned_from
from trialboot.core.baseline.baseline import (
    NO_AMENDMENTS,
    BaselineAmendments,
    BaselineCni,
    iter_baseline_items,
    with_non_network_items,
)
from trialboot.core.baseline.network_items import NodeLink, PolicyEnforcer
from trialboot.core.basic_host_facts import ApiServerContact, Unknown
from trialboot.core.checks.compare_with_baseline import compare_with_baseline
from trialboot.core.checks.network.active_proof import TARGETS
from trialboot.core.checks.network.baseline_comparison import build_comparison_context
from trialboot.core.checks.network.gateway_and_api_server import (
    excuse_control_plane_outage,
    mark_if_cause_may_be_external,
    mark_ping_loss_as_clear_failure,
)
from trialboot.core.checks.network.pings import (
    OTHER_NODES,
    PingGroup,
    baseline_names_of_ping_groups,
)
from trialboot.core.checks.network.running_agents import check_cni_agents, check_units_running
from trialboot.core.checks.preexisting_faults import (
    find_preexisting_faults,
    mark_items_as_not_tested,
)
from trialboot.core.checks.verdict_from_samples import (
    SampledChecks,
    VerdictTimeLimits,
    current_deadline,
    judge_fault_shared_with_known_good,
    judge_samples,
)
from trialboot.core.sample.network_facts import RoutingRule, Unit, UnitState
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Check, CheckAnswer, Verdict

LIMITS = VerdictTimeLimits()
LATE = Check(name="links", answer=CheckAnswer.FAIL, reasons=("late",), broken=("a",))
PROOF, BUSY = replace(LATE, is_proof=True), replace(LATE, is_busy=True)
NODE = replace(FLANNEL, host=SERVER).with_card(link("eth1")).plus(routes=(route("10.9.0.0/16"),))
SEEN = observation(NODE.network, cni=NODE.cni)
CONTRACT = replace(learned_from(NODE), policies=(PolicyEnforcer(name="kube-router"),))
POLICY, RAID = "policy: enforced by kube-router", CONTRACT.raids[0].subject
EGRESS = "reach: pod egress over IPv4"


def samples(checks: dict[int, Check]) -> list[SampledChecks]:
    return [SampledChecks(at=at, checks=(check,)) for at, check in checks.items()]


def worse(*broken: str, clear: tuple[str, ...] = ()) -> Verdict:
    names = {one: "policy" if one == POLICY else LATE.name for one in broken}
    checks = tuple(replace(LATE, name=names[one], broken=(one,), clear=clear) for one in broken)
    return Verdict(outcome=Outcome.WORSE, reasons=(), checks=checks, in_doubt=True)


@pytest.mark.parametrize(
    ("checks", "in_doubt"),
    [
        ({580: LATE, 600: LATE}, True),
        ({580: PROOF, 600: PROOF}, False),
        ({580: LATE, 600: PROOF}, True),
        ({40: replace(PROOF, conclusive=True)}, False),
        ({40: replace(LATE, conclusive=True)}, True),
        ({1180: BUSY, 1199: BUSY}, None),
        ({1180: BUSY, 1200: BUSY}, True),
        ({600: BUSY, 719: LATE}, None),
        ({600: BUSY, 720: LATE}, True),
        ({40: replace(BUSY, clear=("a",)), 160: replace(BUSY, clear=("a",))}, True),
    ],
)
def test_only_lasting_proof_ends_inconclusive_failure(
    checks: dict[int, Check], in_doubt: bool | None
) -> None:
    verdict = judge_samples(samples(checks), LIMITS)
    assert (verdict and verdict.in_doubt) is in_doubt


@pytest.mark.parametrize(("deadline", "extended"), [(100, 200), (900, 1200)])
def test_visible_work_doubles_the_deadline_up_to_a_limit(deadline: int, extended: int) -> None:
    assert current_deadline(samples({1: BUSY}), replace(LIMITS, deadline=deadline)) == extended


@pytest.mark.parametrize(
    ("checks", "fault", "usual", "ends"),
    [
        ({50: LATE, 90: LATE}, "a", 60, True),
        ({40: LATE, 89: LATE}, "a", 0, False),
        ({50: LATE, 90: LATE}, "a", 61, False),
        ({50: LATE, 90: LATE}, "b", 0, False),
        ({50: BUSY, 90: LATE}, "a", 0, False),
        ({50: replace(LATE, broken=("a", "b")), 51: LATE, 90: LATE}, "a", 0, False),
    ],
)
def test_shared_fault_ends_early(
    checks: dict[int, Check], fault: str, usual: int, ends: bool
) -> None:
    assert (
        bool(judge_fault_shared_with_known_good(samples(checks), LIMITS, {fault}, usual)) is ends
    )


@pytest.mark.parametrize(
    ("node", "is_proof"),
    [
        (NODE.changed("links", "eth0*", carrier=False), False),
        (NODE.mapped("links", lambda one: None if one.name == "eth0" else one), True),
        (NODE.mapped("links", lambda one: None if one.name == "eth1" else one), False),
    ],
)
def test_only_a_vanished_uplink_is_proof(node: Node, is_proof: bool) -> None:
    checks, _ = compare_with_baseline(
        CONTRACT, observation(node.network), NO_AMENDMENTS, on_trial=True
    )
    links = next(check for check in checks if check.name == "links")
    assert (links.answer, links.is_proof) == (CheckAnswer.FAIL, is_proof)


def test_refused_service_is_proof() -> None:
    units = (Unit(name="cni.service", state=UnitState.FAILED, restarts=3),)
    assert check_units_running(units, ["BPF program is too large"]).is_proof
    assert not check_units_running(units, []).is_proof


def test_absent_peers_are_no_clear_failure() -> None:
    lost = replace(LATE, name="proof", broken=(OTHER_NODES[0], EGRESS))
    for absent, clear in ((OTHER_NODES, (EGRESS,)), ((), lost.broken)):
        (marked,) = mark_ping_loss_as_clear_failure([lost], [], absent)
        assert marked == replace(lost, clear=clear, stops_work=clear)


@pytest.mark.parametrize(
    ("verdict", "elsewhere"),
    [
        (worse(*OTHER_NODES, POLICY), True),
        (worse(*OTHER_NODES, clear=OTHER_NODES), False),
        (worse(RAID), False),
    ],
)
def test_only_absent_peers_lie_elsewhere(verdict: Verdict, elsewhere: bool) -> None:
    assert mark_if_cause_may_be_external(verdict, None, CONTRACT, SEEN).elsewhere is elsewhere


@pytest.mark.parametrize(
    ("unit", "expected"), [("", (Outcome.UNSURE, False)), ("k3s.service", (Outcome.WORSE, True))]
)
def test_silent_api_server_excuses_no_exiting_kubelet(
    unit: str, expected: tuple[Outcome, bool]
) -> None:
    seen = replace(SEEN, cni=cni("flannel", agent("k3s-server", unit=unit)))
    verdict = excuse_control_plane_outage(
        worse(POLICY), ApiServerContact(address="a", answered=False), CONTRACT, seen
    )
    assert (verdict.outcome, verdict.in_doubt) == expected


@pytest.mark.parametrize(
    ("age", "error", "said", "clear"),
    [(29, "no cgroup", ": ⟦no cgroup⟧", ("agent: kubelet",)), (30, "", "", ())],
)
def test_exiting_kubelet_comes_first(
    age: int, error: str, said: str, clear: tuple[str, ...]
) -> None:
    kubelet = agent("kubelet", age=age, restarts=3, unit="kubelet.service", error=error)
    now = cni("flannel", agent("flanneld", age=0.0), kubelet)
    assert check_cni_agents(BaselineCni(agents=("flanneld", "kubelet")), now) == Check(
        name="agents",
        answer=CheckAnswer.FAIL,
        reasons=(
            f"kubelet.service exits again and again, restarted 3 times in this boot{said}",
            "flanneld does not run, it did before",
        ),
        broken=("agent: kubelet", "agent: flanneld"),
        clear=clear,
        stops_work=("agent: kubelet", "agent: flanneld"),
    )


UNENFORCED = "NetworkPolicy is not enforced, it was before: the rules of kube-router are gone"
ENFORCED = Check(name="policy", answer=CheckAnswer.PASS)


@pytest.mark.parametrize(
    ("enforcers", "on_trial", "expected"),
    [
        (("kube-router",), True, ENFORCED),
        ((), True, replace(LATE, name="policy", reasons=(UNENFORCED,), broken=(POLICY,))),
        (
            (),
            False,
            replace(ENFORCED, notes=(f"{UNENFORCED} (they were there earlier in this boot)",)),
        ),
        (
            Unknown("EPERM"),
            True,
            replace(ENFORCED, answer=CheckAnswer.NO_VERDICT, reasons=("network policy: EPERM",)),
        ),
    ],
)
def test_lost_policy_fails_a_trial(
    enforcers: tuple[str, ...] | Unknown, on_trial: bool, expected: Check
) -> None:
    seen = replace(SEEN, enforcers=enforcers)
    checks, _ = compare_with_baseline(CONTRACT, seen, NO_AMENDMENTS, on_trial=on_trial)
    assert [check for check in checks if check.name == "policy"] == [expected]
    renewed = with_non_network_items(learned_from(NODE), seen, CONTRACT)
    assert renewed.policies == (() if enforcers == () else CONTRACT.policies)


def test_only_the_nodes_own_extras_are_bearable() -> None:
    own = RoutingRule(
        family=2,
        priority=9,
        source="",
        destination="10.9.0.0/16",
        mark="",
        input_link="",
        table=9,
        action="lookup",
    )
    baseline = learned_from(replace(NODE, rules=(own,)))
    to_pods = replace(baseline.routes[0], destination="10.244.1.0/24", link="cni0")
    links = (*baseline.links, NodeLink(name="tap0", kind="tun", master="cni0"))
    baseline = replace(baseline, links=links, routes=(*baseline.routes, to_pods))
    case = build_comparison_context(
        baseline, NODE.network, BaselineAmendments(pin=("*10.0.0.0/24*",))
    )
    items = (*baseline.links, *baseline.routes, *baseline.rules, *baseline.sysctls)
    assert [x.subject for x in items if find_preexisting_faults(worse(x.subject), case)] == [
        "link: eth1",
        "route: 10.9.0.0/16 dev eth0 table 254",
        baseline.rules[0].subject,
    ]
    assert find_preexisting_faults(worse(EGRESS, TARGETS, "kernel: no oops"), case) == {EGRESS}
    assert find_preexisting_faults(worse(EGRESS, "reach: API Service over IPv4"), case) is None


def test_check_passes_only_if_all_its_faults_are_left_out() -> None:
    untried = ("not tried: a, because it was broken before the reboot",)
    nameless = replace(LATE, broken=())
    assert (
        mark_items_as_not_tested(LATE, {"b"}),
        mark_items_as_not_tested(nameless, {"b"}),
    ) == (LATE, nameless)
    again = mark_items_as_not_tested(replace(LATE, untried=("x",)), {"a"}, "y")
    assert again.untried == ("x", "not tried: a, because y")
    assert mark_items_as_not_tested(LATE, {"a"}) == Check(
        name="links", answer=CheckAnswer.PASS, untried=untried
    )
    both = replace(LATE, broken=("a", "b"))
    assert mark_items_as_not_tested(both, {"a"}) == replace(both, broken=("b",), untried=untried)


@pytest.mark.parametrize("group", PingGroup)
def test_which_lost_pings_are_proof_and_which_bearable(group: PingGroup) -> None:
    case = build_comparison_context(CONTRACT, NODE.network)
    for subject in baseline_names_of_ping_groups(group):
        (lost,) = mark_ping_loss_as_clear_failure(
            [replace(LATE, name="proof", broken=(subject,))], []
        )
        assert lost.is_proof is (group in {PingGroup.PODS, PingGroup.API})
        assert find_preexisting_faults(worse(subject), case) == (
            None if group is PingGroup.API else {subject}
        )


def test_policy_is_a_line_and_is_checked_only_where_expected() -> None:
    assert POLICY in [one.line for one in iter_baseline_items(CONTRACT)]
    checks, _ = compare_with_baseline(
        CONTRACT, SEEN, BaselineAmendments(ignore=(POLICY,)), on_trial=True
    )
    assert "policy" not in [check.name for check in checks]
