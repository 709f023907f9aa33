"""Under a real systemd the kept firmware is unmounted before any ordinary service starts."""

from contextlib import closing
from pathlib import Path

from tests.fakes.folder import write
from tests.system.nspawn import Machine
from tests.system.packages import Installed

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
