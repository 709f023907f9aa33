"""Which faults wait for the deadline, with default settings. It prints the seconds of each."""

from collections.abc import Iterator

import pytest

from tests.system.cluster import faults
from tests.system.cluster.running import Cluster
from tests.system.cluster.trials import Trial, arm, follow

pytestmark = pytest.mark.long

DEADLINE_SECONDS = 600


@pytest.fixture(scope="module")
def trials(started: Cluster) -> Iterator[dict[str, Trial]]:
    """Two kernels that fail plainly, and a good one whose fault the known-good shares."""
    started.reset()
    package = faults.userspace_with(faults.DAEMONSET_UNREADY)
    started.install("n3", package)
    armed = arm(started, {"n1": faults.KUBELET_EXITS, "n2": faults.UPLINK_DEAD, "n3": faults.NONE})
    follow(started, armed)
    yield {trial.name: trial for trial in armed}
    started.nodes["n3"].machine.run(("dpkg", "--remove", package.name))
    started.reboot("n3")
    started.wait("n3 is repaired", lambda: started.outcome("n3") == "sound")


@pytest.mark.parametrize(
    ("name", "cause", "for_root"),
    [("n1", "kubelet.service exits again and again", "no cgroup file"), ("n2", "eth0", "eth0")],
    ids=["kubelet-exits", "uplink-dead"],
)
def test_plain_failure_does_not_wait_for_deadline(
    trials, started: Cluster, name, cause, for_root
) -> None:
    trial = trials[name]
    assert trial.booted == [trial.release, trial.known_good]
    seconds = started.seconds_between(*(f"{name}: {release} starts" for release in trial.booted))
    print(f"{seconds:.0f} s from the candidate's boot to the known-good's")
    assert seconds < DEADLINE_SECONDS / 2
    assert cause in trial.reasons[0]
    assert for_root in " ".join(trial.why.split())


def test_fault_elsewhere_waits_for_one_deadline_only(trials, started: Cluster) -> None:
    trial = trials["n3"]
    assert trial.booted == [trial.release, trial.known_good]
    assert not trial.is_cordoned
    seconds = started.seconds_between("n3: a reboot is ordered", "n3 takes pods")
    print(f"{seconds:.0f} s from the order to reboot to the uncordon")
    assert seconds < 1.5 * DEADLINE_SECONDS
