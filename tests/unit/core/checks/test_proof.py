"""Active proof: targets understood, and what was reached held against what was before."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.active_proof import (
    TARGETS,
    ProofResult,
    TargetResult,
    check_active_proof,
    fill_in_service_address,
    judge_each_traffic_kind,
    update_reachability_baseline,
)
from trialboot.core.checks.network.pings import Ping, PingGroup
from trialboot.core.settings.probe_targets import (
    ProbeAddress,
    ProbeMethod,
    ProbeTarget,
    parse_target,
)
from trialboot.core.verdict import Check, CheckAnswer

TCP, PING, GATEWAY, SERVICE = (
    ProbeMethod.TCP,
    ProbeMethod.PING,
    ProbeMethod.GATEWAY,
    ProbeMethod.SERVICE,
)


@pytest.mark.parametrize(
    ("text", "ways"),
    [
        ("gateway", (ProbeAddress(means=GATEWAY),)),
        ("service", (ProbeAddress(means=SERVICE),)),
        ("tcp://10.43.0.1:443", (ProbeAddress(means=TCP, address="10.43.0.1", port=443),)),
        ("tcp://[fd00::1]:443", (ProbeAddress(means=TCP, address="fd00::1", port=443),)),
        ("ping://10.0.0.1", (ProbeAddress(means=PING, address="10.0.0.1"),)),
        ("ping://[fd00::1]", (ProbeAddress(means=PING, address="fd00::1"),)),
        ("ping://[fd00:0::1]", (ProbeAddress(means=PING, address="fd00::1"),)),
        (
            "  tcp://10.0.0.1:4240   ping://10.0.0.2 ",
            (
                ProbeAddress(means=TCP, address="10.0.0.1", port=4240),
                ProbeAddress(means=PING, address="10.0.0.2"),
            ),
        ),
    ],
)
def test_valid_target_is_parsed(text: str, ways: tuple[ProbeAddress, ...]) -> None:
    assert parse_target(text) == ProbeTarget(text=" ".join(text.split()), ways=ways)


@pytest.mark.parametrize(
    ("text", "told"),
    [
        ("", "it is empty"),
        ("  ", "it is empty"),
        ("tcp", "'tcp' is not «gateway»"),
        ("tcp://node-2:443", "'tcp://node-2:443' is not «gateway»"),
        ("TCP://10.0.0.1:1", "is not «gateway»"),
        ("udp://10.0.0.1:53", "is not «gateway»"),
        ("tcp://10.0.0.1", "tcp takes a port from 1 to 65535"),
        ("tcp://10.0.0.1:0", "tcp takes a port"),
        ("tcp://10.0.0.1:65536", "tcp takes a port"),
        ("tcp://10.0.0.1:443/", "is not «gateway»"),
        ("ping://10.0.0.1:1", "ping takes none"),
        ("ping://10.0.0.256", "10.0.0.256"),
        ("ping://fd00::1", "'ping://***' is not"),
        ("tcp://10.0.0:1", "10.0.0"),
        ("gateway ping://x", "'ping://x' is not"),
    ],
)
def test_invalid_target_is_rejected_with_reason(text: str, told: str) -> None:
    with pytest.raises(ValueError, match=r".") as error:
        parse_target(text)
    assert told in str(error.value)


@given(st.text())
def test_arbitrary_text_parses_to_target_or_raises_value_error(text: str) -> None:
    try:
        target = parse_target(text)
    except ValueError:
        return
    assert target.ways


def test_service_target_is_expanded_to_its_address() -> None:
    told = ProbeAddress(means=TCP, address="10.43.0.1", port=443)
    target = parse_target("service ping://10.0.0.9")
    assert fill_in_service_address(target, told) == ProbeTarget(
        text="service ping://10.0.0.9 (10.43.0.1:443)",
        ways=(told, ProbeAddress(means=PING, address="10.0.0.9")),
    )
    assert fill_in_service_address(target, None) == target
    assert fill_in_service_address(parse_target("gateway"), told) == parse_target("gateway")


def proof(*pods: str, **reached: str) -> ProofResult:
    """Make a round: a target, and why it was not reached; empty where it was."""
    reaches = tuple(TargetResult(target=t, reached=not why, why=why) for t, why in reached.items())
    return ProofResult(pods=pods, reaches=reaches)


def check(
    answer: CheckAnswer, reasons: tuple[str, ...] = (), notes: tuple[str, ...] = ()
) -> Check:
    return Check(name="proof", answer=answer, reasons=reasons, notes=notes)


NOTHING = replace(check(CheckAnswer.PASS), idle="there is nothing to send packets to")
FROM_HEALTH = "a is not reached from 2 pods (lxc_health, lxc*)"
NOT_NOW = "b is not reached from 2 pods (lxc*): no answer"


@pytest.mark.parametrize(
    ("now", "before", "wanted"),
    [
        (None, ("a",), check(CheckAnswer.PASS)),
        (proof("lxc*", a=""), ("a",), check(CheckAnswer.PASS)),
        (proof("lxc*", a=""), None, check(CheckAnswer.PASS)),
        (proof(), ("a",), NOTHING),
        (proof("lxc*"), ("a",), NOTHING),  # a pod without an address yet, or no target
        (
            proof("lxc*", "lxc*", a="", b="no answer"),
            ("a", "b"),
            check(CheckAnswer.FAIL, (f"{NOT_NOW}; it was on the last sound boot",)),
        ),
        (
            proof("lxc*", "lxc*", a="", b="no answer"),
            ("a",),
            check(CheckAnswer.PASS, notes=(f"{NOT_NOW}; and was not before",)),
        ),
        (
            proof("lxc*", "lxc*", b="no answer"),
            None,
            check(CheckAnswer.PASS, notes=(f"{NOT_NOW}; and was not before",)),
        ),
        (proof("lxc*", a=""), Unknown("torn"), check(CheckAnswer.PASS)),
        (
            proof("lxc*", "lxc*", b="no answer"),
            Unknown("torn"),
            check(
                CheckAnswer.NO_VERDICT, (f"{NOT_NOW}; whether it was before is not known: torn",)
            ),
        ),
        (
            Unknown("killed"),
            ("a",),
            check(CheckAnswer.NO_VERDICT, ("the pings and probes have no result: killed",)),
        ),
        (
            proof("lxc_health", "lxc*", a="No route to host"),
            ("a",),
            check(
                CheckAnswer.FAIL,
                (f"{FROM_HEALTH}: No route to host; it was on the last sound boot",),
            ),
        ),
    ],
)
def test_only_previously_reached_targets_can_fail_active_proof(
    now: ProofResult | Unknown | None, before: tuple[str, ...] | Unknown | None, wanted: Check
) -> None:
    assert check_active_proof(now, before) == wanted


def test_baseline_stores_reached_targets_and_is_kept_if_node_has_no_pods() -> None:
    assert update_reachability_baseline(proof("lxc*", b="", a="", c="no answer"), ("old",)) == (
        "a",
        "b",
    )
    assert update_reachability_baseline(proof(), ("old",)) == ("old",)


# --- an answer for each kind of packet --------------------------------------------------------

PODS = "reach: own pods over IPv4"


def sent(*, gateway: bool, pod: bool) -> ProofResult:
    return ProofResult(
        pods=("lxc*",),
        reaches=(
            TargetResult(target="gateway", reached=gateway),
            TargetResult(target="never", reached=False),
        ),
        pings=(Ping(group=PingGroup.PODS, family="IPv4", names=("coredns",), answered=pod),),
    )


BEFORE = update_reachability_baseline(sent(gateway=True, pod=True), ())


@pytest.mark.parametrize(
    ("proof", "before", "answers"),
    [
        (sent(gateway=True, pod=True), BEFORE, (CheckAnswer.PASS, CheckAnswer.PASS)),
        (sent(gateway=False, pod=True), BEFORE, (CheckAnswer.FAIL, CheckAnswer.PASS)),
        (sent(gateway=True, pod=False), BEFORE, (CheckAnswer.PASS, CheckAnswer.FAIL)),
        (sent(gateway=True, pod=False), None, (CheckAnswer.PASS, CheckAnswer.NO_VERDICT)),
        (
            sent(gateway=True, pod=False),
            Unknown("torn"),
            (CheckAnswer.PASS, CheckAnswer.NO_VERDICT),
        ),
    ],
)
def test_each_probe_group_fails_only_if_it_succeeded_before(
    proof: ProofResult,
    before: tuple[str, ...] | Unknown | None,
    answers: tuple[CheckAnswer, CheckAnswer],
) -> None:
    assert judge_each_traffic_kind(proof, before) == dict(
        zip((TARGETS, PODS), answers, strict=True)
    )


def test_no_traffic_is_judged_when_nothing_was_sent() -> None:
    assert judge_each_traffic_kind(ProofResult(pods=()), BEFORE) == {}
