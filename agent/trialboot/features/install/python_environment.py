"""Describes the Python environment that trialboot runs in."""

import hashlib
import sys
from importlib import metadata
from pathlib import Path

from trialboot import __file__ as package_file
from trialboot.features.install.install_system_files import PythonEnvironment


def current_python_environment() -> PythonEnvironment:
    """Return the environment that this process runs in."""
    is_virtual = sys.prefix != sys.base_prefix
    return PythonEnvironment(
        files=Path(package_file).parent / "system_files",
        # An environment has several names for its interpreter; any of them may have started us.
        python=f"{sys.prefix}/bin/python3" if is_virtual else sys.executable,
        base=str(Path(sys.executable).resolve()),
        build=_compute_build_id(),
        is_virtual=is_virtual,
    )


def _compute_build_id() -> str:
    """Return the hash of the list of installed files, which contains their hashes (PEP 376)."""
    try:
        record = metadata.distribution("trialboot").read_text("RECORD")
    except metadata.PackageNotFoundError:  # a checkout
        record = None
    return hashlib.sha256((record or "").encode()).hexdigest()
