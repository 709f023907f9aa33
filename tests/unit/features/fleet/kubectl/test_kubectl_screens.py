"""What `kubectl trialboot` shows at each stage of a rollout; `make renew` rewrites the texts."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit import recorded
from tests.unit.features.fleet.kubectl.laptop import Laptop
from tests.unit.features.fleet.rules.clusters import (
    FAILURE,
    NEW,
    RECOVERED,
    REFUSED,
    SAMPLES,
    data,
    node,
)
from tests.unit.features.fleet.rules.samples import at

HERE = Path(__file__).parent
EVENTS = [
    {"lastTimestamp": at(50), "reason": "TrialFailed", "message": REFUSED},
    {"lastTimestamp": at(48), "reason": "TrialRunning", "message": f"first boot of {NEW}"},
]
MORE = {
    "soak": ["why w2"],
    "blocked_drain": ["why w1"],
    "silent": ["why w1"],
    "gone": ["why w1", "retry w1 --yes"],
    "failed": ["why w1 --context staging", "retry w1", "retry w1 --yes", "status"],
    "package_stopped": ["retry w1 --yes"],
    "package_with_newer_version": ["retry w1 --yes"],
    "stranded": ["why w1"],
    "steady": [f"recall {NEW} --yes", f"recall --cancel {NEW}", "recall 6.99 --yes"],
    "first_trial": ["pause", "resume"],
    "without_summaries": ["why w1", "retry w1"],
}


def transcript(laptop: Laptop, line: str) -> str:
    code = laptop.type(line)
    return f"$ kubectl trialboot {line}\n{laptop.text}" + (f"[ends with {code}]\n" if code else "")


@pytest.mark.parametrize("name", SAMPLES)
def test_plugin_output_matches_recorded_text(name: str) -> None:
    laptop = Laptop(name)
    laptop.events = EVENTS if name == "failed" else None
    lines = ("status", *MORE.get(name, ()))
    recorded.compare(HERE / f"{name}.txt", "\n".join(transcript(laptop, line) for line in lines))


def test_all_nodes_of_a_large_cluster_can_be_listed() -> None:
    laptop = Laptop("large")
    laptop.type("status --all")
    assert "x179" in laptop.text


def test_escape_sequences_from_nodes_are_not_printed() -> None:
    laptop = Laptop("failed")
    laptop.nodes[0] = node("w1", RECOVERED, "Stranded", "\x1b]0;title\x07", kernel="\x1b[2J")
    for line in ("status", "why w1"):
        assert laptop.type(line) == 0
        assert "\x1b" not in laptop.text


BY_CNI = replace(FAILURE, depends_on=("cni cilium 1",))


@pytest.mark.parametrize("line", ["status", "why w1", "why w2"])
@pytest.mark.parametrize(
    ("board", "is_advised"),
    [
        (data(BY_CNI), True),
        (data(FAILURE), False),
        (data(BY_CNI, replace(FAILURE, node="w3")), False),
        (data(BY_CNI, recall=NEW), False),
    ],
)
def test_cni_upgrade_is_advised_if_nothing_else_stops_the_update(line, board, is_advised) -> None:
    laptop = Laptop("failed")
    laptop.board = board
    laptop.type(line)
    row = f"kernel {NEW}: after an upgrade of the CNI, this update gets a new trial by itself"
    assert " ".join(laptop.text.split()).count(row) == is_advised
