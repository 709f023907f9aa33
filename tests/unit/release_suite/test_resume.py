"""A run of pytest that was interrupted goes on where it has stopped."""

import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[3]
TESTS = """\
import pytest

@pytest.fixture
def broken_teardown():
    yield
    raise OSError

def test_good(): pass
def test_bad(): assert False
def test_skipped(): pytest.skip()
def test_teardown(broken_teardown): pass
"""


def test_resuming_pytest_skips_only_tests_that_already_passed(tmp_path: Path) -> None:
    (tmp_path / "test_it.py").write_text(TESTS)
    passed = tmp_path / "passed.txt"
    options = ["-p", "tests.release_suite.resume", f"--passed={passed}", "-v", tmp_path]
    command = [sys.executable, "-m", "pytest", "--rootdir", tmp_path, "-c", "/dev/null", *options]
    for wanted in ("test_good PASSED", "test_good SKIPPED"):
        run = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
        assert wanted in run.stdout
        assert "test_bad FAILED" in run.stdout
        assert passed.read_text() == "test_it.py::test_good\n"
    rows = [line.split("\t") for line in (tmp_path / "passed.txt.tsv").read_text().splitlines()]
    assert all(seconds.isdigit() for seconds, _, _ in rows)
    outcomes = [outcome for _, outcome, name in rows if name.endswith(("good", "bad"))]
    assert outcomes == ["passed", "failed", "failed"]
    assert "assert False" in (tmp_path / "passed.txt.failures").read_text()
