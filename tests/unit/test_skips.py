"""CI fails on a skip that is not listed."""

import subprocess
import sys
from pathlib import Path

TESTS = """\
import pytest
def test_listed(): pytest.skip("this kernel has no netkit")
def test_not_listed(): pytest.skip("no helm")
@pytest.mark.skip(reason="later")
def test_marked(): pass
"""


def test_only_listed_reason_skips_a_test_or_a_module(tmp_path):
    (tmp_path / "test_some.py").write_text(TESTS)
    (tmp_path / "test_module.py").write_text("import pytest; pytest.importorskip('absent')")
    options = ("-p", "tests.skips", "--disable-plugin-autoload", "--continue-on-collection-errors")
    done = subprocess.run(
        [sys.executable, "-m", "pytest", *options],
        cwd=tmp_path,
        env={"PYTHONPATH": str(Path(__file__).parents[2])},
        capture_output=True,
        text=True,
        check=False,
    )
    assert "1 failed, 1 skipped, 2 errors" in done.stdout
