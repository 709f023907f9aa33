"""For whom a rollback waits."""

import pytest

from trialboot.core.trial.inhibitors import PATIENCE, ShutdownLock, why_wait


def lock(who: str, uid: int = 0) -> ShutdownLock:
    return ShutdownLock(who=who, why="work", pid=42, uid=uid)


def test_nobody_holds_it_up() -> None:
    assert why_wait((), "", 0) == ""


def test_a_lock_is_named_until_the_patience_is_over() -> None:
    told = "backup (process 42) blocks it: work"
    assert why_wait([lock("backup")], "", PATIENCE - 1) == told
    assert why_wait([lock("backup")], "", PATIENCE) == ""


@pytest.mark.parametrize(
    "who",
    ["APT", "RPM", "PackageKit Daemon", "dnf5", "libzypp", "fwupd", "/usr/bin/apt-get -y upgrade"],
)
def test_an_update_is_never_cut_off(who: str) -> None:
    assert who in why_wait([lock(who), lock("backup")], "", 10 * PATIENCE)
    assert "backup" not in why_wait([lock(who), lock("backup")], "", 10 * PATIENCE)


@pytest.mark.parametrize("who", ["rsync -a /srv/apt-mirror /mnt", "screen capture", "laptop-mode"])
def test_a_name_that_only_contains_one_of_theirs_does_not_hold_it_up_for_ever(who: str) -> None:
    assert who in why_wait([lock(who)], "", PATIENCE - 1)
    assert why_wait([lock(who)], "", PATIENCE) == ""


def test_a_package_run_without_a_lock_is_not_cut_off_either() -> None:
    assert why_wait((), "dpkg", 10 * PATIENCE) == "a package run is under way (dpkg)"


def test_unprivileged_lock_named_like_a_package_manager_expires() -> None:
    assert "apt" in why_wait([lock("apt", uid=1000)], "", PATIENCE - 1)
    assert why_wait([lock("apt", uid=1000)], "", PATIENCE) == ""
