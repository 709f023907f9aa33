"""No change is tried before there is a baseline, and it is told until when one waits for that."""

from dataclasses import replace
from datetime import datetime, timezone

import pytest

from tests.unit.core.checks.nodes import CALICO, CILIUM, FLANNEL, agent, cni
from tests.unit.core.checks.stories import learned_from
from trialboot.core.baseline.baseline import Baseline
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.no_baseline_reason import NoBaselineReason
from trialboot.core.checks.wait_for_baseline import (
    explain_why_no_baseline_learned,
    has_pod_network,
    is_cni_replaced,
    why_update_awaits_baseline,
)
from trialboot.core.sample.network_facts import Cni, CniConfiguration
from trialboot.core.status_enums import WAITS_FOR_BASELINE

NOW = datetime(2026, 1, 1, 12, 0, 30, tzinfo=timezone.utc)
CILIUM_HERE = CILIUM.cni.configuration
BROKEN = Unknown("it is not JSON")
YOUNG = NoBaselineReason(why="too young", seconds=9.0, until="12:05 UTC")
NEXT = f"{WAITS_FOR_BASELINE}: there is none yet, and the next sound verdict learns one"
UNTIL = f"{WAITS_FOR_BASELINE} until 12:05 UTC at least: "
NEEDS_ONE = "a trial needs a baseline of this node, and there is none yet: "
LOST = (
    "this node's baseline is lost (damaged): «trialboot contract --forget» has the "
    "next sound verdict learn it again"
)


@pytest.mark.parametrize(
    ("here", "items"),
    [
        (Cni(configuration=None, agents=()), False),
        (Cni(configuration=None, agents=Unknown("EPERM")), False),
        (Cni(configuration=None, agents=(agent("kubelet"),)), True),  # it has not joined yet
        (Cni(configuration=BROKEN, agents=()), True),
        (cni("bridge"), True),
    ],
)
def test_pod_network_is_expected_if_cni_config_or_kubelet_exists(
    here: Cni, *, items: bool
) -> None:
    assert has_pod_network(here) is items


@pytest.mark.parametrize(
    ("agents", "expected"),
    [
        ((), NoBaselineReason(why="w")),
        ((agent("a"),), NoBaselineReason(why="w")),
        ((agent("a", age=300.0),), NoBaselineReason(why="w")),
        (
            (agent("a"), agent("b", age=60.0), agent("c", age=90.0)),
            NoBaselineReason(why="w", seconds=240.0, until="12:05 UTC"),
        ),
        (
            (agent("b", age=299.0, restarts=2), agent("a", restarts=9)),
            NoBaselineReason(why="w", seconds=1.0, until="12:01 UTC"),
        ),
        (
            (agent("b", age=0.0, restarts=3),),
            NoBaselineReason(why="w, and is restarted again and again", seconds=300.0),
        ),
    ],
)
def test_reason_for_missing_baseline_says_how_long_to_wait_for_new_agents(
    agents: tuple[object, ...], expected: NoBaselineReason
) -> None:
    assert (
        explain_why_no_baseline_learned("w", Cni(configuration=None, agents=agents), NOW)
        == expected
    )  # type: ignore[arg-type]


def of(node: object) -> tuple[Baseline, ...]:
    return (learned_from(node),)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("now", "replaced"),
    [
        (CALICO.cni, True),
        (CILIUM.cni, False),
        (replace(CALICO.cni, agents=(agent("kubelet"), agent("cilium-agent"))), False),
        (replace(CALICO.cni, agents=(agent("kubelet"), agent("kube-proxy"))), True),
        (replace(CALICO.cni, agents=Unknown("EPERM")), False),
        (replace(CALICO.cni, configuration=BROKEN), False),
    ],
)
def test_cni_counts_as_replaced_only_once_its_agents_are_gone(now: Cni, *, replaced: bool) -> None:
    both = replace(
        CILIUM.cni, agents=(agent("kubelet"), agent("kube-proxy"), agent("cilium-agent"))
    )
    assert is_cni_replaced(learned_from(replace(CILIUM, cni=both)), now) is replaced


@pytest.mark.parametrize(
    ("agents", "has_pods", "replaced"),
    [(("k3s-server",), True, False), (("k3s-server",), False, True), ((), True, True)],
)
def test_cni_whose_folder_was_not_found_before_is_no_new_one(agents, has_pods, replaced) -> None:
    unseen = Cni(configuration=None, agents=tuple(map(agent, agents)))
    baseline = learned_from(replace(FLANNEL, cni=unseen))
    if not has_pods:
        baseline = replace(baseline, pod_ports=(), pod_routes=(), pod_roles=())
    assert is_cni_replaced(baseline, cni("flannel", agent("k3s-server"))) is replaced


STATES: dict[
    str,
    tuple[
        tuple[Baseline, ...] | Unknown | None,
        CniConfiguration | Unknown | None,
        NoBaselineReason | Unknown | None,
        str,
    ],
] = {
    "a host without a CNI": (None, None, None, ""),
    "freshly installed": (
        None, CILIUM_HERE, None, NEXT
    ),
    "its agents are young": (
        None, CILIUM_HERE, YOUNG, f"{UNTIL}there is none yet, for too young"
    ),
    "it has not joined yet": (
        None, None, NoBaselineReason(why="not Ready"), f"{NEEDS_ONE}not Ready"
    ),
    "why is not known": (None, None, BROKEN, f"{NEEDS_ONE}it is not JSON"),
    "the operator has forgotten it": (
        (), CILIUM_HERE, None, NEXT
    ),
    "lost": (Unknown("damaged"), None, None, LOST),
    "learned": (of(CILIUM), CILIUM_HERE, None, ""),
    "learned, and its agents are young again": (of(CILIUM), CILIUM_HERE, YOUNG, ""),
    "learned, and the configuration cannot be read now": (of(CILIUM), BROKEN, YOUNG, ""),
    "learned, and the configuration is gone": (of(CILIUM), None, None, ""),
    "another CNI replaces it": (
        of(CALICO), CILIUM_HERE, YOUNG, f"{UNTIL}the last one is older than its CNI, for too young"
    ),
}  # fmt: skip


@pytest.mark.parametrize("name", STATES)
def test_trial_waits_until_pod_network_has_current_baseline(name: str) -> None:
    baselines, configuration, unlearned, why = STATES[name]
    until = "12:05 UTC" if why.startswith(UNTIL) else ""
    wait = (why, why.startswith(WAITS_FOR_BASELINE), until)
    assert why_update_awaits_baseline(baselines, configuration, unlearned) == wait
