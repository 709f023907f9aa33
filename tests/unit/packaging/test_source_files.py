"""The files from which a package is built, in a checkout and in a source archive."""

import shutil
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.packaging.scripts import ROOT, run

SOURCES = {".gitignore", "packaging/source-files", "agent/a b.py", "debian/trialboot.install"}
LEFT_BEHIND = ("build/x.deb", "agent/__pycache__/a.pyc", ".ruff_cache/x", "debian/trialboot/x")


@pytest.mark.parametrize("has_git", [True, False], ids=["checkout", "archive"])
def test_source_file_list_excludes_build_artifacts(tmp_path: Path, *, has_git: bool) -> None:
    for name in (*SOURCES, *LEFT_BEHIND, "deleted"):
        write(tmp_path, name, "")
    for name in (".gitignore", "packaging/source-files"):
        shutil.copy(ROOT / name, tmp_path / name)
    if has_git:
        assert (
            run("git", "-C", tmp_path, "init")[0] == run("git", "-C", tmp_path, "add", ".")[0] == 0
        )
    (tmp_path / "deleted").unlink()
    code, listed, _ = run(tmp_path / "packaging/source-files")
    assert (code, set(listed.splitlines())) == (0, SOURCES)
