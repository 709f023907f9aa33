"""What failed earlier in a boot passes only once something of its kind is seen whole."""

from collections.abc import Sequence
from dataclasses import replace

import pytest

from tests.unit.core.checks.samples import (
    BIRD,
    CONNECT,
    DEFAULT,
    ETH0,
    NETWORK,
    QUIET,
    RULE,
    baseline,
    link,
    observation,
    on,
    on_pods,
    route,
    rule,
    without,
)
from trialboot.core.baseline.baseline import NO_AMENDMENTS, BaselineAmendments
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.compare_with_baseline import compare_with_baseline
from trialboot.core.checks.failed_earlier_in_boot import (
    BrokenItem,
    broken_items_at_last_verdict,
    mark_undecided_if_failed_earlier,
)
from trialboot.core.checks.verdict_from_samples import (
    SampledChecks,
    VerdictTimeLimits,
    judge_samples,
)
from trialboot.core.sample.network_facts import Cni, CniAgent, Gateway, Network, Sysctl
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import MAX_REASONS, Check, CheckAnswer, Verdict

BARE = replace(NETWORK, attachments=without(NETWORK, *on_pods(1, 2, 3, 4, 5)).attachments)
NO_PODS = replace(BARE, links=(ETH0,))
ROLE = "pods: lxc*|skb|ingress|cil_from_container"
OPEN = f"failed earlier in this boot, and nothing of it is left to look at: {ROLE}"


def watch(
    *shows: Network, learned: Network = NETWORK, known: Sequence[BrokenItem] = (),
    amendments: BaselineAmendments = NO_AMENDMENTS,
) -> tuple[Verdict, tuple[BrokenItem, ...]]:  # fmt: skip
    """Watch a boot that shows each network for one sample, and the last until the deadline."""
    failures, samples = tuple(known), []
    for number, network in enumerate((*shows, *(shows[-1],) * 4)):
        checks, failures = compare_with_baseline(
            baseline(learned), observation(network), amendments, failures, on_trial=True
        )
        at = 600.0 + 10 * (number - len(shows) - 3)
        samples.append(SampledChecks(at=at, checks=checks))
    verdict = judge_samples(samples, VerdictTimeLimits())
    assert verdict
    return verdict, failures


def test_verdict_is_unsure_instead_of_sound_after_faulty_pod_is_deleted() -> None:
    verdict, failures = watch(BARE, BARE, NO_PODS)
    assert verdict.outcome is Outcome.UNSURE
    assert verdict.reasons == (OPEN, "no pod interface lxc* now, 5 before")
    assert failures == (BrokenItem("pods", ROLE),)


def test_healthy_pod_clears_earlier_pod_failure() -> None:
    verdict, failures = watch(BARE, BARE, NO_PODS, NETWORK)
    assert (verdict.outcome, failures) == (Outcome.SOUND, ())


def test_pod_fault_in_single_sample_is_not_remembered() -> None:
    assert watch(BARE, NO_PODS)[0].outcome is Outcome.SOUND


def test_new_failure_is_recorded_alongside_unresolved_earlier_failure() -> None:
    _, failures = watch(BARE, BARE, replace(NO_PODS, links=()))
    assert [one for one in failures if one.check in {"links", "pods"}] == [
        BrokenItem("links", "link: eth0"), BrokenItem("pods", ROLE)
    ]  # fmt: skip


def test_persistent_fault_is_worse_and_recorded_in_verdict() -> None:
    verdict, failures = watch(BARE)
    assert verdict.outcome is Outcome.WORSE
    assert broken_items_at_last_verdict(verdict) == failures == (BrokenItem("pods", ROLE),)
    assert broken_items_at_last_verdict(None) == ()


def test_earlier_failure_carries_over_to_later_verification_of_same_boot() -> None:
    worse, _ = watch(BARE)
    unsure, _ = watch(NO_PODS, known=broken_items_at_last_verdict(worse))
    assert (unsure.outcome, unsure.reasons[0]) == (Outcome.UNSURE, OPEN)
    again, _ = watch(NO_PODS, known=broken_items_at_last_verdict(unsure))
    assert again.reasons == unsure.reasons
    assert watch(NETWORK, known=broken_items_at_last_verdict(again))[0].outcome is Outcome.SOUND


def test_ignored_baseline_line_clears_earlier_failure() -> None:
    ignored = BaselineAmendments(ignore=("pods: *",))
    verdict, failures = watch(NO_PODS, known=(BrokenItem("pods", ROLE),), amendments=ignored)
    assert (verdict.outcome, failures) == (Outcome.SOUND, ())


BRIDGE = link("docker0", "bridge")
OF_IT = route("172.17.0.0/16", device="docker0")
IN_TABLE = route("default", device="docker0", table=7)
BY_TABLE = rule(7)
ON_IT = on("docker0", "ingress", "cil_from_netdev")
LASTING = Sysctl(name="net.ipv4.conf.eth0.forwarding", value="1")
NOWHERE = route("10.9.0.0/16", device="", kind="blackhole", table=9)
TO_NOWHERE = rule(9)
FROM_IT = rule(254, input_link="docker0")
SHOWN = Gateway(link="eth0", address="10.0.0.1", answers=True)
WHOLE = replace(
    NETWORK,
    links=(*NETWORK.links, BRIDGE),  # type: ignore[misc]
    routes=(DEFAULT, OF_IT, IN_TABLE, NOWHERE),
    rules=(RULE, BY_TABLE, FROM_IT, TO_NOWHERE),
    attachments=(*NETWORK.attachments, ON_IT),  # type: ignore[misc]
    gateways=(SHOWN,),
)


