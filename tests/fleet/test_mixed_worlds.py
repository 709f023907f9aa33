"""Drawn worlds keep the laws. Each known exception is listed here, with its cause."""

import pytest

from tests.fleet.drawing import draw_mixed_layout
from tests.fleet.figures import LAWS, ROWS, Result, summarize_results
from tests.fleet.mixed_world import play_world

KNOWN_FAILURES = {
    2500505: "a server that awaits its weekly reboot holds the other servers' upgrades",
    2500516: "an application's own faults fail both soaks of a good kernel",
}


def expect_failure(seed):
    mark = pytest.mark.xfail(reason=KNOWN_FAILURES[seed], raises=AssertionError, strict=True)
    return pytest.param(seed, marks=mark)


@pytest.mark.parametrize("seed", [1, 5, 6, *map(expect_failure, KNOWN_FAILURES)])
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
