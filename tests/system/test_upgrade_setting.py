"""The setting that an upgrade of the .deb from a release before 0.3.0 writes."""

import pytest

from tests.system.conftest import PACKAGE
from tests.system.packages import Installed
from tests.vm.released import RELEASES

SETTING = "/etc/trialboot/trialboot.d/10-upgrade.toml"
RELEASED = "/srv/released.deb"


def install(host: Installed, version: str = "") -> str:
    """Install a released package, or today's, and check that it accepts the configuration."""
    if version:
        if why := RELEASES[version].why_missing():
            pytest.skip(why)
        (host.place / RELEASED[1:]).write_bytes(RELEASES[version].package().read_bytes())
    said = host.run("dpkg", "--install", RELEASED if version else PACKAGE)
    host.run("python3", "-c", "from trialboot import config as c; c.read_config(c.Host())")
    return said


def test_upgrade_creates_and_announces_compatibility_drop_in_only_once(fresh: Installed) -> None:
    install(fresh, "0.2.0")
    assert f"may_reboot.without_change is set in {SETTING}" in install(fresh)
    assert "without_change = true" in fresh.run("trialboot", "config", "--show")
    fresh.write(SETTING, "may_reboot.without_change = false\n")
    install(fresh, "0.2.0")
    assert SETTING not in install(fresh)
    assert fresh.read(SETTING) == "may_reboot.without_change = false\n"
    fresh.run("dpkg", "--purge", "trialboot")
    assert not fresh.exists("/etc/trialboot")
    assert fresh.traces() == []


@pytest.mark.long
@pytest.mark.parametrize(
    ("version", "is_written"), [("0.1.0", True), ("0.3.0", False), ("", False)]
)
def test_compatibility_drop_in_is_written_only_on_upgrade_from_before_0_3(
    fresh: Installed, version: str, *, is_written: bool
) -> None:
    install(fresh, version)
    install(fresh)
    assert fresh.exists(SETTING) is is_written


@pytest.mark.long
def test_compatibility_drop_in_survives_package_removal_but_is_never_recreated(
    fresh: Installed,
) -> None:
    install(fresh, "0.2.0")
    install(fresh)
    fresh.run("dpkg", "--remove", "trialboot")
    install(fresh, "0.3.0")
    install(fresh)
    fresh.run("rm", SETTING)
    install(fresh)
    assert not fresh.exists(SETTING)
