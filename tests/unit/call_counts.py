"""Counts calls, so that tests can see how work grows without timing it."""

import sys
from collections.abc import Callable


def count_calls(work: Callable[[], object]) -> int:
    """Return how many functions `work` calls, and how often it resumes a generator."""
    calls = 0

    def count(_frame: object, event: str, _argument: object) -> None:
        nonlocal calls
        calls += event in {"call", "c_call"}

    before = sys.getprofile()
    sys.setprofile(count)
    try:
        work()
    finally:
        sys.setprofile(before)
    return calls


def assert_work_grows_linearly(prepare: Callable[[int], Callable[[], object]], size: int) -> None:
    """Assert that four times the size takes less than six times the calls, and not sixteen."""
    prepare(size)()  # this fills the caches, and compiles the patterns
    small, large = (count_calls(prepare(each)) for each in (size, 4 * size))
    assert large < 6 * small
