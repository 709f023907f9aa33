"""Compiles a package's Python files natively, which takes an emulated guest minutes.

The package's own postinst still runs py3compile, and finds each file up to date.
"""

import io
import os
import tarfile
import tempfile
from pathlib import Path
from typing import Final

from tests.vm import command

PACKAGE_FOLDER: Final = "/usr/lib/python3/dist-packages/trialboot"


def compile_package(package: Path, version: str) -> bytes | None:
    """Return a .tar.gz of the bytecode for a Python such as 3.11; None if this host lacks it."""
    python = _find_python(version)
    if python is None:
        return None
    packed = io.BytesIO()
    with tempfile.TemporaryDirectory() as tree, tarfile.open(fileobj=packed, mode="w:gz") as tar:
        command.output("dpkg-deb", "--extract", package, tree)
        options = ("-q", "--invalidation-mode=timestamp", "-s", tree, "-p", "/")
        source = f"{tree}{PACKAGE_FOLDER}"
        command.output(python, "-I", "-m", "compileall", *options, source, timeout=300)
        for folder in sorted(Path(tree).rglob("__pycache__")):
            tar.add(folder, folder.relative_to(tree))
    return packed.getvalue()


def _find_python(version: str) -> Path | None:
    system = Path("/usr/bin").glob(f"python{version}")
    root = Path(os.environ.get("PYENV_ROOT") or Path.home() / ".pyenv")
    pyenv = root.glob(f"versions/{version}.*/bin/python")
    return next(iter((*system, *pyenv)), None)
