"""For whom a rollback waits."""

import pytest

from trialboot.core.trial.execution.shutdown_inhibitors import (
    PATIENCE,
    ShutdownLock,
    why_reboot_inhibited,
)


def lock(who: str, uid: int = 0) -> ShutdownLock:
    return ShutdownLock(who=who, why="work", pid=42, uid=uid)


def test_rollback_does_not_wait_without_inhibitors() -> None:
    assert why_reboot_inhibited((), "", 0) == ""


def test_inhibitor_lock_delays_rollback_until_timeout() -> None:
    told = "backup (process 42) blocks it: work"
    assert why_reboot_inhibited([lock("backup")], "", PATIENCE - 1) == told
    assert why_reboot_inhibited([lock("backup")], "", PATIENCE) == ""


@pytest.mark.parametrize(
    "who",
    ["APT", "RPM", "PackageKit Daemon", "dnf5", "libzypp", "fwupd", "/usr/bin/apt-get -y upgrade"],
)
def test_inhibitor_lock_held_by_updater_delays_rollback_beyond_timeout(who: str) -> None:
    assert who in why_reboot_inhibited([lock(who), lock("backup")], "", 10 * PATIENCE)
    assert "backup" not in why_reboot_inhibited([lock(who), lock("backup")], "", 10 * PATIENCE)


@pytest.mark.parametrize("who", ["rsync -a /srv/apt-mirror /mnt", "screen capture", "laptop-mode"])
def test_inhibitor_lock_times_out_if_its_name_only_resembles_an_updater(who: str) -> None:
    assert who in why_reboot_inhibited([lock(who)], "", PATIENCE - 1)
    assert why_reboot_inhibited([lock(who)], "", PATIENCE) == ""


def test_package_run_without_lock_delays_rollback_beyond_timeout() -> None:
    assert why_reboot_inhibited((), "dpkg", 10 * PATIENCE) == "a package run is under way (dpkg)"


def test_unprivileged_lock_named_like_a_package_manager_expires() -> None:
    assert "apt" in why_reboot_inhibited([lock("apt", uid=1000)], "", PATIENCE - 1)
    assert why_reboot_inhibited([lock("apt", uid=1000)], "", PATIENCE) == ""
