"""The plugin names the disruption budget that a node may not read."""

from dataclasses import replace

import pytest

from tests.unit.core.budget_samples import budget, pod
from tests.unit.features.fleet.kubectl.laptop import Laptop
from tests.unit.features.fleet.rules.clusters import RECOVERED, node
from trialboot.core.kubernetes.drain_blockers import DrainBlocker

PODS = ("pods", "--all-namespaces", "--field-selector=spec.nodeName=w1")
BUDGETS = ("poddisruptionbudgets", "--namespace=default")
STAYS = DrainBlocker(namespace="default", pod="web-1", why="no right", is_unexplained=True)


@pytest.mark.parametrize("line", ["status", "why w1"])
@pytest.mark.parametrize(
    ("listed", "said"),
    [
        ({PODS: [pod()], BUDGETS: [budget()]}, "kubectl -n default patch pdb keep"),
        ({PODS: [pod()], BUDGETS: []}, "no disruption budget protects it"),
        ({PODS: [pod()]}, "stays: no right"),
        ({}, "stays: no right"),
    ],
)
def test_blocker_is_explained_as_far_as_the_user_may_read(line, listed, said):
    laptop = Laptop("blocked_drain")
    laptop.nodes[0] = node("w1", replace(RECOVERED, returns="failed", blockers=(STAYS,)))
    laptop.listed = listed
    assert laptop.type(line) == 0
    assert said in " ".join(laptop.text.split())
