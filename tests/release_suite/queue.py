"""Runs jobs, one on each core, and goes on after a failure."""

import os
import subprocess
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from tests.release_suite.jobs import Job
from tests.release_suite.results import Outcome, Results
from tests.vm.node import REPOSITORY

_OPTIONS: Final = ("-p", "tests.release_suite.resume", "-o", "tmp_path_retention_count=99")
"""pytest would otherwise delete the consoles and disks of a failed job three jobs later."""


def run_jobs(jobs: Sequence[Job], package: Path, results: Results, cores: int) -> None:
    """Run the jobs in their order; those that need the whole machine come last."""
    for alone, workers in ((False, cores), (True, 1)):
        with ThreadPoolExecutor(workers) as pool:
            chosen = (job for job in jobs if job.alone is alone)
            list(pool.map(lambda job: _run_job(job, package, results), chosen))


def _run_job(job: Job, package: Path, results: Results) -> None:
    environment = os.environ | {
        "TRIALBOOT_DEB": str(package.absolute()),
        "TRIALBOOT_ONLY_LISTED_SKIPS": "1",
    }
    # Not in PYTEST_ADDOPTS: some tests start a pytest of their own, which would inherit them.
    command = (*job.command, *_OPTIONS, f"--passed={results.passed_file}")
    print(f"{time.strftime('%X')} {job.name}: started", flush=True)
    began = time.monotonic()
    with results.log(job.name).open("a") as log:
        ended = subprocess.run(
            command,
            cwd=REPOSITORY,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=subprocess.STDOUT,
            check=False,
        )
    outcome = Outcome.FAILED if ended.returncode else Outcome.PASSED
    seconds = round(time.monotonic() - began)
    results.record_job(job.name, outcome, seconds)
    print(f"{time.strftime('%X')} {job.name}: {outcome} in {seconds} s", flush=True)
