"""Sample applications, and what a soak sees of them."""

from dataclasses import replace

from tests.unit.core.checks.cluster_views import crashing, pod, view
from tests.unit.features.fleet.rules.nodes import BLESSED, this_node
from tests.unit.features.fleet.rules.samples import NEW, at, board
from trialboot.core.baseline.cluster_items import BaselineWorkload, ExtendedResource
from trialboot.core.boot_set import Fingerprint
from trialboot.core.checks.application_health import learn_usual_application_health
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.features.fleet.rules.application_comparison import compare_with_nodes_without_update
from trialboot.features.fleet.rules.soaks.soak import SoakObservation
from trialboot.features.fleet.rules.soaks.soak_checks import (
    SoakBaseline,
    check_workloads_during_soak,
)

Pods = tuple[NodePod, ...]
AGENT = pod("agent")
BASELINE = SoakBaseline(
    fingerprint=Fingerprint("f"),
    workloads=(BaselineWorkload(name=AGENT.workload, revision=AGENT.revision),),
    resources=(ExtendedResource(name="nvidia.com/gpu", amount=2),),
)


def seen(found: ClusterView, *ignored: str, past: Pods | None = ()) -> SoakObservation:
    usual = None if past is None else learn_usual_application_health(view(*past), at(50))
    observed = check_workloads_during_soak(
        found, BASELINE, usual=usual, ignored=ignored, soak=1800, now=at(50)
    )
    return compare_with_nodes_without_update(board(), this_node(BLESSED), NEW, observed)


def app(name: str, *, volumes: bool = False, minute: int = 20) -> NodePod:
    return replace(pod(name, ""), application=name, has_volumes=volumes, bound_at=at(minute))


def apps(names: str, **changes: object) -> Pods:
    return tuple(replace(app(name), **changes) for name in names)


def broken(names: str, **changes: object) -> Pods:
    return tuple(map(crashing, apps(names, **changes)))


FALL = "applications are not ready, or keep restarting: "
