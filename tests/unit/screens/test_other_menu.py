"""An armed node whose GRUB reads a menu on the ESP, which somebody has made with grub-mkconfig."""

from pathlib import Path

from tests.unit.cli.shell import Screen
from tests.unit.loaders.efi_host import DEBIAN, UDEV, Firmware
from tests.unit.loaders.host_folder import UUID
from tests.unit.scenarios.node import NEW
from tests.unit.screens.life import Life, life
from tests.unit.screens.verdicts import SOUND
from trialboot.core.menus.efi import encode_boot_number, encode_boot_order, encode_load_option
from trialboot.core.menus.menu import KNOWN_GOOD

CFG = "boot/grub/grub.cfg"
ON_ESP = "/boot/efi/EFI/debian/grub.cfg"
INSTEAD = f"GRUB reads {ON_ESP}, which boots our known-good, and not /{CFG}"


def frozen(root: Path, *, pinned: bool = True) -> Life:
    """Make a node with UEFI, and copy its present menu to the ESP; then comes a new kernel."""
    node = life(root)
    esp = "24 22 8:1 / /boot/efi rw - vfat /dev/sda1 rw\n"
    node.write("/proc/self/mountinfo", f"22 1 8:2 / / rw - ext4 /dev/sda2 rw\n{esp}")
    node.write("/run/udev/data/b8:1", UDEV)
    node.write("/run/udev/data/b8:2", f"E:ID_FS_UUID={UUID}\n")
    firmware = Firmware(root)
    firmware.put("Boot0000", encode_load_option(DEBIAN))
    firmware.put("BootOrder", encode_boot_order([0]))
    firmware.put("BootCurrent", encode_boot_number(0))
    for name in ("shimx64", "grubx64"):
        node.write(f"/boot/efi/EFI/debian/{name}.efi", "")
    if pinned:
        node.judge(SOUND)
        node.arm()
        node.judge(SOUND)
        assert KNOWN_GOOD in (root / CFG).read_text()
    node.write(ON_ESP, (root / CFG).read_text())
    node.install_kernel(NEW)
    node.menu(NEW)
    node.observe_changes()
    return node


def said(node: Life, *command: str) -> str:
    screen = Screen()
    screen.main(node.host, *command)
    return screen.out + screen.err


def test_stale_menu_on_esp_makes_next_boot_unknown_on_all_screens(tmp_path: Path) -> None:
    node = frozen(tmp_path)
    why = f"{INSTEAD}; «grub-install» changes that"
    why = why.replace("«", "'").replace("»", "'")
    assert said(node, "next").startswith(
        f"UNKNOWN: the next boot is not known\n\n  reason  {why}\n"
    )
    status = said(node, "status", "--verbose")
    assert "kept, and the loader's default" not in status
    assert f"next boot not known {why}" in " ".join(status.split())
    doctor = said(node, "doctor")
    assert f"  problem  boot loader: {INSTEAD}\n           → grub-install\n" in doctor


def test_arm_with_stale_menu_on_esp_fails_and_suggests_grub_install(tmp_path: Path) -> None:
    node = frozen(tmp_path, pinned=False)
    told = said(node, "arm")
    assert told.startswith("NOT ARMED: ")
    assert f"GRUB reads {ON_ESP}, which boots /vmlinuz-" in told
    assert "→ grub-install\n" in told


def test_disarm_removes_known_good_entry_despite_stale_menu_on_esp(tmp_path: Path) -> None:
    node = frozen(tmp_path)
    node.mode = "observe"
    node.observe_changes()
    assert not node.decision.trial.pinned
    assert KNOWN_GOOD not in (tmp_path / CFG).read_text()


def test_next_boot_becomes_known_once_esp_menu_redirects_to_main_menu(tmp_path: Path) -> None:
    node = frozen(tmp_path)
    lines = f"search.fs_uuid {UUID} root\nset prefix=($root)'/boot/grub'\n"
    node.write(ON_ESP, f"{lines}configfile $prefix/grub.cfg\n")
    node.observe_changes()
    assert f"→ {NEW}" in said(node, "next")
