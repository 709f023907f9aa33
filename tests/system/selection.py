"""Chooses the tests in containers that CI leaves to `make test-long`, besides those marked so.

A container costs 10 to 20 CPU seconds on a slow machine, and CI has an hour. It keeps the main
path of each subject. After a change to one of these subjects, run its file with `-m system`.
"""

from typing import Final

import pytest

_RARELY_BROKEN: Final = {
    "doctor": ("",),
    "downgrade": ("",),
    "failing_daemon": ("daemon_that_never_starts", "slow_or_stopped"),
    "kexec_tools": ("",),
    "leaving": ("",),
    "maintainer_scripts": ("killed", "package_can_be_reinstalled", "removal_can_be_completed"),
    "networkd": ("",),
    "new_node": ("",),
    "package_quality": ("autopkgtest", "piuparts"),
    "package_repair": ("",),
    "reboot_after_packages": ("failed_package_run", "pin_worker"),
    "release": ("",),
    "rpm": ("dnf_exit_code", "dnf_plan", "install_honors", "plain_rpm", "reinstall"),
    "rpm_releases": ("",),
    "service": ("daemon_starts_after", "doctor_works", "orderly_restarts", "status_reflects"),
    "standstill": ("offline_update", "soft_reboot"),
    "uncover": ("",),
    "undo_advice": ("",),
    "upgrade_plan": ("inputs_change", "plans_name_what_dnf", "removals"),
    "upgrade_setting": ("",),
    "upgrade_timer": ("crash", "upgrade_of_the_package"),
    "warnings": ("",),
    "watchdog_initrd": ("",),
}
"""The beginnings of the tests' names by file, both without `test_`."""
_ALSO_ON_TRIXIE: Final = {"service": ("daemon_runs",), "standstill": ("",)}
"""These depend most on the versions of Python and systemd."""


def is_left_to_release(item: pytest.Item) -> bool:
    """Return whether a test rarely breaks, or repeats another one on a newer Debian."""
    file, name = item.path.stem.removeprefix("test_"), item.name.removeprefix("test_")
    values = item.callspec.params.values() if hasattr(item, "callspec") else ()
    repeats_on_trixie = "trixie" in values and not name.startswith(_ALSO_ON_TRIXIE.get(file, ()))
    return "sid" in values or repeats_on_trixie or name.startswith(_RARELY_BROKEN.get(file, ()))
