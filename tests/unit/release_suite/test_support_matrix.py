"""The support matrix calls a row booted only if all its tests exist and have passed."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.release_suite import report
from tests.release_suite.booted import ROWS
from tests.release_suite.jobs import JOBS
from tests.release_suite.results import Results

ROOT = Path(__file__).parents[3]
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


@pytest.fixture
def page(tmp_path):
    """A page on which package A has passed the first row, on a machine whose results are gone."""
    file = tmp_path / "page.md"
    file.write_text("<!-- booted:begin -->\n<!-- booted:end -->\n")
    report.replace_block(file, report.booted_tables("A", ROWS[0].tests))
    return file


def test_page_keeps_rows_that_the_same_package_passed_on_another_machine(page, tmp_path):
    results = Results(tmp_path)
    results.passed_file.write_text("\n".join(ROWS[1].tests))
    report.write_support_matrix(page, "A", results)
    assert report.booted_tables("A", ROWS[0].tests + ROWS[1].tests) in page.read_text()


def test_page_keeps_no_row_of_another_package(page, tmp_path):
    report.write_support_matrix(page, "B", Results(tmp_path))
    assert report.booted_tables("B", ()) in page.read_text()


def test_failure_on_this_machine_outweighs_the_page(page, tmp_path):
    (tmp_path / "passed.tsv").write_text(f"1\tfailed\t{ROWS[0].tests[0]}\n")
    report.write_support_matrix(page, "A", Results(tmp_path))
    assert report.booted_tables("A", ()) in page.read_text()
