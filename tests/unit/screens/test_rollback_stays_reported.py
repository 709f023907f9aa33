"""A rollback stays in every output while trialboot itself prepares the next trial."""

import json
from pathlib import Path

import pytest

from tests.unit.core.trial.faults import worse_by
from tests.unit.scenarios.node import ICE, NEW
from tests.unit.screens.life import Life
from tests.unit.screens.steady_nodes import armed_with_the_rest_of_a_failed_update
from tests.unit.screens.transcripts import run
from tests.unit.screens.verdicts import SOUND
from trialboot.core.trial.events import Held, Released
from trialboot.report.metrics import RECOVERED_LASTS, render_metrics_page


@pytest.fixture
def node(root: Path) -> Life:
    made = armed_with_the_rest_of_a_failed_update(root)
    assert made.state()["phase"] == "armed"
    return made


def metrics_of(node: Life) -> list[str]:
    return render_metrics_page(node.state(), node.host.now().timestamp()).decode().splitlines()


def ask_all_outputs(node: Life) -> set[bool]:
    """Return whether each output tells of the rollback."""
    return {
        "cause      link eth0" in run(node, "why"),
        json.loads(run(node, "why --json").partition("\n")[2])["failure"] is not None,
        run(node, "status --exit-code").endswith("[ends with 1]\n"),
        "trialboot_rolled_back 1.0" in metrics_of(node),
    }


def test_rollback_is_reported_until_the_next_trial_boots(node: Life) -> None:
    node.clock += 86400
    node.observe_changes()
    assert ask_all_outputs(node) == {True}
    node.restart()
    assert ask_all_outputs(node) == {False}
    assert [each["text"].partition(":")[0] for each in node.state()["story"]] == ["armed", "trial"]
    node.judge(SOUND)
    assert ask_all_outputs(node) == {False}


def test_rollback_is_reported_during_and_after_a_hold(node: Life) -> None:
    for event in (Held(at=node.host.timestamp(), why="w"), Released(at=node.host.timestamp())):
        node.happens(event)
        node.observe_changes()
        assert ask_all_outputs(node) == {True}


def test_later_fault_leads_why_and_does_not_fail_the_rollback(node: Life) -> None:
    node.clock += 86400
    node.judge(worse_by("a rule is gone"))
    said = " ".join(run(node, "why").split())
    assert said.index("cause a rule is gone") < said.index("earlier")
    assert "fails too" not in said
    node.judge(SOUND)
    assert ask_all_outputs(node) == {True}


def test_fixed_firmware_ends_the_report(node: Life) -> None:
    node.install_firmware({ICE: "fixed ice"})
    node.upgrade(NEW)
    node.observe_changes()
    assert ask_all_outputs(node) == {False}


def test_released_alert_rules_see_the_phase_recovered_and_then_armed(node: Life) -> None:
    for phase in ("recovered", "armed"):
        shown = [x for x in metrics_of(node) if x.startswith("trialboot_phase") and "} 1" in x]
        assert shown == [f'trialboot_phase{{phase="{phase}"}} 1.0']
        node.clock += RECOVERED_LASTS
