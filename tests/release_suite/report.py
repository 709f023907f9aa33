"""Turns results into the summary of a run, and into the booted part of the support matrix."""

from collections.abc import Collection, Sequence
from pathlib import Path

from tests.release_suite import booted
from tests.release_suite.booted import Row
from tests.release_suite.jobs import Job
from tests.release_suite.results import Results


def summary(jobs: Sequence[Job], results: Results) -> str:
    """Return the last attempt of each job, their total, and the tests that have ever failed."""
    last = {attempt.name: attempt for attempt in results.job_attempts()}
    lines = [
        f"{last[job.name].seconds / 60:4.0f} min  {last[job.name].outcome:8} {job.name}"
        if job.name in last
        else f"{'':10}not run  {job.name}"
        for job in jobs
    ]
    passed = results.passed_tests()
    failed = sorted(results.failed_tests())
    lines += [f"{'needed another try' if test in passed else 'failed'}: {test}" for test in failed]
    total = sum(attempt.seconds for attempt in results.job_attempts())
    lines += [f"{total / 60:.0f} minutes in all attempts; the logs are in {results.folder}"]
    return "\n".join(lines)


def write_support_matrix(page: Path, package: str, results: Results) -> None:
    """Write the results into the page, which keeps what the package has passed on other machines.

    A failure on this machine outweighs that, until the test has passed here.
    """
    elsewhere = _tests_shown_as_passed(page.read_text(), package) - results.failed_tests()
    replace_block(page, booted_tables(package, results.passed_tests() | elsewhere))


def _tests_shown_as_passed(page: str, package: str) -> set[str]:
    lines = page.splitlines(keepends=True)
    if _heading(package) not in lines:
        return set()
    shown = (row for row in booted.ROWS if _line(*row.cells, "booted") in lines)
    return {test for row in shown for test in row.tests}


def booted_tables(package: str, passed: Collection[str]) -> str:
    """Return the tables of the support matrix for a package and the tests that it has passed."""
    tables = (
        _table(booted.HOSTS_HEAD, booted.HOSTS, passed),
        _table(booted.FAULTS_HEAD, booted.FAULTS, passed),
        _table(booted.UPGRADES_HEAD, booted.UPGRADES, passed),
    )
    return "\n".join((_heading(package), *tables))


def _heading(package: str) -> str:
    return f"The results are those of {package}.\n"


def _table(head: Sequence[str], rows: Sequence[Row], passed: Collection[str]) -> str:
    lines = [(*head, "result"), ("---",) * (len(head) + 1)]
    for row in rows:
        has_passed = all(test in passed for test in row.tests)
        lines.append((*row.cells, "booted" if has_passed else "**not shown**"))
    return "".join(_line(*cells) for cells in lines)


def _line(*cells: str) -> str:
    return f"| {' | '.join(cells)} |\n"


def replace_block(page: Path, text: str) -> None:
    """Write the text between the page's marks `booted:begin` and `booted:end`."""
    begin, end = "<!-- booted:begin -->\n", "<!-- booted:end -->"
    before, rest = page.read_text().split(begin)
    page.write_text(f"{before}{begin}{text}{end}{rest.split(end)[1]}")
