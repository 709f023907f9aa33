"""Turns results into the summary of a run, and into the booted part of the support matrix."""

from collections.abc import Sequence
from pathlib import Path

from tests.release_suite import booted
from tests.release_suite.booted import Row
from tests.release_suite.jobs import Job
from tests.release_suite.results import Results


def summary(jobs: Sequence[Job], results: Results) -> str:
    """Return the last attempt of each job, their total, and the tests that have ever failed."""
    lines = [_job_line(job.name, results) for job in jobs]
    passed = results.passed_tests()
    failed = sorted(results.failed_tests())
    lines += [f"{'needed another try' if test in passed else 'failed'}: {test}" for test in failed]
    total = sum(attempt.seconds for attempt in results.attempts())
    lines += [f"{total / 60:.0f} minutes in all attempts; the logs are in {results.folder}"]
    return "\n".join(lines)


def _job_line(job: str, results: Results) -> str:
    attempts = [one for one in results.attempts() if one.job == job]
    if not attempts:
        return f"{'':10}not run  {job}"
    *earlier, last = attempts
    line = f"{last.seconds / 60:4.0f} min  {last.outcome:8} {job}"
    if last.digest != results.digest:
        line += ", before a fix"
    if failures := sum(one.outcome == "failed" for one in earlier):
        line += f" (earlier failures: {failures})"
    return line


def booted_tables(results: Results) -> str:
    """Return the tables of the support matrix."""
    heading = (
        f"The results are those of trialboot {results.version},"
        f" whose digest without documents is `{results.digest}`.\n"
    )
    tables = (
        _table(booted.HOSTS_HEAD, booted.HOSTS, results),
        _table(booted.FAULTS_HEAD, booted.FAULTS, results),
        _table(booted.UPGRADES_HEAD, booted.UPGRADES, results),
    )
    return "\n".join((heading, *tables))


def _table(head: Sequence[str], rows: Sequence[Row], results: Results) -> str:
    shown = {
        job: "booted" if digest == results.digest else f"booted before a fix, as `{digest}`"
        for job, digest in results.passed_jobs().items()
    }
    lines = [(*head, "result"), ("---",) * (len(head) + 1)]
    lines += [(*row.cells, shown.get(row.name, "**not shown**")) for row in rows]
    return "".join(_line(*cells) for cells in lines)


def _line(*cells: str) -> str:
    return f"| {' | '.join(cells)} |\n"


def replace_block(page: Path, text: str) -> None:
    """Write the text between the page's marks `booted:begin` and `booted:end`."""
    begin, end = "<!-- booted:begin -->\n", "<!-- booted:end -->"
    before, rest = page.read_text().split(begin)
    page.write_text(f"{before}{begin}{text}{end}{rest.split(end)[1]}")
