"""The command for a blocked drain loses no data, and stops no pod that works."""

from dataclasses import replace

import pytest

from trialboot.core.drain_blockers import DrainBlocker
from trialboot.report.blocked_drain_text import choose_drain_remedy, describe_blocked_drain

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


def test_event_is_never_cut_inside_its_command():
    long = replace(WEB, pod="p" * 253, budget="b" * 253, namespace="n" * 63, why="w " * 100)
    message = describe_blocked_drain([long] * 3)
    assert (len(message) <= 1024, message.endswith(choose_drain_remedy([long]).command)) == (
        True,
        True,
    )
