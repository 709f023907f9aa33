"""Skips a test whose program is not installed. CI fails on such a skip: see `skips.py`."""

import os
import shutil

import pytest


def require_program(name):
    """Return the path of a program, or skip the test or its whole module."""
    __tracebackhide__ = True  # so that the list of skips names the caller
    found = shutil.which(name, path=f"{os.environ['PATH']}:/usr/sbin:/sbin")
    if not found:
        pytest.skip(f"not installed: {name}", allow_module_level=True)
    return found
