"""Builds small packages for the tests of the release suite."""

import shutil
from collections.abc import Mapping
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.release_suite.results import TABLE
from tests.vm import command


def build(folder: Path, files: Mapping[str, str], version: str = "1") -> Path:
    """Build a .deb in a folder, from these files and those of earlier calls."""
    if shutil.which("dpkg-deb") is None:
        pytest.skip("dpkg-deb is missing")
    tree, size = folder / "tree", sum(map(len, files.values()))
    control = f"Package: toy\nVersion: {version}\nArchitecture: all\nInstalled-Size: {size}\n"
    for name, text in {"DEBIAN/control": control, **files}.items():
        write(tree, name, text)
    command.output("dpkg-deb", "--nocheck", "-Znone", "--build", tree, folder / "toy.deb")
    return folder / "toy.deb"


def new_table(folder: Path) -> Path:
    """Write a table of results that has only its heading."""
    return write(folder, "results.tsv", TABLE.read_text().splitlines(keepends=True)[0])
