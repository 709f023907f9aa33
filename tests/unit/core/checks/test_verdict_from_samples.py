"""How soon a start is judged: each node whose parts come one by one, and agents that crash.

The times are those of the defaults, and a sample takes a moment.
"""

from collections.abc import Callable, Iterator
from random import Random

import pytest

from tests.unit.core.checks.nodes import ALL, CILIUM, Node
from tests.unit.core.checks.stories import SOUND, Story, checks_of, learned_from
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.running_agents import STEADY_SECONDS
from trialboot.core.checks.verdict_from_samples import (
    STANDING,
    SampledChecks,
    VerdictTimeLimits,
    judge_samples,
)
from trialboot.core.verdict import Check, CheckAnswer, Verdict

PATIENCE = VerdictTimeLimits()
INTERVAL, LOOK = 5.0, 0.5
"""Seconds between two samples, and for one of them."""
READY = 8.0
"""Uptime at which the kubelet of a fast node is ready."""
PARTS = ("links", "attachments", "routes", "rules", "neighbours", "tunnels", "sysctls")
Start = Callable[[float], Node]
"""Returns what a node shows at an uptime."""


def judged(learned: Node, start: Start) -> tuple[float, Verdict]:
    """Return the uptime of the verdict, and the verdict."""
    baseline, story = learned_from(learned), Story(learned=learned, shows=(), outcome=SOUND)
    at, known, samples = (
        PATIENCE.minimum_settle - PATIENCE.settle,
        set[str](),
        list[SampledChecks](),
    )
    while True:
        node = start(at)
        names = (
            {link.name for link in node.links} if not isinstance(node.links, Unknown) else set()
        )
        young = frozenset(names - known) if samples else frozenset[str]()
        known |= names
        at += LOOK
        samples.append(SampledChecks(at=at, checks=checks_of(baseline, node, story, young)))
        if verdict := judge_samples(samples, PATIENCE):
            return at, verdict
        at += INTERVAL


def coming(node: Node, whole: float, chance: Random) -> Start:
    """Let the parts of a node come by chance until it is whole.

    Its uplinks come within two minutes: after that they count as dead.
    """
    when = {part: [chance.uniform(0, whole) for _ in getattr(node, part)] for part in PARTS}
    uplinks = {route.link for route in node.routes if route.destination == "default"}
    when["links"] = [
        min(time, STANDING) if link.name in uplinks else time
        for link, time in zip(node.links, when["links"], strict=True)
    ]

    def start(at: float) -> Node:
        agents = node.with_agent(age=at - READY)
        return agents.mapped("links", lambda x: x) if at >= whole else _partly(agents, when, at)

    return start


def _partly(node: Node, when: dict[str, list[float]], at: float) -> Node:
    for part, times in when.items():
        there: Iterator[bool] = iter([time <= at for time in times])
        node = node.mapped(part, lambda one, there=there: one if next(there) else None)  # type: ignore[misc]
    return node


@pytest.mark.parametrize("name", ALL)
def test_healthy_node_is_judged_sound_within_40_seconds_of_ready(name: str) -> None:
    at, verdict = judged(ALL[name], lambda at: ALL[name].with_agent(age=at - READY))
    assert (verdict.outcome, verdict.reasons[0][:3]) == (SOUND, "all")
    assert at - READY < 40


@pytest.mark.deep
@pytest.mark.parametrize("name", ALL)
def test_slow_start_is_judged_sound_soon_after_network_is_complete(name: str) -> None:
    for seed in range(10):
        chance = Random(seed)  # noqa: S311  no secret
        whole = chance.uniform(READY, 300)
        at, verdict = judged(ALL[name], coming(ALL[name], whole, chance))
        assert (seed, verdict.outcome) == (seed, SOUND), verdict.reasons
        assert at < max(whole, READY + STEADY_SECONDS) + 40


def crashing(first: float, runs: float) -> Start:
    """Let Cilium's agent crash after each run, and the kubelet start it after longer pauses."""

    def start(at: float) -> Node:
        begins, restarts, pause = first, 0, 10.0
        while at >= begins + runs + pause:
            begins, restarts, pause = begins + runs + pause, restarts + 1, min(2 * pause, 300.0)
        age = at - begins
        return CILIUM.with_agent(age=age if 0 < age < runs else 0.0, restarts=restarts)

    return start


@pytest.mark.parametrize("runs", [5, 20, 25, 29])
@pytest.mark.parametrize("first", [6, 15, 18, 27])
def test_agent_crash_within_30_seconds_prevents_sound_verdict(first: int, runs: int) -> None:
    _, verdict = judged(CILIUM, crashing(first, runs))
    assert verdict.outcome is not SOUND


def lost_pings(at: float, *, is_early: bool, seconds_lost: float, name: str) -> SampledChecks:
    check = Check(
        name=name, answer=CheckAnswer.FAIL, broken=("a",), clear=() if is_early else ("a",)
    )
    early = frozenset("a" if is_early else "")
    return SampledChecks(at=at, checks=(check,), early=early, seconds_lost=seconds_lost)


@pytest.mark.parametrize(
    ("early", "clear", "seconds_lost", "name", "is_judged"),
    [
        ((30,), (60, 150), 0, "proof", True),
        ((30,), (60, 149), 0, "proof", False),
        ((30,), (60, 144), 6, "proof", True),
        ((30,), (60, 143), 6, "proof", False),
        ((30,), (60, 144), 6, "sysctls", False),
        ((30,), (60,), 200, "proof", False),
        ((30, 150), (), 0, "proof", False),
        ((30, 100), (60, 150), 0, "proof", False),
        ((91,), (121, 235), 6, "proof", False),
    ],
)
def test_first_seconds_of_a_quick_cni_and_the_last_round_count_towards_two_minutes(
    early, clear, seconds_lost: float, name: str, *, is_judged: bool
) -> None:
    samples = [
        lost_pings(at, is_early=at in early, seconds_lost=seconds_lost, name=name)
        for at in sorted((*early, *clear))
    ]
    assert (judge_samples(samples, PATIENCE) is not None) is is_judged
