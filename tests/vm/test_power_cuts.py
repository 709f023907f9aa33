"""The power fails in each phase of a trial that goes wrong, and the node still recovers."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.vm import stories
from tests.vm.node import Node

pytestmark = [pytest.mark.vm, pytest.mark.long]


def _reach_start_of_candidate(node: Node) -> None:
    node.start()
    node.wait_serial(f"Linux version {node.newer}", stories.ROLLBACK_SECONDS)
    assert not node.writes()


def _reach_trial(node: Node) -> None:
    node.boot()
    assert node.wait_until(lambda: node.events("TrialRunning"), stories.ROLLBACK_SECONDS)
    assert not node.events("TrialFailed")


def _reach_failure(node: Node) -> None:
    node.boot()
    # The Event may come only after the rollback, but the decision is stored before it.
    assert node.wait_until(
        lambda: node.events("TrialFailed") or node.trial()["phase"] == "condemned",
        stories.ROLLBACK_SECONDS,
    )
    assert not node.starts_of(node.good)


def _reach_start_of_known_good(node: Node) -> None:
    node.boot()
    node.wait_serial(f"Linux version {node.good}", stories.ROLLBACK_SECONDS)


def _reach_verification_of_known_good(node: Node) -> None:
    _reach_start_of_known_good(node)
    state = node.wait_state("the known-good is verified", lambda s: s["verifying"])
    assert state["phase"] == "condemned"


PHASES: dict[str, Callable[[Node], None]] = {
    "candidate-starts": _reach_start_of_candidate,
    "on-trial": _reach_trial,
    "failed": _reach_failure,
    "known-good-starts": _reach_start_of_known_good,
    "known-good-is-verified": _reach_verification_of_known_good,
}


@pytest.mark.parametrize("phase", PHASES)
def test_host_recovers_after_power_cut_in_failing_trial(armed: Node, phase: str) -> None:
    PHASES[phase](armed)
    armed.kill()
    armed.say(f"the power is cut: {phase}")
    armed.boot()
    armed.assert_runs(armed.good)
    armed.wait_phase("recovered")
    assert [c["release"] for c in armed.trial()["condemned"]] == [armed.newer]
    assert armed.state()["counters"].get("reboots", 0) <= 1
    assert "unreadable" not in armed.exec("ls /var/lib/trialboot").stdout
    stories.assert_left_once(armed)
