"""Under a real systemd the kept firmware is unmounted early, and what is left of it stays."""

from contextlib import closing
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.system.nspawn import Machine
from tests.system.packages import Installed
from tests.unit.packaging.scripts import with_places

UNITS = "etc/systemd/system"
KEPT = "/usr/lib/trialboot/kept/ab/firmware"
FILE = "/usr/lib/firmware/nic.bin"
# A container has no initrd: this unit runs the second initrd's script in its place.
INITRD = """\
[Unit]
DefaultDependencies=no
Before=trialboot-uncover.service
[Service]
Type=oneshot
Environment=rootmnt=/.
ExecStart=/bin/sh -ec "mount --bind /srv/cmdline /proc/cmdline; \\
  sh /usr/lib/trialboot/initramfs/scripts/trialboot; umount /proc/cmdline; cp {0} /run/early"
"""
SERVICE = "[Service]\nType=oneshot\nExecStart=/bin/sh -ec 'cp {0} /run/late; echo written >{0}'\n"


def test_kept_firmware_is_unmounted_early_even_if_that_unit_is_disabled(
    debian: Installed, tmp_path: Path
) -> None:
    place = debian.place
    write(place, f"{KEPT}/nic.bin", "kept\n")
    write(place, FILE, "packaged\n")
    write(place, "srv/cmdline", f"trialboot.firmware={KEPT}\n")
    for name, text in (("initrd-stand-in.service", INITRD), ("writer.service", SERVICE)):
        write(place, f"{UNITS}/{name}", text.format(FILE))
        debian.run("systemctl", "add-wants", "multi-user.target", name)
    debian.run("systemctl", "disable", "trialboot-uncover.service")
    with closing(Machine(place, tmp_path)) as machine:
        machine.start()
        found = machine.run(("cat", "/run/early", "/run/late", FILE, f"{KEPT}/nic.bin"))
        assert found.split() == ["kept", "packaged", "written", "kept"]
        result = machine.run(("systemctl", "show", "-PResult", "trialboot-uncover.service"))
        assert result == "success\n"
        assert "trialboot/kept" not in machine.run(("cat", "/proc/1/mountinfo"))


# A container may not change the kernel's settings, so files stand in for them.
ROLLED_BACK = """
mkdir -p /run/kernel/self
touch /run/trialboot/kept-modules-mounted /run/kernel/self/mountinfo
echo trialboot.modules=/usr/lib/trialboot/kept/ab/modules/6.12 >/run/kernel/cmdline
echo /bin/echo >/run/kernel/modprobe
sh /srv/uncover
"""


@pytest.mark.parametrize("debian", ["trixie", "sid"], indirect=True)
def test_kernel_finds_kept_modules_after_a_soft_reboot(machine: Machine) -> None:
    places = {"proc": "/run/kernel", "modprobe_path": "/run/kernel/modprobe"}
    write(machine.place, "srv/uncover", with_places("packaging/node/boot/uncover", **places))
    machine.run(("sh", "-ec", ROLLED_BACK))
    # After a boot, systemd reads a new mount up to a second late, and its options later still.
    options = ("systemctl", "show", "-POptions", "run-trialboot-late.mount")
    machine.wait_for(options, "x-initrd.mount")
    machine.run(("systemctl", "--no-block", "soft-reboot"))
    machine.wait_for(("systemctl", "show", "-PSoftRebootsCount"), "1\n", timeout=60)
    asked = machine.run(("sh", "-c", '"$(cat /run/kernel/modprobe)" veth'))
    assert asked == "-d /run/trialboot/late veth\n"
