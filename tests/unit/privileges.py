"""Skips tests that need root, or more than root has in an unprivileged container."""

import os
import re
from pathlib import Path

import pytest

_CAP_SYS_ADMIN = 21


def require_root(purpose):
    if os.getuid():
        pytest.skip(f"needs root, {purpose}")


def chown(path, user, group):
    require_root("to give a file away")
    os.chown(path, user, group)


def require_sys_admin(purpose):
    (held,) = re.findall(r"CapEff:\s+(\w+)", Path("/proc/self/status").read_text())
    if not int(held, 16) >> _CAP_SYS_ADMIN & 1:
        pytest.skip(f"needs CAP_SYS_ADMIN, {purpose}")
