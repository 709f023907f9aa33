"""Turns results into the summary of a run, and into the booted part of the support matrix."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from tests.release_suite import booted
from tests.release_suite.booted import Row
from tests.release_suite.results import Attempt, Outcome, Results, last_runs


def describe_due_jobs(due: Mapping[str, str], results: Results) -> str:
    """Return each job that is due, with the reason and the minutes of its last run."""
    seconds = {job: run.seconds for job, run in last_runs(results.attempts()).items()}
    lines = [
        (f"{seconds[job] / 60:4.0f}" if job in seconds else "   ?")
        + f" min  due      {job}: {why}"
        for job, why in due.items()
    ]
    return "\n".join(lines) or "no job is due"


def summary(results: Results) -> str:
    """Return the last run of each job on this version, and the tests that have ever failed."""
    attempts = [each for each in results.attempts() if each.version == results.version]
    lines = [_job_line(run, attempts, results.digest) for run in last_runs(attempts).values()]
    passed = results.passed_tests()
    failed = sorted(results.failed_tests())
    lines += [f"{'needed another try' if test in passed else 'failed'}: {test}" for test in failed]
    total = sum(attempt.seconds for attempt in attempts)
    lines += [f"{total / 60:.0f} minutes in all attempts; the logs are in {results.folder}"]
    return "\n".join(lines)


def _job_line(last: Attempt, attempts: Sequence[Attempt], digest: str) -> str:
    line = f"{last.seconds / 60:4.0f} min  {last.outcome:8} {last.job}"
    if last.digest != digest:
        line += ", before a fix"
    earlier = (each for each in attempts if each.job == last.job and each is not last)
    if failures := sum(each.outcome is Outcome.FAILED for each in earlier):
        line += f" (earlier failures: {failures})"
    return line


def booted_tables(attempts: Sequence[Attempt]) -> str:
    """Return the tables of the support matrix."""
    runs = last_runs(attempts)
    return "\n".join(
        (
            _table(booted.HOSTS_HEAD, booted.HOSTS, runs),
            _table(booted.FAULTS_HEAD, booted.FAULTS, runs),
            _table(booted.UPGRADES_HEAD, booted.UPGRADES, runs),
        )
    )


def _table(head: Sequence[str], rows: Sequence[Row], runs: Mapping[str, Attempt]) -> str:
    lines = [(*head, "result", "last booted with"), ("---",) * (len(head) + 2)]
    lines += [(*row.cells, *_result_cells(runs.get(row.name))) for row in rows]
    return "".join(_line(*cells) for cells in lines)


def _result_cells(run: Attempt | None) -> tuple[str, str]:
    if run is None:
        return "**not run**", ""
    return "passed" if run.outcome is Outcome.PASSED else "**failed**", run.version


def _line(*cells: str) -> str:
    return f"| {' | '.join(cells)} |\n"


def replace_block(page: Path, text: str) -> None:
    """Write the text between the page's marks `booted:begin` and `booted:end`."""
    begin, end = "<!-- booted:begin -->\n", "<!-- booted:end -->"
    before, rest = page.read_text().split(begin)
    page.write_text(f"{before}{begin}{text}{end}{rest.split(end)[1]}")
