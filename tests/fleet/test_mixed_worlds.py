"""Drawn worlds keep the laws. Each known exception is listed here."""

import pytest

from tests.fleet.drawing import draw_mixed_layout
from tests.fleet.figures import LAWS, ROWS, Result, summarize_results
from tests.fleet.mixed_world import play_world

_SEEDS_BY_FAILURE = {
    "the second try of a package passes on an empty node, so a third node gets it": [2500158],
    "a kernel and a package break the same pods, and only the package is blamed": [2500268],
    "an unrelated fix waits for Longhorn's replica on a broken node, or for another server": [
        *(2500262, 2500296, 2500379, 2500404, 2500428),
        *(2500433, 2500465, 2500505, 2500736, 2500784),
    ],
    "an application's own faults fail both soaks of a good kernel": [2500516],
    "the good kernel stops without a report of a failure; the cause is open": [2500590, 2500819],
    "a harmless change stops a good package; the cause is open": [2500697, 2500899],
    "a package breaks an application, and no alert fires in time; the cause is open": [
        *(2500768, 2500832, 2500921),
    ],
}
KNOWN_FAILURES = {seed: why for why, seeds in _SEEDS_BY_FAILURE.items() for seed in seeds}


def expect_failure(seed):
    mark = pytest.mark.xfail(reason=KNOWN_FAILURES[seed], raises=AssertionError, strict=True)
    return pytest.param(seed, marks=mark)


@pytest.mark.parametrize("seed", [1, 5, 6, 2500620, 2500621, *map(expect_failure, KNOWN_FAILURES)])
def test_drawn_world_keeps_all_laws(seed):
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
