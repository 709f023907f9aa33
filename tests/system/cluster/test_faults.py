"""Kernels under which a node cannot do its work, on a real cluster: each is rolled back."""

import re
from collections.abc import Callable
from functools import cache

import pytest

from tests.system.cluster import faults
from tests.system.cluster.running import TRYING, Cluster
from tests.system.cluster.trials import Trial, arm, follow

CASES = {
    "services-dead": (faults.SERVICES_DEAD, "the API server's Service does not connect"),
    "no-container-starts": (faults.NO_CONTAINER_STARTS, "no container .* starts.*seccomp filter"),
    "cut-off": (faults.CUT_OFF, "the API server .* has not answered in this boot"),
    "dns-dead": (faults.DNS_DEAD, "the cluster's DNS does not answer"),
    "other-nodes-dead": (faults.OTHER_NODES_DEAD, "no pod network of another node answers"),
    "cards-gone": (faults.CARDS_GONE, "0 of example.com/card are allocatable"),
    "rules-refused": (faults.RULES_REFUSED, "the kernel refused kube-proxy$"),
    "large-frames-dropped": (faults.LARGE_FRAMES_DROPPED, "MTU"),
    "not-ready": (faults.NOT_READY, "the Node is not Ready"),
    "masquerading-dead": (faults.MASQUERADING_DEAD, "no answer from outside"),
    "no-sandbox-starts": (faults.NO_SANDBOX_STARTS, "no container .* starts"),
}
"""Each fault, and a pattern of the first reason. Three after each other run side by side."""
IN_CI = 3
CLEAR = {faults.RULES_REFUSED}
"""Faults with a clear cause: their trials end early, so their deadline is not shortened."""


@pytest.fixture(scope="module")
def trial_of(started: Cluster) -> Callable[[str], Trial]:
    """Give the trial of a case, which is run with the other cases of its round."""
    names = list(CASES)

    @cache
    def round_from(first: int) -> list[Trial]:
        started.reset()
        played = dict(zip(TRYING, (CASES[name][0] for name in names[first:]), strict=False))
        hastened = {node for node, fault in played.items() if fault not in CLEAR}
        trials = arm(started, played, hastened)
        follow(started, trials)
        return trials

    def find(case: str) -> Trial:
        number, place = divmod(names.index(case), len(TRYING))
        return round_from(number * len(TRYING))[place]

    return find


@pytest.mark.parametrize(
    "case",
    [
        pytest.param(case, marks=() if number < IN_CI else pytest.mark.long)
        for number, case in enumerate(CASES)
    ],
)
def test_faulty_kernel_is_rolled_back(trial_of: Callable[[str], Trial], case: str) -> None:
    trial = trial_of(case)
    assert trial.broken == trial.fault.breaks
    assert trial.booted == [trial.release, trial.known_good], trial.why
    assert trial.state["phase"] == "recovered"
    assert re.search(CASES[case][1], trial.reasons[0]), trial.reasons
    if trial.fault == faults.RULES_REFUSED:
        assert "the API server's Service does not connect" in trial.reasons[1], trial.reasons
    assert (trial.on_board, trial.is_cordoned) == ("worse", False)
