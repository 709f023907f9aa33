"""Runs the jobs that a release still needs on its package, and writes the support matrix."""

import argparse
import os
import sys
from pathlib import Path

from tests.release_suite import report
from tests.release_suite.choice import Policy, due_jobs, named_jobs
from tests.release_suite.jobs import JOBS
from tests.release_suite.queue import run_jobs
from tests.release_suite.results import TABLE, Outcome, Results
from tests.vm.node import REPOSITORY


def main() -> int:
    """Return 0 if no job is left: of those that are named, or else of those that are due."""
    parser = argparse.ArgumentParser(prog="tests.release_suite", description=__doc__)
    parser.add_argument("package", type=Path, help="the .deb of this checkout")
    parser.add_argument("jobs", nargs="*", metavar="JOB", help="run only these, or «all»")
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument("--report", action="store_true", help="run nothing; list what is due")
    instead.add_argument(
        "--waive", action="store_true", help="record that no change so far affects these jobs"
    )
    asked = parser.parse_intermixed_args()
    names = [job.name for job in JOBS]
    if unknown := set(asked.jobs) - {*names, "all"}:
        parser.error(f"no such job: {', '.join(sorted(unknown))}; «all --report» lists them")
    named = [name for name in names if name in asked.jobs or "all" in asked.jobs]
    results = Results.of(asked.package, TABLE)
    if asked.waive:
        for name in named:
            results.record_job(name, Outcome.WAIVED, 0)
        named = []

    def find_due() -> dict[str, str]:
        return named_jobs(named, results) if named else due_jobs(names, results, Policy())

    if not (asked.report or asked.waive):
        due = find_due()
        print(report.describe_due_jobs(due, results), flush=True)
        jobs = [job for job in JOBS if job.name in due]
        run_jobs(jobs, asked.package, results, len(os.sched_getaffinity(0)))
    report.replace_block(
        REPOSITORY / "docs/support-matrix.md", report.booted_tables(results.attempts())
    )
    left = find_due()
    print(report.summary(results), report.describe_due_jobs(left, results), sep="\n")
    return 1 if left and not asked.waive else 0


if __name__ == "__main__":
    sys.exit(main())
