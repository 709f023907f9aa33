"""Drawn worlds keep the laws. Each known exception is listed here, and the release plays it."""

import pytest

from tests.fleet.drawing import draw_mixed_layout
from tests.fleet.figures import LAWS, ROWS, Result
from tests.fleet.mixed_world import play_world
from tests.fleet.summary import summarize_results

_SEEDS_BY_FAILURE = {
    # An update spreads.
    "a try of a package passes on an empty node, so a third node gets it": [
        *(2500158, 2600227, 2600355),
    ],
    "a node that waits for its rollback needs no place, and is the third with a package": [
        2600104
    ],
    "a kernel and a package break the same pods, and only the package is blamed": [2500268],
    "a pool's only application fails by itself, so its nodes soak without load": [2600019],
    "a kernel hangs after its soak, and the nodes that replace the lost ones try it": [2600115],
    "a storage agent fails in another node group, which holds no other group": [2600020, 2600453],
    "a package or a change has made a node worse, which does not hold its kernel": [
        *(2600638, 2600743, 2600926),
    ],
    # No alert names the application on its node.
    "one new replica does not start, beside one that works": [2600514, 2600768, 2600781],
    "the API server is down, so no node can read its pods": [2500768, 2500832, 2600304, 2600824],
    "a node blames a package's fault on its kernel, and the alert is that of its rollback": [
        *(2500921, 2600226, 2600421),
    ],
    # A good update waits.
    "an unrelated fix waits for a broken node's replica or place, or for another server": [
        *(2500262, 2500296, 2500379, 2500404, 2500433, 2500505, 2500784),
        *(2600236, 2600669, 2600755, 2600772),
    ],
    "an application's own fault makes an unrelated fix a suspect for one night": [
        *(2500736, 2600216),
    ],
    "an application's own faults fail both soaks of a good kernel": [2500516],
    "a kernel hangs before its rollback begins, and needs four resets": [2500590, 2500819],
}
KNOWN_FAILURES = {seed: why for why, seeds in _SEEDS_BY_FAILURE.items() for seed in seeds}


def expect_failure(seed):
    mark = pytest.mark.xfail(reason=KNOWN_FAILURES[seed], raises=AssertionError, strict=True)
    return pytest.param(seed, marks=(mark, pytest.mark.deep, pytest.mark.long))


@pytest.mark.parametrize(
    "seed", [1, 5, 6, 2500428, 2500620, 2500621, 2500899, *map(expect_failure, KNOWN_FAILURES)]
)
def test_drawn_world_keeps_all_laws(seed):
    assert play_world(seed).laws == []


@pytest.mark.deep
@pytest.mark.long
def test_late_report_of_a_bad_package_is_not_put_down_to_a_change():
    assert play_world(2600591).laws == []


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
