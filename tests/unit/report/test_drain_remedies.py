"""The command for a blocked drain loses no data, and stops no pod that works."""

from dataclasses import replace

import pytest

from trialboot.core.kubernetes.drain_blockers import DrainBlocker
from trialboot.report.advice.blocked_drain_text import choose_drain_remedy, describe_blocked_drain

WEB = DrainBlocker(
    namespace="shop", pod="web-1", budget="web", is_ready=False, is_replaceable=True
)
LOG = replace(WEB, pod="log-0", budget="log", is_replaceable=False)
ALLOW = (
    """kubectl -n shop patch pdb web -p '{"spec":{"unhealthyPodEvictionPolicy":"AlwaysAllow"}}'"""
)


@pytest.mark.parametrize(
    ("blockers", "command"),
    [
        ([WEB], ALLOW),
        ([LOG, WEB], ALLOW),
        ([WEB, replace(LOG, budget="web")], "kubectl -n shop describe pdb web"),
        ([replace(WEB, is_ready=True)], "kubectl -n shop describe pdb web"),
        ([LOG], "kubectl -n shop describe pdb log"),
        ([replace(LOG, is_among_broken=True)], "trialboot may-reboot && systemctl reboot"),
        ([replace(WEB, budget="", is_among_broken=True)], "kubectl -n shop describe pod web-1"),
    ],
)
def test_always_allow_is_offered_only_for_broken_pods_without_data(blockers, command):
    assert choose_drain_remedy(blockers).command == command


AGENT = DrainBlocker(
    namespace="storage", pod="manager-1", budget="manager", agent_of="longhorn.io"
)


@pytest.mark.parametrize("agent", [AGENT, replace(AGENT, budget="", is_unexplained=True)])
def test_advice_for_longhorns_agent_speaks_of_volumes(agent):
    todo, command, _ = choose_drain_remedy([agent])
    assert ("do not delete" in todo, "last healthy replica" in todo) == (True, True)
    assert "node-drain-policy to allow-if-replica-is-stopped" in todo
    assert command == "kubectl -n storage get volumes.longhorn.io,replicas.longhorn.io"


def test_another_agent_is_neither_to_be_deleted_nor_given_a_replica():
    todo, command, _ = choose_drain_remedy([replace(AGENT, agent_of="example.org")])
    assert ("do not delete" in todo, "replica" in todo) == (True, False)
    assert command == "kubectl -n storage describe pod manager-1"


def test_agent_that_is_broken_or_ending_is_treated_as_other_pods_are():
    assert choose_drain_remedy([replace(AGENT, is_ready=False, is_among_broken=True)]).is_for_node
    assert choose_drain_remedy([replace(AGENT, budget="")]).todo == "find out what holds that pod"


def test_event_is_never_cut_inside_its_command():
    long = replace(WEB, pod="p" * 253, budget="b" * 253, namespace="n" * 63, why="w " * 100)
    message = describe_blocked_drain([long] * 3)
    assert (len(message) <= 1024, message.endswith(choose_drain_remedy([long]).command)) == (
        True,
        True,
    )
