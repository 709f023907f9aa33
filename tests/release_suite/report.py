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
    failed = sorted({one.name for one in results.test_attempts() if one.outcome == "failed"})
    lines += [f"{'needed another try' if test in passed else 'failed'}: {test}" for test in failed]
    total = sum(attempt.seconds for attempt in results.job_attempts())
    lines += [f"{total / 60:.0f} minutes in all attempts; the logs are in {results.folder}"]
    return "\n".join(lines)


def booted_tables(package: str, passed: Collection[str]) -> str:
    """Return the tables of the support matrix for a package and the tests that it has passed."""
    tables = (
        _table(booted.HOSTS_HEAD, booted.HOSTS, passed),
        _table(booted.FAULTS_HEAD, booted.FAULTS, passed),
        _table(booted.UPGRADES_HEAD, booted.UPGRADES, passed),
    )
    return "\n".join((f"The results are those of {package}.\n", *tables))


def _table(head: Sequence[str], rows: Sequence[Row], passed: Collection[str]) -> str:
    lines = [(*head, "result"), ("---",) * (len(head) + 1)]
    for row in rows:
        has_passed = all(test in passed for test in row.tests)
        lines.append((*row.cells, "booted" if has_passed else "**not shown**"))
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def replace_block(page: Path, text: str) -> None:
    """Write the text between the page's marks `booted:begin` and `booted:end`."""
    begin, end = "<!-- booted:begin -->\n", "<!-- booted:end -->"
    before, rest = page.read_text().split(begin)
    page.write_text(f"{before}{begin}{text}{end}{rest.split(end)[1]}")
