"""The support matrix calls a row booted only if all its tests exist and have passed."""

import os
import subprocess
import sys
from pathlib import Path

from tests.release_suite import booted, report
from tests.release_suite.jobs import JOBS

ROOT = Path(__file__).parents[3]
ROWS = (*booted.HOSTS, *booted.FAULTS, *booted.UPGRADES)
TESTS = {test for row in ROWS for test in row.tests}


def test_every_row_names_tests_that_exist():
    collect = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-m", "vm", "tests/vm"]
    environment = os.environ | {"TRIALBOOT_GUESTS": "bookworm trixie", "PYTEST_ADDOPTS": ""}
    listed = subprocess.check_output(collect, cwd=ROOT, env=environment, text=True)
    assert TESTS - set(listed.splitlines()) == set()


def test_jobs_have_different_names():
    assert len({job.name for job in JOBS}) == len(JOBS)


def test_row_is_not_booted_while_one_of_its_tests_has_not_passed():
    (lvm,) = (row for row in ROWS if row.name == "lvm")
    lines = report.booted_tables("it", TESTS - {lvm.tests[0]}).splitlines()
    assert [line for line in lines if "not shown" in line] == [
        "| Debian 12 | GRUB, UEFI | LVM | the ESP | **not shown** |"
    ]
    assert sum(line.endswith("| booted |") for line in lines) == len(ROWS) - 1


def test_only_the_marked_part_of_the_page_is_replaced(tmp_path):
    page = tmp_path / "page.md"
    page.write_text("a\n<!-- booted:begin -->\nold\n<!-- booted:end -->\nb\n")
    report.replace_block(page, "new\n")
    assert page.read_text() == "a\n<!-- booted:begin -->\nnew\n<!-- booted:end -->\nb\n"
