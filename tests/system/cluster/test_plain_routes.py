"""A cluster of its own, whose nodes route their pods' packets without a tunnel."""

from pathlib import Path

import pytest

from tests.system.cluster import faults, running
from tests.system.cluster.trials import arm, follow

pytestmark = pytest.mark.long


def test_lost_cross_node_traffic_fails_trial_only_on_the_faulty_node(
    package: Path, tmp_path: Path
) -> None:
    with running.cluster(package, tmp_path, tunnel=False) as cluster:
        cluster.wait_until_settled()
        played = {"n1": faults.OTHER_NODES_DEAD, "n2": faults.NONE}
        bad, good = trials = arm(cluster, played, hastened={"n1"})
        follow(cluster, trials)
    assert bad.broken == bad.fault.breaks
    assert (bad.booted, bad.on_board) == ([bad.release, bad.known_good], "worse")
    assert (good.booted, good.on_board) == ([good.release], "sound")
