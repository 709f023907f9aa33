"""How the fake API server answers the dry run of an eviction."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from tests.fakes.kube_answers import Body, Refused, Success, failure

_STATUS: Final = {"kind": "Status", "apiVersion": "v1", "metadata": {}}
_VIOLATES: Final = "Cannot evict pod as it would violate the pod's disruption budget."
_TWO_BUDGETS: Final = (
    "This pod has more than one PodDisruptionBudget, which the eviction subresource does not "
    "support."
)


@dataclass(frozen=True, slots=True, kw_only=True)
class DisruptionBudget:
    """A PodDisruptionBudget for the pods whose names begin with `app` and a hyphen."""

    app: str
    needs: int
    has: int
    always_allows: bool = False
    is_processed: bool = True
    """Its controller has written its status."""

    @property
    def spec(self) -> Body:
        policy = {"unhealthyPodEvictionPolicy": "AlwaysAllow"} if self.always_allows else {}
        selector = {"matchLabels": {"app": self.app}}
        return {"minAvailable": self.needs, "selector": selector, **policy}

    @property
    def status(self) -> Body:
        return {
            "observedGeneration": 1,
            "desiredHealthy": self.needs,
            "currentHealthy": self.has,
            "expectedPods": max(self.needs, self.has),
            "disruptionsAllowed": max(0, self.has - self.needs),
        }


def answer_dry_run(pod: Body, budgets: Mapping[str, DisruptionBudget]) -> Success:
    """Allow the eviction, or raise `Refused`."""
    app, is_running = pod["metadata"]["labels"]["app"], pod["status"]["phase"] == "Running"
    names = [name for name, budget in budgets.items() if budget.app == app]
    if names and is_running and "deletionTimestamp" not in pod["metadata"]:
        if len(names) > 1:
            body = {**_STATUS, "status": "Failure", "message": _TWO_BUDGETS, "code": 500}
            raise Refused(500, body)
        is_ready = any(one["type"] == "Ready" for one in pod["status"]["conditions"])
        _ask_budget(names[0], budgets[names[0]], is_ready=is_ready)
    return Success(201, {**_STATUS, "status": "Success", "code": 201})


def _ask_budget(name: str, budget: DisruptionBudget, *, is_ready: bool) -> None:
    is_met = budget.is_processed and budget.has >= budget.needs > 0
    if not is_ready and (budget.always_allows or is_met):
        return
    if not budget.is_processed:
        why = f"The disruption budget {name} is still being processed by the server."
        refused = failure(429, _VIOLATES, causes=[_cause(why)], retryAfterSeconds=10)
        raise Refused(429, refused.body, {"Retry-After": "10"})
    if budget.has <= budget.needs:
        counts = f"needs {budget.needs} healthy pods and has {budget.has} currently"
        raise failure(429, _VIOLATES, causes=[_cause(f"The disruption budget {name} {counts}")])


def _cause(message: str) -> Body:
    return {"reason": "DisruptionBudget", "message": message}
