"""Drawn worlds keep the laws. Each known exception is listed here, and the release plays it."""

import pytest

from tests.fleet.drawing import draw_mixed_layout
from tests.fleet.figures import LAWS, ROWS, Result
from tests.fleet.mixed_world import play_world
from tests.fleet.summary import summarize_results

_SEEDS_BY_LAWS_AND_CAUSE = {
    "budget": {
        "a try of a package passes on an empty node, so a third node gets it": [2500158],
        "a package acts at the next boot, and a power cut boots all nodes": [6000819],
    },
    "budget innocent kernel": {
        "one outage; and a runtime that starts no pod passes while restarts find no image": [
            6000211
        ],
    },
    "change": {
        "a harmless change is among the causes that stop a good package for a night": [6000066],
    },
    "innocent": {
        "one harmless change": [6000063, 6000576, 6000829],
        "one accident": [
            *(6000011, 6000046, 6000087, 6000155, 6000318, 6000542),
            *(6000760, 6000768, 6000793, 6000814, 6000860),
        ],
        "one outage": [6000218, 6000519, 6000721],
        "one application's own trouble": [
            *(6000084, 6000112, 6000173, 6000238, 6000363),
        ],
    },
    "innocent kernel": {
        "one accident": [6000640],
        "one outage": [6000343, 6000423],
        "one application's own trouble": [6000381],
    },
    "innocent kernel replica": {
        "one outage; and a worker reboots unasked in the seconds after a server's yes": [6000857],
    },
    "innocent kernel unrelated": {
        "an unrelated fix waits for a broken node's replica or place, or for another server": [
            2600236
        ],
        "one outage": [6000617],
    },
    "innocent person": {
        "one accident": [6000862],
    },
    "innocent unrelated": {
        "an unrelated fix waits for a broken node's replica or place, or for another server": [
            2500296
        ],
    },
    "kernel": {
        "a harmless change and an accident": [6000329],
    },
    "losses": {
        "a kernel hangs after its soak, and the nodes that replace the lost ones try it": [
            2600115
        ],
    },
    "person": {
        "a bad kernel": [2500590, 2500819],
    },
    "replica": {
        "workers reboot unasked in the minute between a server's yes and its shutdown": [8100016],
    },
    "unrelated": {
        "an unrelated fix waits for a broken node's replica or place, or for another server": [
            *(2500262, 2500379, 2500404, 2500505, 2500768, 2500784),
            *(2600669, 2600755, 2600772, 6000382, 6000407, 6000479),
        ],
    },
    "untold": {
        "one new replica does not start, beside one that works": [2600514],
        "the API server is down, so no node can read its pods": [2500832, 2600304],
        "a node blames a package's fault on its kernel, and the alert is that of its rollback": [
            2500921,
            2600421,
        ],
        "only alerts about the node or another application fire": [6000260, 6000415, 6000618],
        "no alert fires at all": [6000755],
    },
}
KNOWN_FAILURES = [
    pytest.param(
        seed,
        laws,
        id=f"{seed}-{laws}",
        marks=pytest.mark.xfail(reason=f"{laws}: {cause}", raises=AssertionError, strict=True),
    )
    for laws, causes in _SEEDS_BY_LAWS_AND_CAUSE.items()
    for cause, seeds in causes.items()
    for seed in seeds
]


_LARGE = [
    pytest.param(seed, marks=[pytest.mark.deep, pytest.mark.long])
    for seed in (2500428, 2500620, 2500621, 2500899)
]


@pytest.mark.parametrize("seed", [1, 5, 6, *_LARGE])
def test_drawn_world_keeps_all_laws(seed):
    assert play_world(seed).laws == []


@pytest.mark.deep
@pytest.mark.long
@pytest.mark.parametrize(("seed", "laws"), KNOWN_FAILURES)
def test_known_exception_keeps_all_laws(seed, laws):
    """Only the named laws may break: any other is a new failure."""
    broken = {law.partition(":")[0] for law in play_world(seed).laws}
    if broken and broken != set(laws.split()):
        pytest.fail(f"the world breaks {sorted(broken)}")
    assert not broken


@pytest.mark.deep
@pytest.mark.long
def test_late_report_of_a_bad_package_is_not_put_down_to_a_change():
    assert play_world(2600591).laws == []


@pytest.mark.deep
@pytest.mark.long
@pytest.mark.parametrize("seed", [2600019, 2600020, 2600453, 2600638, 2600743, 2600926])
def test_kernel_does_not_spread_past_nodes_that_already_fail(seed):
    assert play_world(seed).laws == []


def test_some_worlds_have_everything_at_once():
    assert any(
        one.bad_kernels and one.bad.fault and one.has_storage and one.changes and one.mishaps
        for one in map(draw_mixed_layout, range(50))
    )


def test_summary_has_each_law_and_each_row():
    answers = {row.name: [1, 0] for row in ROWS}
    lines = [*summarize_results([Result(7, ["held: somehow"], [], answers)])]
    assert f"     1 {LAWS['held']} (held 7)" in lines
    assert all(any(words in line for line in lines) for words in (*LAWS.values(), *answers))
