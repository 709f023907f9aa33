"""A check passes only if it has tried all that it should; the verdict says what was not tried."""

from dataclasses import replace

from tests.unit.core.checks.samples import ETH0, NETWORK, baseline
from trialboot.core.basic_host_facts import BootId, empty_if_unknown
from trialboot.core.check_table import CheckName, describe_check
from trialboot.core.checks.compare_with_baseline import build_network_checks
from trialboot.core.checks.network.baseline_comparison import build_comparison_context
from trialboot.core.checks.verdict_from_samples import (
    SampledChecks,
    VerdictTimeLimits,
    judge_samples,
    mark_untested_checks,
)
from trialboot.core.sample.network_facts import Gateway, Network, Sysctl
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import (
    BrokenItemFinding,
    Check,
    CheckAnswer,
    Verdict,
    had_nothing_to_check,
    make_check,
)
from trialboot.features.load_test.rules.result import Accepted, RefusedProgram

HERE, BEFORE = BootId("this"), BootId("before")
TAKEN, NO = Accepted(), RefusedProgram(program="p", error="E2BIG", log=("too large",))


def judged(network: Network, learned: Network = NETWORK, *, may_get_pods: bool = True) -> Verdict:
    """Judge a network that does not change from the first minute to the deadline."""
    checks = build_network_checks(
        build_comparison_context(baseline(learned), network, may_get_pods=may_get_pods)
    )
    samples = [SampledChecks(at=at, checks=checks) for at in (570.0, 600.0)]
    verdict = judge_samples(samples, VerdictTimeLimits())
    assert verdict
    return mark_untested_checks(verdict)


def answers(verdict: Verdict) -> dict[str, CheckAnswer]:
    return {
        check.name: check.answer
        for check in verdict.checks
        if check.answer is not CheckAnswer.PASS
    }


def test_check_without_baseline_lines_is_idle_not_passed() -> None:
    verdict = judged(NETWORK)
    passed, idle = verdict.reasons
    assert passed == f"{len(verdict.checks) - len(answers(verdict))} checks passed, none failed"
    assert idle.startswith(f"{len(answers(verdict))} had nothing to look at: neighbours, gateway")
    assert all(
        had_nothing_to_check(check) for check in verdict.checks if check.name in answers(verdict)
    )
    assert {*verdict.notes} == {"the baseline has nothing of the kind"}


def test_absent_pods_are_reported_as_not_tried_instead_of_passed() -> None:
    verdict = judged(replace(NETWORK, links=(ETH0,)))
    assert verdict.outcome is Outcome.SOUND
    assert verdict.reasons[1] == "not tried: no pod interface lxc* now, 5 before"
    found = next(check for check in verdict.checks if check.name == "pods")
    assert (found.answer, found.reasons) == (CheckAnswer.NO_VERDICT, verdict.reasons[1:2])
    assert "no pod interface lxc* now, 5 before" not in verdict.notes


def test_drained_node_reports_pod_check_as_not_tried() -> None:
    verdict = judged(replace(NETWORK, links=(ETH0,)), may_get_pods=False)
    assert verdict.outcome is Outcome.SOUND
    assert answers(verdict)["pods"] is CheckAnswer.NO_VERDICT
    assert verdict.reasons[1] == ("not tried: pods: none of the pod network is bound to this node")


def test_unprobed_gateway_is_reported_as_not_tried() -> None:
    asked = replace(NETWORK, gateways=(Gateway(link="eth0", address="10.0.0.1", answers=True),))
    assert "gateway" not in answers(judged(asked, asked))
    found = judged(NETWORK, asked)
    assert found.reasons[1] == (
        "not tried: gateway: nothing is there now of what the baseline has"
    )
    silent = replace(asked, gateways=(Gateway(link="eth0", address="10.0.0.1", answers=False),))
    assert answers(judged(silent, silent))["gateway"] is CheckAnswer.NO_VERDICT


def test_sysctl_check_passes_when_only_sysctls_of_removed_link_are_gone() -> None:
    more = (
        *empty_if_unknown(NETWORK.sysctls),
        Sysctl(name="net.ipv4.conf.x.forwarding", value="1"),
    )
    assert "sysctls" not in answers(judged(NETWORK, replace(NETWORK, sysctls=more)))


def test_every_check_has_description_and_unknown_check_uses_its_name() -> None:
    assert all(describe_check(check) != check for check in CheckName)
    assert describe_check("tomorrow") == "tomorrow"


def test_verdict_still_says_all_checks_passed_if_no_check_is_idle() -> None:
    checks = tuple(Check(name=name, answer=CheckAnswer.PASS, notes=("n",)) for name in "ab")
    sound = Verdict(outcome=Outcome.SOUND, reasons=("all 2 checks passed",), checks=checks)
    assert mark_untested_checks(sound) == replace(sound, notes=("n", "n"))


def test_marking_untested_checks_keeps_reasons_of_worse_verdict() -> None:
    off = Check(name="proof", answer=CheckAnswer.PASS, idle="it is off")
    fails = Check(name="load", answer=CheckAnswer.FAIL, reasons=("r",), untried=("x",))
    worse = Verdict(outcome=Outcome.WORSE, reasons=("refused",), checks=(off, fails))
    found = mark_untested_checks(worse)
    assert (found.outcome, found.reasons) == (Outcome.WORSE, ("refused",))
    assert found.checks == (
        Check(name="proof", answer=CheckAnswer.NO_VERDICT, notes=("it is off",)),
        replace(fails, untried=()),
    )


def test_silent_gateway_is_reported_before_the_failures_that_it_explains() -> None:
    names = (CheckName.NODE, CheckName.PROOF, CheckName.CLUSTER, CheckName.GATEWAY)
    checks = tuple(make_check(name, [BrokenItemFinding(name, f"{name} fails")]) for name in names)
    samples = [SampledChecks(at=at, checks=checks) for at in (570.0, 600.0)]
    verdict = judge_samples(samples, VerdictTimeLimits())
    assert verdict
    assert verdict.reasons == tuple(f"{name} fails" for name in reversed(names))
