"""Builds a small tree of files."""

import os
from pathlib import Path


def make_tree(root: Path) -> None:
    (root / "b/c").mkdir(parents=True)
    (root / "b/c/one.ko.xz").write_text("1", encoding="utf-8")
    (root / "a").write_text("2", encoding="utf-8")
    (root / "z").symlink_to("b")
    os.mkfifo(root / "pipe")
