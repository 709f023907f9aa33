"""A real API server refuses exactly the evictions that trialboot, by reading, expects it to."""

import pytest

from tests.system.kubeserver import KubeServer
from tests.system.twins import Real
from tests.unit.core.budget_samples import ALLOWED, REFUSED
from trialboot.core.kubernetes.disruption_budgets import parse_budgets
from trialboot.core.kubernetes.pods_in_drain import (
    LastingCordon,
    find_blockers,
    parse_pods_in_drain,
)

PODS = "/api/v1/namespaces/default/pods"
BUDGETS = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
LATER = "2999-01-01T00:00:00Z"


@pytest.mark.parametrize("name", [*REFUSED, *ALLOWED])
def test_blockers_are_the_pods_whose_eviction_is_refused(kube: KubeServer, name: str) -> None:
    real, (pod, budgets) = Real(kube), (REFUSED | ALLOWED)[name]
    for path in (PODS, BUDGETS):
        real.do("DELETE", path, {"gracePeriodSeconds": 0})
    for path, body in ((PODS, pod), *((BUDGETS, each) for each in budgets)):
        real.do("POST", path, body)
        real.do("PATCH", f"{path}/{body['metadata']['name']}/status", {"status": body["status"]})
    _, listed = real.ask("system:node:node-a", "GET", BUDGETS)
    found = find_blockers(
        [*parse_pods_in_drain(real.do("GET", PODS))],
        lambda _namespace: parse_budgets(listed),
        LATER,
        cordon=LastingCordon(LATER, is_kureds=False),
    )
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "web-1"}}
    status, answer = kube.ask("POST", f"{PODS}/web-1/eviction", eviction)
    assert (bool(found), status != 201) == (name in REFUSED, name in REFUSED), answer
    for cause in answer.get("details", {}).get("causes", ()):
        assert f"budget {found[0].budget} {found[0].why.removeprefix('it ')}" in cause["message"]
