"""Thirty healthy trials with default settings, while the cluster changes around them."""

import pytest

from tests.system.cluster import churn, faults
from tests.system.cluster.running import TRYING, Cluster, is_ready
from tests.system.cluster.trials import arm, follow

pytestmark = pytest.mark.long

DELAYS = (10, 35)
"""Seconds from the boot to the change: while pods start, and while the checks settle."""


@pytest.mark.parametrize("kind", churn.KINDS, ids=lambda kind: kind.__name__)
@pytest.mark.parametrize("delay", DELAYS)
def test_healthy_kernel_is_blessed_although_cluster_changes_during_trial(
    cluster: Cluster, kind, delay: float
) -> None:
    trials = arm(cluster, dict.fromkeys(TRYING, faults.NONE))
    with kind(cluster, delay) as meanwhile:
        follow(cluster, trials, meanwhile)
    for trial in trials:
        assert trial.booted == [trial.release], trial.why
        assert trial.is_blessed, trial.why
        assert (trial.on_board, trial.is_cordoned) == ("sound", False)
    seconds = [trial.seconds_from_last_ready_pod for trial in trials]
    print(f"seconds from the last ready pod to the verdict: {seconds}")


def test_broken_daemonset_rollout_is_not_blamed_on_kernel(cluster: Cluster) -> None:
    (trial,) = trials = arm(cluster, {"n1": faults.NONE})
    with churn.broken_template_is_rolled_out(cluster) as meanwhile:
        follow(cluster, trials, meanwhile)
    (agent,) = (pod for pod in trial.pods if pod["metadata"]["name"].startswith("agent-"))
    assert not is_ready(agent)
    assert trial.is_blessed, trial.why
    assert not trial.is_cordoned
