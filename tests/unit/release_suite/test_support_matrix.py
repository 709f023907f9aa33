"""The support matrix calls a row booted only if all its tests exist and have passed."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.release_suite import report
from tests.release_suite.booted import ROWS
from tests.release_suite.jobs import JOBS
from tests.release_suite.results import TABLE, Results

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
        ([], "**not shown**"),
        ([("2", "new", "passed")], "booted"),
        ([("1", "old", "passed")], "**not shown**"),
        ([("2", "old", "passed")], "booted before a fix, as `old`"),
        ([("2", "old", "passed"), ("2", "new", "failed")], "**not shown**"),
        ([("2", "old", "failed"), ("2", "new", "passed")], "booted"),
    ],
)
def test_row_shows_last_attempt_of_its_job_on_this_version(tmp_path, attempts, shown):
    table = tmp_path / "results.tsv"
    table.write_text(TABLE.read_text())
    for version, digest, outcome in attempts:
        Results(version, digest, table, tmp_path).record_job("lvm", outcome, 1)
    lines = report.booted_tables(Results("2", "new", table, tmp_path)).splitlines()
    lines.remove(f"| Debian 12 | GRUB, UEFI | LVM | the ESP | {shown} |")
    assert sum("not shown" in line for line in lines) == len(ROWS) - 1


def test_only_the_marked_part_of_the_page_is_replaced(tmp_path):
    page = tmp_path / "page.md"
    page.write_text("a\n<!-- booted:begin -->\nold\n<!-- booted:end -->\nb\n")
    report.replace_block(page, "new\n")
    assert page.read_text() == "a\n<!-- booted:begin -->\nnew\n<!-- booted:end -->\nb\n"
