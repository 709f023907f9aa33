"""An armed GRUB in a Debian root, and the check that the host boots its own entries again."""

import shutil
from collections.abc import Mapping
from pathlib import Path

from tests.host import grub_flow
from tests.system.packages import Installed
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.grub import format_environment, parse_environment

CFG = "/boot/grub/grub.cfg"
ENVIRONMENT = "/boot/grub/grubenv"
KNOWN_GOOD = "trialboot-known-good"
# The host's own: what its operator had saved before we came.
THEIRS = {"saved_entry": "theirs"}
# Runs in the root, on the package that is installed there.
ARM = """
from pathlib import Path
from tests.host import grub_flow
from trialboot.loaders.grub import Grub
work = Path("/srv/work")
work.mkdir()
grub_flow.arm(Grub(grub_flow.on_sda2(work)), work)
"""


def furnish(debian: Installed) -> str:
    """Give the root two kernels and a menu of its own; return that menu."""
    for release in grub_flow.RELEASES:
        debian.write(f"/boot/vmlinuz-{release}", f"kernel {release}")
        debian.write(f"/boot/initrd.img-{release}", f"initrd {release}")
    debian.write("/etc/default/grub", grub_flow.DEFAULTS)
    debian.write("/usr/sbin/grub-probe", grub_flow.PROBE, 0o755)
    debian.run("mkdir", "-p", "/boot/grub")
    debian.run("update-grub")
    (debian.place / ENVIRONMENT[1:]).write_bytes(format_environment(THEIRS))
    return debian.read(CFG)


def arm(debian: Installed, python: str = "python3") -> None:
    """Make a kept boot set the default and another kernel the one-shot, as a trial does."""
    (debian.place / "srv/tests/host").mkdir(parents=True)
    shutil.copy(Path(grub_flow.__file__), debian.place / "srv/tests/host/grub_flow.py")
    debian.run("env", "PYTHONPATH=/srv", python, "-B", "-c", ARM)
    assert KNOWN_GOOD in debian.read(CFG)
    assert environment(debian)["saved_entry"] == KNOWN_GOOD
    assert environment(debian)["next_entry"]


def environment(debian: Installed) -> Mapping[str, str]:
    # Not by grub-editenv: GRUB 2.14's wants to know the device, and an overlay has none.
    values = parse_environment((debian.place / ENVIRONMENT[1:]).read_bytes())
    assert not isinstance(values, Unknown), values.why
    return values


def menu(text: str) -> list[str]:
    """Give what GRUB runs: an empty script of ours leaves two lines of comment."""
    return [line for line in text.splitlines() if line and not line.startswith("#")]


def boots_as_ever(debian: Installed, own: str) -> None:
    """Make sure that menu, default and one-shot are what the host had without us."""
    assert menu(debian.read(CFG)) == menu(own)
    assert environment(debian) == THEIRS
    debian.run("update-grub")
    assert menu(debian.read(CFG)) == menu(own)
