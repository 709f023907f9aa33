"""The disruption budgets with which the fake cluster protects pods from evictions."""

from dataclasses import dataclass

from tests.fakes.kube_answers import Body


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

    def to_object(self, name: str) -> Body:
        """Return it as the API server lists it."""
        counts = ("disruptionsAllowed", "currentHealthy", "desiredHealthy", "expectedPods")
        return {
            "metadata": {"name": name, "namespace": "default", "generation": 1},
            "spec": self.spec,
            "status": self.status if self.is_processed else dict.fromkeys(counts, 0),
        }
