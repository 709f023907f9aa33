"""A check passes only if it has tried all that it should; the verdict says what was not tried."""

from dataclasses import replace

from tests.unit.core.verify.samples import ETH0, NETWORK, contract
from trialboot.core.facts import BootId
from trialboot.core.verify.check_name import CheckName, about
from trialboot.core.verify.checks import network_checks
from trialboot.core.verify.comparison import case_of
from trialboot.core.verify.facts import Gateway, Network, Sysctl, or_empty
from trialboot.core.verify.judging import Patience, Sample, judge_samples, with_true_answers
from trialboot.core.verify.verdict import Check, CheckAnswer, Verdict, is_idle
from trialboot.core.words import Outcome
from trialboot.features.load_test.rules.result import Accepted, RefusedProgram

HERE, BEFORE = BootId("this"), BootId("before")
TAKEN, NO = Accepted(), RefusedProgram(program="p", error="E2BIG", log=("too large",))


def judged(network: Network, learned: Network = NETWORK, *, may_get_pods: bool = True) -> Verdict:
    """Judge a network that does not change from the first minute to the deadline."""
    checks = network_checks(case_of(contract(learned), network, may_get_pods=may_get_pods))
    samples = [Sample(at=at, checks=checks) for at in (570.0, 600.0)]
    verdict = judge_samples(samples, Patience())
    assert verdict
    return with_true_answers(verdict)


def answers(verdict: Verdict) -> dict[str, CheckAnswer]:
    return {
        check.name: check.answer
        for check in verdict.checks
        if check.answer is not CheckAnswer.PASS
    }


def test_what_a_network_never_had_is_not_called_passed() -> None:
    verdict = judged(NETWORK)
    passed, idle = verdict.reasons
    assert passed == f"{len(verdict.checks) - len(answers(verdict))} checks passed, none failed"
    assert idle.startswith(f"{len(answers(verdict))} had nothing to look at: neighbours, gateway")
    assert all(is_idle(check) for check in verdict.checks if check.name in answers(verdict))
    assert {*verdict.notes} == {"the contract promises nothing of the kind"}


def test_pods_that_did_not_come_are_told_and_do_not_pass() -> None:
    verdict = judged(replace(NETWORK, links=(ETH0,)))
    assert verdict.outcome is Outcome.SOUND
    assert verdict.reasons[1] == "not tried: no pod interface lxc* now, 5 before"
    found = next(check for check in verdict.checks if check.name == "pods")
    assert (found.answer, found.reasons) == (CheckAnswer.NO_VERDICT, verdict.reasons[1:2])
    assert "no pod interface lxc* now, 5 before" not in verdict.notes


def test_a_drained_node_says_that_it_saw_no_pod() -> None:
    verdict = judged(replace(NETWORK, links=(ETH0,)), may_get_pods=False)
    assert verdict.outcome is Outcome.SOUND
    assert answers(verdict)["pods"] is CheckAnswer.NO_VERDICT
    assert verdict.reasons[1] == ("not tried: pods: none of the pod network is bound to this node")


def test_a_gateway_that_nobody_has_asked_is_told() -> None:
    asked = replace(NETWORK, gateways=(Gateway(link="eth0", address="10.0.0.1", answers=True),))
    assert "gateway" not in answers(judged(asked, asked))
    found = judged(NETWORK, asked)
    assert found.reasons[1] == (
        "not tried: gateway: nothing is there now of what the contract promises"
    )
    silent = replace(asked, gateways=(Gateway(link="eth0", address="10.0.0.1", answers=False),))
    assert answers(judged(silent, silent))["gateway"] is CheckAnswer.NO_VERDICT


def test_what_has_gone_with_its_link_leaves_the_rest_to_look_at() -> None:
    more = (*or_empty(NETWORK.sysctls), Sysctl(name="net.ipv4.conf.x.forwarding", value="1"))
    assert "sysctls" not in answers(judged(NETWORK, replace(NETWORK, sysctls=more)))


def test_each_check_has_words_and_one_of_another_release_its_name() -> None:
    assert all(about(check) != check for check in CheckName)
    assert about("tomorrow") == "tomorrow"


def test_all_checks_pass_where_each_has_looked_at_something() -> None:
    checks = tuple(Check(name=name, answer=CheckAnswer.PASS, notes=("n",)) for name in "ab")
    sound = Verdict(outcome=Outcome.SOUND, reasons=("all 2 checks passed",), checks=checks)
    assert with_true_answers(sound) == replace(sound, notes=("n", "n"))


def test_a_verdict_that_is_not_sound_keeps_its_reasons() -> None:
    off = Check(name="proof", answer=CheckAnswer.PASS, idle="it is off")
    fails = Check(name="load", answer=CheckAnswer.FAIL, reasons=("r",), untried=("x",))
    worse = Verdict(outcome=Outcome.WORSE, reasons=("refused",), checks=(off, fails))
    found = with_true_answers(worse)
    assert (found.outcome, found.reasons) == (Outcome.WORSE, ("refused",))
    assert found.checks == (
        Check(name="proof", answer=CheckAnswer.NO_VERDICT, notes=("it is off",)),
        replace(fails, untried=()),
    )
