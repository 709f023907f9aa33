"""Runs the release suite on a package, or the rest of it, and writes the support matrix."""

import argparse
import os
import sys
from pathlib import Path

from tests.release_suite import report
from tests.release_suite.jobs import JOBS
from tests.release_suite.queue import due_jobs, run_jobs
from tests.release_suite.results import TABLE, Results
from tests.vm.node import REPOSITORY


def main() -> int:
    """Return 0 if all the chosen jobs have passed on this version, now or in an earlier run."""
    parser = argparse.ArgumentParser(prog="tests.release_suite", description=__doc__)
    parser.add_argument("package", type=Path, help="the .deb of this checkout")
    parser.add_argument("jobs", nargs="*", metavar="JOB", help="run only these, also after a fix")
    parser.add_argument("--report", action="store_true", help="run nothing")
    asked = parser.parse_intermixed_args()
    if unknown := set(asked.jobs) - {job.name for job in JOBS}:
        parser.error(f"no such job: {', '.join(sorted(unknown))}; --report lists them")
    jobs = [job for job in JOBS if not asked.jobs or job.name in asked.jobs]
    results = Results.of(asked.package, TABLE)
    if not asked.report:
        due = due_jobs(JOBS, asked.jobs, results)
        run_jobs(due, asked.package, results, len(os.sched_getaffinity(0)))
    if results.attempts():
        report.replace_block(REPOSITORY / "docs/seen.md", report.booted_tables(results))
    print(report.summary(jobs, results))
    return 0 if results.passed_jobs().keys() >= {job.name for job in jobs} else 1


if __name__ == "__main__":
    sys.exit(main())
