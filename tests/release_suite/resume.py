"""A pytest plugin that lets a run of many hours be interrupted and continued.

With `-p tests.release_suite.resume --passed=FILE`, each test that passes is added to the file, and
tests that are in it are not run again. FILE.tsv gets the seconds and the outcome of each attempt,
and FILE.failures each failure at once: pytest prints them only at its end.
"""

from __future__ import annotations

from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--passed", type=Path, metavar="FILE", help="the tests that have passed")


def pytest_configure(config: pytest.Config) -> None:
    if file := config.getoption("passed"):
        config.pluginmanager.register(PassedTests(file, hasattr(config, "workerinput")))


class PassedTests:
    """The file with one test id on each line. Under xdist only the controller writes it."""

    def __init__(self, file: Path, is_xdist_worker: bool) -> None:
        self._file, self._is_xdist_worker = file, is_xdist_worker
        self._earlier = set(file.read_text().splitlines()) if file.exists() else set()
        self._called: set[str] = set()
        self._seconds: dict[str, float] = {}
        file.parent.mkdir(parents=True, exist_ok=True)

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        # Skipped rather than deselected: pytest fails a run in which nothing is left.
        for item in items:
            if item.nodeid in self._earlier:
                item.add_marker(pytest.mark.skip(reason=f"has passed before: {self._file}"))

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if self._is_xdist_worker or report.nodeid in self._earlier:
            return
        self._record_attempt(report)
        if report.failed:
            with Path(f"{self._file}.failures").open("a") as file:
                print(f"=== {report.nodeid}", report.longreprtext, sep="\n", file=file)
        if not report.passed:
            return
        if report.when == "call":
            self._called.add(report.nodeid)
        elif report.when == "teardown" and report.nodeid in self._called:
            with self._file.open("a") as file:
                print(report.nodeid, file=file)

    def _record_attempt(self, report: pytest.TestReport) -> None:
        """Write a row for a call with its set-up, and for any other step that does not pass."""
        seconds = self._seconds.pop(report.nodeid, 0.0) + report.duration
        if report.when == "call" or not report.passed:
            with Path(f"{self._file}.tsv").open("a") as file:
                print(f"{seconds:.0f}", report.outcome, report.nodeid, sep="\t", file=file)
        elif report.when == "setup":
            self._seconds[report.nodeid] = seconds
