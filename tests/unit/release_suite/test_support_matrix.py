"""The support matrix calls a row booted only if all its tests exist and have passed."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.release_suite import report
from tests.release_suite.booted import ROWS
from tests.release_suite.jobs import JOBS
from tests.release_suite.results import Attempt, Outcome

ROOT = Path(__file__).parents[3]
TESTS = {test for row in ROWS for test in row.tests}


def test_every_row_names_tests_that_exist():
    collect = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-m", "vm", "tests/vm"]
    environment = os.environ | {"TRIALBOOT_GUESTS": "bookworm trixie", "PYTEST_ADDOPTS": ""}
    listed = subprocess.check_output(collect, cwd=ROOT, env=environment, text=True)
    assert TESTS - set(listed.splitlines()) == set()


def test_jobs_have_different_names():
    assert len({job.name for job in JOBS}) == len(JOBS)


@pytest.mark.parametrize(
    ("attempts", "shown"),
    [
        ([], "**not run** | "),
        ([("1", "passed")], "passed | 1"),
        ([("1", "passed"), ("2", "waived")], "passed | 1"),
        ([("1", "passed"), ("2", "failed")], "**failed** | 2"),
        ([("2", "failed"), ("2", "passed")], "passed | 2"),
    ],
)
def test_row_shows_the_last_run_of_its_job_and_that_release(attempts, shown):
    runs = [Attempt(version, "d", "c", "lvm", Outcome(ended), 1) for version, ended in attempts]
    lines = report.booted_tables(runs).splitlines()
    lines.remove(f"| Debian 12 | GRUB, UEFI | LVM | the ESP | {shown} |")
    assert sum("not run" in line for line in lines) == len(ROWS) - 1


def test_only_the_marked_part_of_the_page_is_replaced(tmp_path):
    page = tmp_path / "page.md"
    page.write_text("a\n<!-- booted:begin -->\nold\n<!-- booted:end -->\nb\n")
    report.replace_block(page, "new\n")
    assert page.read_text() == "a\n<!-- booted:begin -->\nnew\n<!-- booted:end -->\nb\n"
