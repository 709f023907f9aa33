"""Skips tests that need more than root has in an unprivileged container."""

import re
from pathlib import Path

import pytest

_CAP_SYS_ADMIN = 21


def require_sys_admin(purpose):
    (held,) = re.findall(r"CapEff:\s+(\w+)", Path("/proc/self/status").read_text())
    if not int(held, 16) >> _CAP_SYS_ADMIN & 1:
        pytest.skip(f"needs CAP_SYS_ADMIN, {purpose}")
