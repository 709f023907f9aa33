"""What the plugin's commands write, and when they refuse."""

import pytest

from tests.unit.features.fleet.kubectl.laptop import Laptop
from tests.unit.features.fleet.rules.clusters import NEW, RECOVERED, SAMPLES
from trialboot.features.fleet.kubectl import commands
from trialboot.features.fleet.rules.overview.node_summary import RETRY_ANNOTATION


def test_pause_sets_rollout_gate_to_closed_and_resume_resets_it() -> None:
    laptop, before = Laptop("soak"), SAMPLES["soak"].board
    assert (laptop.type("pause"), laptop.board) == (0, {**before, "gate": "closed"})
    assert (laptop.type("resume"), laptop.board) == (0, {**before, "gate": "asks"})


def test_resume_fails_while_board_settings_are_invalid() -> None:
    laptop = Laptop("mistakes")
    assert laptop.type("resume") == 1
    assert "Gate: the setting is 'gate'" in " ".join(laptop.text.split())


def test_retry_annotates_node_and_does_not_change_board() -> None:
    laptop = Laptop("failed")
    assert laptop.type("retry w1 --yes") == 0
    assert laptop.nodes[0]["metadata"]["annotations"][RETRY_ANNOTATION] == RECOVERED.token
    assert laptop.board == SAMPLES["failed"].board


def test_retry_of_a_deleted_node_removes_its_entry() -> None:
    laptop = Laptop("gone")
    assert (laptop.type("retry w1 --yes"), laptop.board) == (0, {})


def test_recalls_are_deduplicated_and_cancelled_individually() -> None:
    laptop = Laptop("recalled")
    for _ in range(2):
        assert laptop.type("recall argument iommu=pt,strict --yes") == 0
    assert laptop.board["recall"] == f"{NEW}, argument iommu=pt,strict"
    assert laptop.type(f"recall --cancel kernel {NEW}") == 0
    assert laptop.board["recall"] == "argument iommu=pt,strict"
    assert laptop.type("recall --cancel argument iommu=pt,strict") == 0
    assert "recall" not in laptop.board


def test_retry_ends_a_turn_for_an_upgrade_that_has_no_failure() -> None:
    blocks = commands.request_retry(Laptop("upgrade_not_back"), "w2", lambda _plan: None)
    assert "REQUESTED" in str(blocks)


def test_recall_added_concurrently_during_confirmation_is_kept() -> None:
    laptop = Laptop("steady")
    commands.recall_update(laptop, NEW, lambda _plan: laptop.type("recall 6.99 --yes"))
    assert laptop.board["recall"] == f"kernel 6.99, kernel {NEW}"


@pytest.mark.parametrize(
    ("sample", "line", "error"),
    [
        ("without_a_board", "pause", "has no rollout board"),
        ("failed", "retry w1", "nothing was done"),
        ("gone", "retry w1", "nothing was done"),
        ("failed", "retry w2 --yes", "nothing has failed on w2"),
        ("failed", "retry w9 --yes", "has no node 'w9'"),
        ("without_summaries", "retry w1", "does not report as an armed node"),
        ("not_armed", "retry w1 --yes", "has no entry"),
        ("steady", f"recall {NEW}", "nothing was done"),
        ("steady", "recall linux-image --yes", "is not one update"),
        ("steady", f"recall {NEW}, oops --yes", "is not one update"),
        ("steady", f"recall --cancel {NEW}", "is not recalled"),
    ],
)
def test_rejected_plugin_command_changes_nothing_in_cluster(
    sample: str, line: str, error: str
) -> None:
    laptop = Laptop(sample)
    assert (laptop.type(line), laptop.patches) == (1, 0)
    assert error in " ".join(laptop.text.split())


def test_failure_of_a_node_without_the_package_can_be_withdrawn() -> None:
    laptop = Laptop("failed")
    left = laptop.nodes[0]
    left["metadata"]["annotations"] = {}
    del left["status"]["conditions"][1:]
    laptop.type("why w1")
    assert "kubectl trialboot retry w1" in laptop.text
    assert (laptop.type("retry w1"), "node.w1" in laptop.board) == (1, True)
    assert (laptop.type("retry w1 --yes"), "node.w1" in laptop.board) == (0, False)
    laptop.type("status")
    assert "STOPPED" not in laptop.text
