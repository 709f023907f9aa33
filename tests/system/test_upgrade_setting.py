"""A setting that the removal of an earlier release has moved aside comes back."""

from tests.system.conftest import PACKAGE
from tests.system.packages import Installed


def test_setting_that_was_moved_aside_comes_back_and_is_purged(fresh: Installed) -> None:
    fresh.run("mkdir", "-p", "/var/lib/trialboot")
    fresh.write("/var/lib/trialboot/10-upgrade.toml", "may_reboot.without_change = true\n")
    fresh.run("dpkg", "--install", PACKAGE)
    assert "without_change = true" in fresh.run("trialboot", "config", "--show")
    fresh.run("dpkg", "--purge", "trialboot")
    assert not fresh.exists("/etc/trialboot")
    assert fresh.traces() == []
