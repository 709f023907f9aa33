"""Debian's own unattended-upgrades and its automatic reboot, and the units that reboot instead."""

import shutil
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.system import roots, toys
from tests.system.nspawn import Machine
from tests.system.packages import Installed

pytestmark = pytest.mark.long

EXAMPLES = Path(__file__).parents[2] / "packaging/examples/reboot"
UNIT = "reboot-when-safe.service"
CALLED = "/srv/shutdown.called"


@pytest.fixture
def host(tmp_path):
    with roots.copy(roots.root("bookworm"), tmp_path / "host") as place:
        yield Installed(place)


@pytest.mark.parametrize(("ours", "shutdowns"), [(False, "-r now\n"), (True, "")])
def test_example_apt_config_disables_unattended_upgrades_reboot(host, ours, shutdowns):
    toys.lay(host.place)
    host.apt("update")
    host.apt("install", "toy-a=1.0")
    host.write(
        "/etc/apt/apt.conf.d/51operator",
        f'Unattended-Upgrade::Origins-Pattern {{ "origin={toys.ORIGIN}"; }};\n'
        'Unattended-Upgrade::Automatic-Reboot "true";\n',
    )
    if ours:
        shutil.copy(EXAMPLES / "52no-automatic-reboot", host.place / "etc/apt/apt.conf.d")
    host.run("rm", "/sbin/shutdown")  # a link to systemctl
    host.write("/sbin/shutdown", f'#!/bin/sh\necho "$*" >>{CALLED}\n', 0o755)
    host.write(CALLED, "")
    # /run is new in each run.
    host.run("sh", "-c", "touch /run/reboot-required; unattended-upgrade --verbose")
    assert host.state("toy-a") == "installed 2.0"
    assert host.read(CALLED) == shutdowns


@pytest.fixture
def machine(host, tmp_path):
    """A running machine with the units and a trialboot that answers as /srv/answers says."""
    for unit in EXAMPLES.glob("reboot-when-safe.*"):
        shutil.copy(unit, host.place / "etc/systemd/system")
    host.write("/usr/bin/trialboot", '#!/bin/sh\n. /srv/answers\neval "exit \\$${1%%-*}"\n', 0o755)
    with Machine(host.place, tmp_path) as made:
        yield made


def test_example_unit_reboots_only_if_next_boot_differs_and_reboot_is_safe(machine):
    machine.run(("systemctl", "enable", "--now", "reboot-when-safe.timer"))
    for following, may_reboot in ((0, 0), (2, 0), (74, 0), (1, 1), (1, 74)):
        write(machine.place, "srv/answers", f"next={following}\nmay={may_reboot}\n")
        machine.run(("systemctl", "start", UNIT))
        shown = machine.run(("systemctl", "show", "-PResult", "-PActiveState", UNIT))
        assert shown.split() == ["exec-condition", "inactive"]
    machine.run(("systemctl", "reset-failed", UNIT))  # five starts at once are its limit
    write(machine.place, "srv/answers", "next=1\nmay=0\n")
    machine.reboot(("systemctl", "start", UNIT))
    assert machine.run(("systemctl", "is-active", "reboot-when-safe.timer")) == "active\n"
