"""GRUB itself, in its emulator, takes a one-shot from a RAID member.

It is in the member's boot sectors, or in the ESP that each member of a RAID1 holds.
"""

from pathlib import Path

import pytest

from tests.host.carrier_scripts import START, disk, own_block
from tests.host.grub_emulator import printed_by_grub
from trialboot.core.formats.small_fat_image import (
    SIZE,
    SmallFatContent,
    build_small_fat_image,
    parse_small_fat_image,
)
from trialboot.core.menus.grub import format_environment, parse_environment

MENU = """\
unset cmdpath
set {variable}={folder}
. {script}
terminal_output console
echo "+default=$default once=$boot_once"
halt
"""
MEMBER = SmallFatContent("1A2B-3C4D", format_environment({"trialboot_once": "one>two"}))


def boot(
    folder: Path, image: Path, script: str = "", started_from: str = "", variable: str = "cmdpath"
) -> str:
    (folder / "own.cfg").write_text(script or own_block(f"raid-member:{MEMBER.serial}"))
    (folder / "grub.cfg").write_text(
        MENU.format(script="$prefix/own.cfg", folder=started_from, variable=variable)
    )
    (folder / "device.map").write_text(f"(hd0) {image}\n")
    said = printed_by_grub(folder, "-m", folder / "device.map")
    return next(line for line in said.splitlines() if "+default" in line)


def test_grub_consumes_one_shot_and_changes_nothing_else_on_disk(tmp_path: Path) -> None:
    image = tmp_path / "disk"
    image.write_bytes(disk(build_small_fat_image(MEMBER)))
    assert "+default=one>two once=true" in boot(tmp_path, image)
    left = image.read_bytes()
    ours = parse_small_fat_image(left[START * 512 :][:SIZE])
    assert ours is not None
    assert parse_environment(ours.content) == {"trialboot_once": ""}
    assert left == disk(build_small_fat_image(SmallFatContent(MEMBER.serial, ours.content)))
    assert "+default= once=" in boot(tmp_path, image)


def test_grub_boots_default_if_carrier_of_one_shot_is_missing(tmp_path: Path) -> None:
    image = tmp_path / "disk"
    image.write_bytes(disk(bytes(SIZE)))
    assert "+default= once=" in boot(tmp_path, image)


def test_grub_boots_one_shot_from_mirrored_esp_without_writing_to_disk(tmp_path: Path) -> None:
    """The other member would not have what it writes. Without BootNext it does not look there."""
    image = tmp_path / "disk"
    image.write_bytes(disk(build_small_fat_image(MEMBER)))
    script = own_block("boot-next:/boot/efi", CARRIER_READ_ONLY="yes")
    assert "+default=one>two once=true" in boot(tmp_path, image, script, "(hd0,msdos1)")
    assert image.read_bytes() == disk(build_small_fat_image(MEMBER))
    assert "+default= once=" in boot(tmp_path, image, script, "(hd0,msdos1)/EFI/BOOT")


@pytest.mark.parametrize("variable", ["cmdpath", "fw_path"])
def test_grub_clears_one_shot_on_unmirrored_esp(tmp_path: Path, variable: str) -> None:
    """Each build of GRUB has its own folder in one of these variables."""
    image = tmp_path / "disk"
    image.write_bytes(disk(build_small_fat_image(MEMBER)))
    script = own_block("boot-next:/boot/efi")
    assert "+default=one>two once=true" in boot(tmp_path, image, script, "(hd0,msdos1)", variable)
    assert "+default= once=" in boot(tmp_path, image, script, "(hd0,msdos1)", variable)