@pytest.mark.parametrize(
    ("check", "broken", "gone"),
    [
        ("roles", {"attachments": NETWORK.attachments}, {}),
        ("routes", {"routes": (DEFAULT, IN_TABLE, NOWHERE)}, {"routes": (DEFAULT, NOWHERE)}),
        ("rules", {"rules": (RULE, FROM_IT, TO_NOWHERE)}, {"routes": (DEFAULT, NOWHERE)}),
        ("rules", {"rules": (RULE, BY_TABLE, TO_NOWHERE)}, {}),
    ],
)
def test_removing_device_does_not_clear_its_earlier_failure(
    check: str, broken: dict[str, object], gone: dict[str, object]
) -> None:
    ill = replace(WHOLE, **broken)  # type: ignore[arg-type]
    away = replace(ill, links=NETWORK.links, **gone)  # type: ignore[arg-type]
    verdict, failures = watch(ill, ill, away, learned=WHOLE)
    assert verdict.outcome is Outcome.UNSURE
    assert check in {failure.check for failure in failures}
    assert watch(ill, ill, away, WHOLE, learned=WHOLE)[0].outcome is Outcome.SOUND
    assert watch(away, learned=WHOLE)[0].outcome is Outcome.SOUND, "it never failed in this boot"


@pytest.mark.parametrize(
    "lost",
    [
        {"routes": (DEFAULT, OF_IT, IN_TABLE)},
        {"rules": (RULE, BY_TABLE, FROM_IT)},
        {"attachments": without(WHOLE, CONNECT).attachments},
    ],
)
def test_failure_unrelated_to_a_device_clears_when_missing_item_returns(
    lost: dict[str, object],
) -> None:
    ill = replace(WHOLE, **lost)  # type: ignore[arg-type]
    assert watch(ill, learned=WHOLE)[0].outcome is Outcome.WORSE
    assert watch(ill, ill, WHOLE, learned=WHOLE)[0].outcome is Outcome.SOUND


def test_gateway_failure_clears_only_when_gateway_answers() -> None:
    silent = replace(WHOLE, gateways=(replace(SHOWN, answers=False),))
    forgotten = replace(WHOLE, gateways=())
    assert watch(silent, silent, forgotten, learned=WHOLE)[0].outcome is Outcome.UNSURE
    assert watch(silent, silent, forgotten, WHOLE, learned=WHOLE)[0].outcome is Outcome.SOUND


def test_failure_for_wrong_sysctl_value_is_not_cleared_when_sysctl_disappears() -> None:
    right = replace(NETWORK, sysctls=(LASTING,))
    wrong = replace(NETWORK, sysctls=(replace(LASTING, value="0"),))
    gone = replace(NETWORK, sysctls=())
    assert watch(wrong, wrong, gone, learned=right)[0].outcome is Outcome.UNSURE
    assert watch(wrong, wrong, right, learned=right)[0].outcome is Outcome.SOUND


def test_failure_for_lost_remote_routes_clears_when_they_return() -> None:
    many = tuple(route(f"10.{n}.0.0/24", protocol=BIRD) for n in range(3))
    learned = replace(NETWORK, routes=(DEFAULT, *many))
    lost = replace(NETWORK, routes=(DEFAULT,))
    assert watch(lost, lost, learned, learned=learned)[0].outcome is Outcome.SOUND


# --- agents -------------------------------------------------------------------------------------


def agent(age: float, restarts: int = 0) -> Cni:
    one = CniAgent(name="cilium-agent", age=age, restarts=restarts, image="")
    return Cni(configuration=None, agents=(one,))


def follow_agent(known: Sequence[BrokenItem], cni: Cni) -> tuple[Check, tuple[BrokenItem, ...]]:
    learned = baseline()
    learned = replace(learned, cni=replace(learned.cni, agents=("cilium-agent",)))
    seen = observation(cni=cni)
    checks, failures = compare_with_baseline(
        learned, seen, NO_AMENDMENTS, tuple(known), on_trial=True
    )
    return next(check for check in checks if check.name == "agents"), failures


def test_crash_loop_failure_clears_only_after_agent_stays_up() -> None:
    known: tuple[BrokenItem, ...] = ()
    for age in (5, 10):
        check, known = follow_agent(known, agent(age, restarts=4))
        assert (check.answer, check.may_recover) == (CheckAnswer.FAIL, True)
    check, known = follow_agent(known, agent(30))
    assert (check.answer, check.may_recover) == (CheckAnswer.NO_VERDICT, True)
    assert check.reasons == ("cilium-agent did not stay up earlier in this boot",)
    assert follow_agent(known, agent(120)) == (Check(name="agents", answer=CheckAnswer.PASS), ())


def test_agent_not_yet_started_is_not_remembered_as_failure() -> None:
    known: tuple[BrokenItem, ...] = ()
    for _ in range(3):
        check, known = follow_agent(known, QUIET)
        assert (check.answer, known) == (CheckAnswer.FAIL, ())
    assert follow_agent(known, agent(30))[0].answer is CheckAnswer.PASS


# --- many ---------------------------------------------------------------------------------------


def test_reasons_for_many_earlier_failures_are_truncated() -> None:
    many = [BrokenItem("pods", f"{number}") for number in range(MAX_REASONS + 1)]
    (found,) = mark_undecided_if_failed_earlier(
        (Check(name="pods", answer=CheckAnswer.PASS),), many
    )
    assert len(found.reasons) == MAX_REASONS + 1
    assert found.reasons[-1] == "... and 1 more of the check «pods»"
    assert len(found.broken) == MAX_REASONS + 1


def test_unreadable_links_do_not_clear_earlier_failure() -> None:
    blind = replace(NETWORK, links=Unknown("EPERM"))
    assert watch(blind, known=(BrokenItem("pods", ROLE),))[1] == (BrokenItem("pods", ROLE),)
