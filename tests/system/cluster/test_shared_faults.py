"""Faults that the known-good shares, because a package of userspace came with the new kernel."""

import time
from collections.abc import Iterator
from functools import partial

import pytest

from tests.system.cluster import faults
from tests.system.cluster.running import Cluster
from tests.system.cluster.trials import Trial, arm, follow

pytestmark = pytest.mark.long

PLAYED = {"n1": faults.CARDS_GONE, "n2": faults.LARGE_FRAMES_DROPPED, "n3": faults.CUT_OFF}
PACKAGE = faults.userspace_with(faults.NONE).name


@pytest.fixture(scope="module")
def trials(started: Cluster) -> Iterator[dict[str, Trial]]:
    """Three trials of good kernels that have ended; afterwards the nodes are repaired."""
    started.reset()
    for name, fault in PLAYED.items():
        started.install(name, faults.userspace_with(fault))
    armed = arm(started, dict.fromkeys(PLAYED, faults.NONE), hastened=PLAYED)
    follow(started, armed, cut_off={"n3"})
    yield {trial.name: trial for trial in armed}
    for name in PLAYED:
        started.nodes[name].machine.run(("dpkg", "--remove", PACKAGE))
    started.reboot(*PLAYED)
    for name in PLAYED:
        started.wait(f"{name} is repaired", partial(is_in_service, started, name))
        started.nodes[name].machine.run(("trialboot", "retry"))


def is_in_service(cluster: Cluster, name: str) -> bool:
    return cluster.outcome(name) == "sound" and not cluster.is_cordoned(name)


@pytest.mark.parametrize("name", ["n1", "n2"], ids=["cards-gone", "large-frames-dropped"])
def test_shared_fault_neither_blames_kernel_nor_leaves_node_cordoned(trials, name: str) -> None:
    trial = trials[name]
    assert trial.booted == [trial.release, trial.known_good]
    assert (trial.state["phase"], trial.control) == ("recovered", "elsewhere")
    assert PACKAGE in trial.why
    assert trial.state["brought"] is None
    assert not trial.is_cordoned


def test_node_returns_to_service_after_api_server_recovers(trials, started: Cluster) -> None:
    trial = trials["n3"]
    assert trial.booted == [trial.release, trial.known_good]
    assert trial.state["verdict"]["outcome"] != "sound"
    started.nodes["n3"].machine.run(("iptables", "--table=raw", "--flush"))
    since = time.monotonic()
    started.wait("n3 is in service", partial(is_in_service, started, "n3"), timeout=240)
    print(f"in service {time.monotonic() - since:.0f} s after the API server was back")
    assert started.nodes["n3"].state()["condemned"][-1]["control"] == "over"
