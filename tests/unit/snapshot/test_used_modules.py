"""A kernel without a module that the node's volumes use is not tried, drained or not."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.scenarios.node import OLD, Node, Part, furnish, observed
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state import Trial

NVME_TCP = Part(folder="kernel/drivers/nvme/host", references=3)
RECORD = "var/lib/trialboot/used-modules.json"


@pytest.fixture
def node(tmp_path: Path) -> Node:
    """Return a node with volumes over nvme_tcp, and a GPU driver that a pod has loaded."""
    made = furnish(Node(tmp_path))
    made.loaded |= {"nvme_tcp": NVME_TCP, "nvidia": Part(folder="", references=40)}
    made.install_kernel(OLD, other={"nvme_tcp": NVME_TCP})
    return observed(made)


def objections(trial: Trial) -> list[str]:
    return [line.partition(";")[0] for line in trial.refused.objections] if trial.refused else []


def show_again(node: Node) -> None:
    """Let the running kernel show the modules that are loaded now."""
    lines = (f"{name} 16384 {part.references} - Live 0x0\n" for name, part in node.loaded.items())
    node.write("/proc/modules", "".join(lines))


def test_kernel_is_tried_if_its_missing_modules_are_unused_or_loaded_by_pods(node: Node) -> None:
    trial = node.prove()
    node.install_next(without=("coretemp",), other={"nvme_tcp": NVME_TCP})
    assert node.decide(trial).phase is Phase.ARMED


def test_kernel_is_refused_while_it_lacks_a_module_that_is_in_use(
    node: Node,
) -> None:
    trial = node.prove()
    trial = node.install_next().decide(trial)
    assert objections(trial) == ["nvme_tcp is missing from the next kernel (in use)"]
    assert node.install_next(other={"nvme_tcp": NVME_TCP}).decide(trial).phase is Phase.ARMED


@pytest.mark.parametrize("is_loaded", [True, False])
def test_kernel_that_lacks_recently_used_module_is_refused_even_after_drain(
    node: Node, *, is_loaded: bool
) -> None:
    trial = node.prove()
    node.loaded["nvme_tcp"] = replace(NVME_TCP, references=0)
    if not is_loaded:
        del node.loaded["nvme_tcp"]
    show_again(node)
    assert objections(node.install_next().decide(trial)) == [
        "nvme_tcp is missing from the next kernel (used in the last 7 days)"
    ]


def test_unchanged_used_modules_record_is_not_rewritten(node: Node) -> None:
    before = (node.root / RECORD).stat()
    node.look()
    assert (node.root / RECORD).stat().st_mtime_ns == before.st_mtime_ns


def test_corrupt_used_modules_record_is_moved_aside_and_recreated(node: Node) -> None:
    (node.root / RECORD).write_text("{")
    node.look()
    assert "nvme_tcp" in (node.root / RECORD).read_text()
    assert [path.read_text() for path in node.root.glob(f"{RECORD}.unreadable-*")] == ["{"]
