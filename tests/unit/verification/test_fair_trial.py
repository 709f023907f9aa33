"""A change is not blamed for what was broken before it, nor for nodes that are away."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.core.checks.cluster_views import unready, view
from tests.unit.core.checks.host_states import SERVER, kernel
from tests.unit.core.checks.nodes import agent, cni
from tests.unit.core.checks.samples import route
from tests.unit.core.trial.samples import GOOD
from tests.unit.verification.simulated_node import APP, K3S, PINGS, PROXY, WELL, Moment, learned
from trialboot.core.checks.network.active_proof import TargetResult
from trialboot.core.checks.network.pings import DNS_PODS, OTHER_NODES, PingGroup
from trialboot.core.status_enums import Outcome

SOUND, WORSE = Outcome.SOUND, Outcome.WORSE
FIREWALL = Moment(silent=(PingGroup.EGRESS,))
NO_PEERS = Moment(silent=(PingGroup.NODES,))
BEFORE = "not tried: {}, because it was broken before the reboot"


def test_old_fault_is_not_tried_and_does_not_fail_the_soak(tmp_path: Path) -> None:
    node = learned(tmp_path)
    assert [node.verify(FIREWALL).outcome for _ in range(2)] == [WORSE, WORSE]
    node.boot()
    verdict = node.verify(FIREWALL)
    assert (verdict.outcome, verdict.reasons[1]) == (
        SOUND,
        BEFORE.format("reach: pod egress over IPv4"),
    )
    assert node.verify(FIREWALL).outcome is SOUND


def test_removed_route_leaves_the_baseline_while_agents_are_young(tmp_path: Path) -> None:
    node = learned(tmp_path, Moment(K3S.plus(routes=(route("10.9.0.0/16"),))))
    assert node.verify().outcome is WORSE
    node.boot()
    young = Moment(replace(K3S, cni=cni("flannel", agent("k3s-agent", age=60.0))))
    assert [node.verify(young).outcome for _ in range(2)] == [SOUND, SOUND]


def test_new_fault_counts_beside_an_old_one(tmp_path: Path) -> None:
    node = learned(tmp_path)
    node.verify(FIREWALL)
    node.boot()
    verdict = node.verify(Moment(silent=(PingGroup.EGRESS, PingGroup.API)))
    assert (verdict.outcome, verdict.in_doubt) == (WORSE, False)
    node.boot(GOOD)
    assert node.verify(FIREWALL).outcome is SOUND


@pytest.mark.parametrize("then", [WELL, Moment(silent=(PingGroup.EGRESS, PingGroup.API))])
def test_fault_counts_if_it_was_cured_or_the_node_did_not_work(
    tmp_path: Path, then: Moment
) -> None:
    node = learned(tmp_path)
    node.verify(FIREWALL)
    node.verify(then)
    node.boot()
    assert node.verify(FIREWALL).outcome is WORSE


def test_fault_that_came_with_a_boot_is_never_old(tmp_path: Path) -> None:
    node = learned(tmp_path)
    node.boot(GOOD)
    node.verify(FIREWALL)
    node.boot()
    assert node.verify(FIREWALL).outcome is WORSE


def test_oops_is_never_old_and_does_not_freeze_the_baseline(tmp_path: Path) -> None:
    node, no_proxy = learned(tmp_path), replace(K3S, cluster=view(unready(PROXY), APP))
    oops = Moment(replace(no_proxy, host=replace(SERVER, kernel=kernel(7))))
    node.verify(oops)
    node.boot()
    assert [s for check in node.verify(oops).checks for s in check.broken] == ["kernel: no oops"]


@pytest.mark.parametrize(("lost", "outcome"), [("a", SOUND), ("ab", WORSE)])
def test_targets_are_left_out_one_by_one(tmp_path: Path, lost: str, outcome: Outcome) -> None:
    def without(names: str) -> Moment:
        return Moment(reaches=tuple(TargetResult(target=x, reached=x not in names) for x in "ab"))

    node = learned(tmp_path, without(""))
    node.verify(without("a"))
    node.boot()
    assert node.verify(without(lost)).outcome is outcome


def test_trial_waits_for_peers_that_still_boot(tmp_path: Path) -> None:
    node = learned(tmp_path)
    node.boot()
    assert node.verify(lambda at: NO_PEERS if at < 300 else WELL).outcome is SOUND


def test_absent_peers_do_not_make_a_node_worse_at_rest(tmp_path: Path) -> None:
    verdict = learned(tmp_path).verify(NO_PEERS)
    assert (verdict.outcome, verdict.reasons[1]) == (
        SOUND,
        f"not tried: {OTHER_NODES[0]}, because none answers, and none is known to be up",
    )


def test_silent_peer_with_a_ready_pod_is_not_absent(tmp_path: Path) -> None:
    pings = (*PINGS, replace(PINGS[0], names=("n2", DNS_PODS)))
    verdict = learned(tmp_path, Moment(pings=pings)).verify(replace(NO_PEERS, pings=pings))
    assert (verdict.outcome, verdict.in_doubt, verdict.elsewhere) == (WORSE, True, False)


def test_policy_controller_may_start_late_but_must_start(tmp_path: Path) -> None:
    node = learned(tmp_path)
    node.boot()
    assert node.verify(lambda at: Moment(enforcers=()) if at < 300 else WELL).outcome is SOUND
    node.boot()
    assert node.verify(Moment(enforcers=())).outcome is WORSE


def test_policy_controller_that_was_turned_off_fails_no_trial(tmp_path: Path) -> None:
    node = learned(tmp_path)
    assert node.verify(Moment(enforcers=())).outcome is SOUND
    node.boot()
    assert node.verify(Moment(enforcers=())).outcome is SOUND
