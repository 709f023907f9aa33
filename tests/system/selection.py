"""Chooses the tests in containers that CI leaves to `make test-long`, besides those marked so."""

from typing import Final

import pytest

_RARELY_BROKEN: Final = (
    "test_new_node.py",
    "test_release.py",
    "test_rpm_releases.py",
    "test_upgrade_setting.py",
    "test_watchdog_initrd.py",
    "test_package_quality.py::test_piuparts",
    "test_package_quality.py::test_autopkgtest",
    "test_rpm.py::test_dnf_exit_code",
    "test_rpm.py::test_dnf_plan",
    "test_rpm.py::test_plain_rpm",
)
_ALSO_ON_TRIXIE: Final = (
    "test_kexec_tools.py",
    "test_package_quality.py",
    "test_service.py::test_daemon_runs",
    "test_shutdown_locks.py",
    "test_standstill.py",
    "test_uncover.py",
    "test_verification.py::test_sandboxed",
    "test_transactions.py::test_each_apt_run",
)
"""These depend on the version of systemd, apt or lintian."""


def is_left_to_release(item: pytest.Item) -> bool:
    """Return whether a test rarely breaks, or repeats another one on a newer Debian."""
    name = f"{item.path.name}::{item.name}"
    values = item.callspec.params.values() if hasattr(item, "callspec") else ()
    is_repeat = "sid" in values or ("trixie" in values and not name.startswith(_ALSO_ON_TRIXIE))
    return is_repeat or name.startswith(_RARELY_BROKEN)
