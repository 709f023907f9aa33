"""The menu that GRUB reads: that of /boot, one on the ESP, one of another system, or not known."""

import os
import tempfile
from pathlib import Path

import pytest

from tests.unit.answers import known
from tests.unit.boot_hosts import FEDORA_CFG, BootHost, controlled_fedora
from tests.unit.loaders.efi_host import ESP, UDEV, Firmware, uefi_node
from tests.unit.loaders.grub_image import grub_image
from tests.unit.loaders.host_folder import OLD, PLAIN, UUID
from tests.unit.screens.reader import as_nobody
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.efi import (
    LoadOption,
    encode_boot_number,
    encode_boot_order,
    encode_load_option,
)
from trialboot.core.menus.menu import Menu
from trialboot.core.menus.other_boot_menus import OtherGrubMenu
from trialboot.loaders.menu_files import find_overriding_grub_menu, read_menu

CFG = "/boot/efi/EFI/debian/grub.cfg"
OTHER = "99999999-1111-2222-3333-444455556666"
ROOT = "77777777-1111-2222-3333-444455556666"
WHOLE = PLAIN.replace('default="0"', f'default="{OLD}"')
"""A menu that somebody has made on the ESP, with the older kernel as its default."""
MOUNTS = """\
22 1 8:3 / / rw - ext4 /dev/sda3 rw
23 22 8:2 / /boot rw - ext4 /dev/sda2 rw
24 23 8:1 / /boot/efi rw - vfat /dev/sda1 rw
"""
SIGNED = grub_image("/EFI/debian", "normal (memdisk)/grub.cfg\n")
WHOLE_ON_ESP = OtherGrubMenu(
    f"GRUB reads {CFG}, which boots /vmlinuz-6.1.0-56-amd64, and not /boot/grub/grub.cfg",
    "grub-install",
)


def leads_to(uuid, path="/grub"):
    """Give what Debian's grub-install writes to the ESP."""
    lines = (f"search.fs_uuid {uuid} root", f"set prefix=($root)'{path}'")
    return "\n".join((*lines, "configfile $prefix/grub.cfg\n"))


def other_system(uuid, led_by=CFG):
    menu = f"the menu of another system (UUID {uuid}), to which {led_by} leads"
    return OtherGrubMenu(f"GRUB reads {menu}, and not /boot/grub/grub.cfg", "grub-install")


def host(root, on_esp="", image=SIGNED):
    """Make a host with a separate /boot, started by shim from EFI/debian."""
    node, _ = uefi_node(root)
    node.write("/proc/self/mountinfo", MOUNTS)
    node.partition("sda2", "8:2", f"E:ID_FS_UUID={UUID}\nE:ID_FS_LABEL=boot\n")
    node.partition("sda3", "8:3", f"E:ID_FS_UUID={ROOT}\n")
    (root / "boot/efi/EFI/debian/grubx64.efi").write_bytes(image)
    if on_esp:
        node.write(CFG, on_esp)
    return node


def is_own(node):
    return isinstance(read_menu(node.host), Menu) and find_overriding_grub_menu(node.host) is None


@pytest.mark.parametrize(
    "on_esp",
    [
        leads_to(UUID),
        leads_to(UUID.upper()),
        f"search --fs-uuid --set=dev {UUID}\nconfigfile ($dev)/grub/grub.cfg\n",
        "search --label --set=root boot\nconfigfile ($root)/grub/grub.cfg\n",
        "search --file --set=root /grub/grub.cfg\nconfigfile ($root)/grub/grub.cfg\n",
        leads_to(UUID, "/gone"),
        "",
        "# nothing\n",
        "fi\n",
        "configfile (lvm/a-b)/grub/grub.cfg\n",
        "configfile $cmdpath/grub.cfg\n",
    ],
)
def test_host_menu_is_used_if_stub_on_esp_points_to_it_or_cannot_be_followed(tmp_path, on_esp):
    assert is_own(host(tmp_path, on_esp))


def test_full_menu_on_esp_is_reported_as_overriding_host_menu(tmp_path):
    node = host(tmp_path, WHOLE)
    assert find_overriding_grub_menu(node.host) == WHOLE_ON_ESP
    why = f"{WHOLE_ON_ESP.found}; «grub-install» changes that"
    assert read_menu(node.host) == Unknown(why)


def test_unevaluable_menu_on_esp_is_reported_as_overriding_host_menu(tmp_path):
    found = find_overriding_grub_menu(
        host(tmp_path, "set default=$grub_cpu\nmenuentry a { linux /a }\n").host
    )
    assert f"GRUB reads {CFG}, of which it is not known what it boots (unevaluable" in found.found


def test_overriding_menu_on_esp_is_described_by_entry_title_if_it_has_no_kernel(tmp_path):
    found = find_overriding_grub_menu(host(tmp_path, "menuentry 'Set-up' { fwsetup }\n").host)
    assert f"{CFG}, which boots «Set-up»," in found.found


def test_esp_stub_pointing_to_another_disk_is_reported(tmp_path):
    assert find_overriding_grub_menu(host(tmp_path, leads_to(OTHER)).host) == other_system(OTHER)


def test_stub_on_esp_is_followed_to_filesystem_that_it_selects_by_uuid(tmp_path):
    node = host(tmp_path, "search -u --set=root 7b07-0071\nconfigfile /EFI/own/grub.cfg\n")
    assert is_own(node)
    node.write("/boot/efi/EFI/own/grub.cfg", WHOLE)
    found = find_overriding_grub_menu(node.host)
    assert found.found.startswith(
        "GRUB reads /boot/efi/EFI/own/grub.cfg, which boots /vmlinuz-6.1"
    )


def test_menu_hidden_under_boot_mount_is_reported_as_foreign(tmp_path):
    """update-grub was once run while /boot was not mounted."""
    found = find_overriding_grub_menu(host(tmp_path, leads_to(ROOT, "/boot/grub")).host)
    assert found == other_system(f"{ROOT}, below what is mounted there")


# --- what is built into the image ---------------------------------------------------------------


@pytest.mark.parametrize(
    "image",
    [
        grub_image("/boot/grub", f"search.fs_uuid {UUID} root\nset prefix=($root)'/grub'\n"),
        grub_image("(,gpt2)/grub"),
        grub_image("(lvmid/a/b)/boot/grub"),
        grub_image("(memdisk)/boot/grub"),
    ],
)
def test_esp_grub_cfg_is_ignored_if_prefix_in_grub_image_points_elsewhere(tmp_path, image):
    """grub-install without shim builds the way into the image, and writes no file beside it."""
    assert is_own(host(tmp_path, WHOLE, image))


def test_grub_image_with_prefix_on_another_partition_is_reported(tmp_path):
    """A second system on this disk has installed its own GRUB over this one."""
    found = find_overriding_grub_menu(host(tmp_path, image=grub_image("(,gpt4)/boot/grub")).host)
    image = "/boot/efi/EFI/debian/grubx64.efi"
    assert found == OtherGrubMenu(
        f"GRUB reads the menu of another system (partition 4), to which {image} leads, "
        "and not /boot/grub/grub.cfg",
        "grub-install",
    )


def test_partition_number_in_grub_prefix_is_ignored_if_boot_is_on_raid(tmp_path):
    node = host(tmp_path, image=grub_image("(,gpt4)/boot/grub"))
    (tmp_path / "sys/devices/sda/sda2/md").mkdir()
    assert is_own(node)


def test_grub_cfg_next_to_fedora_style_image_is_read(tmp_path):
    assert (
        find_overriding_grub_menu(host(tmp_path, WHOLE, grub_image("/EFI/debian")).host)
        == WHOLE_ON_ESP
    )


# --- what the firmware starts -------------------------------------------------------------------


def test_menu_in_boot_grub2_is_used_if_esp_stub_points_there(tmp_path):
    node = host(tmp_path, leads_to(UUID, "/grub2"))
    node.write("/boot/grub2/grub.cfg", "set timeout=5\nmenuentry 'Only here' { linux /a }\n")
    menu = read_menu(node.host)
    assert [entry.title for entry in menu.entries] == ["Only here"]
    assert find_overriding_grub_menu(node.host) is None


def test_grub_cfg_in_efi_boot_folder_is_used_unless_shim_fallback_exists(tmp_path):
    node = host(tmp_path, leads_to(UUID))
    Firmware(tmp_path).put(
        "Boot0000", encode_load_option(LoadOption(description="disk", partition=ESP))
    )
    for name in ("BOOTX64.EFI", "grubx64.efi"):
        node.write(f"/boot/efi/EFI/BOOT/{name}", "")
    signed = grub_image("/boot/grub", "normal (memdisk)/grub.cfg\n")
    (tmp_path / "boot/efi/EFI/BOOT/grubx64.efi").write_bytes(signed)
    node.write("/boot/efi/EFI/BOOT/grub.cfg", leads_to(OTHER))
    found = find_overriding_grub_menu(node.host)
    led_by = "/boot/efi/EFI/BOOT/grub.cfg"
    assert found == other_system(OTHER, led_by)._replace(remedy="grub-install --removable")
    # shim prefers this program, which starts what a CSV file names: here Debian's own folder.
    node.write("/boot/efi/EFI/BOOT/fbx64.efi", "")
    node.write("/boot/efi/EFI/debian/BOOTX64.CSV", "")
    assert is_own(node)
    node.write(CFG, WHOLE)
    assert find_overriding_grub_menu(node.host) == WHOLE_ON_ESP
    node.write("/boot/efi/EFI/ubuntu/BOOTX64.CSV", "")
    assert is_own(node)


def test_grub_is_located_through_boot_order_during_bootnext_trial(tmp_path):
    node, firmware = host(tmp_path, WHOLE), Firmware(tmp_path)
    ours = LoadOption(
        description="trialboot trial", partition=ESP, file="/EFI/trialboot/shimx64.efi"
    )
    firmware.put("Boot0007", encode_load_option(ours))
    firmware.put("BootCurrent", encode_boot_number(7))
    assert find_overriding_grub_menu(node.host) == WHOLE_ON_ESP
    firmware.put("BootOrder", encode_boot_order([]))
    assert is_own(node)


def test_esp_menu_is_ignored_after_boot_by_non_grub_loader(tmp_path):
    node = host(tmp_path, WHOLE)
    Firmware(tmp_path).put("BootCurrent", encode_boot_number(1))
    assert is_own(node)


def test_esp_menu_is_ignored_after_boot_from_other_esp_or_network(tmp_path):
    node, firmware = host(tmp_path, WHOLE), Firmware(tmp_path)
    node.write("/run/udev/data/b8:1", UDEV.replace("UUID=03020100", "UUID=99020100"))
    assert is_own(node)
    node.write("/run/udev/data/b8:1", UDEV)
    assert find_overriding_grub_menu(node.host) == WHOLE_ON_ESP
    card = bytes.fromhex("030b2500") + bytes(33) + bytes.fromhex("7fff0400")
    firmware.put("Boot0000", b"\1\0\0\0" + bytes([len(card), 0]) + b"P\0\0\0" + card)
    assert is_own(node)


def test_host_menu_is_used_when_esp_is_unmounted(tmp_path):
    node = host(tmp_path, WHOLE)
    node.write("/proc/self/mountinfo", MOUNTS.rpartition("24 ")[0])
    assert is_own(node)


@pytest.mark.skipif(os.getuid() != 0, reason="only root can become somebody else")
def test_unprivileged_user_gets_host_menu_when_esp_is_root_only():
    with tempfile.TemporaryDirectory() as name:  # those of pytest are closed to others
        node = host(Path(name), WHOLE)
        Path(name).chmod(0o755)
        (node.root / "boot/efi").chmod(0o700)
        with as_nobody():
            assert is_own(node)
        assert find_overriding_grub_menu(node.host) == WHOLE_ON_ESP


def test_host_menu_is_used_when_bootcurrent_is_unreadable(tmp_path):
    node, firmware = host(tmp_path, WHOLE), Firmware(tmp_path)
    firmware.file("BootCurrent").unlink()
    firmware.file("BootCurrent").mkdir()
    assert is_own(node)


@pytest.mark.parametrize(("device", "name"), [("sda2", "sda2"), ("cciss/c0d0p2", "cciss!c0d0p2")])
def test_btrfs_uuid_is_looked_up_through_backing_partition(tmp_path, device, name):
    node = host(tmp_path, leads_to(OTHER))
    boot = f"23 22 0:25 /@boot /boot rw - btrfs /dev/{device} rw"
    node.write("/proc/self/mountinfo", MOUNTS.replace(MOUNTS.splitlines()[1], boot))
    assert is_own(node)
    node.write(f"/sys/class/block/{name}/dev", "8:2\n")
    assert find_overriding_grub_menu(node.host) == other_system(OTHER)


# --- what to do ---------------------------------------------------------------------------------


def test_advised_repair_command_depends_on_distribution(tmp_path):
    node = host(tmp_path, WHOLE)
    (tmp_path / "boot/grub").rename(tmp_path / "boot/grub2")
    found = find_overriding_grub_menu(node.host)
    assert found.remedy == f"mv {CFG} /root/ && dnf reinstall grub2-common"
    node.write("/usr/sbin/shim-install", "")
    found = find_overriding_grub_menu(node.host)
    assert found.remedy == "shim-install"


# --- healthy hosts of other distributions -------------------------------------------------------


def started_by(root, folder, on_esp):
    """Start a host by the shim in a folder of its ESP, which is sda1."""
    made = BootHost(root)
    made.write("/run/udev/data/b8:1", UDEV)
    made.write("/run/udev/data/b8:2", f"E:ID_FS_UUID={UUID}\n")
    made.write(f"/boot/efi/EFI/{folder}/shimx64.efi")
    made.write(f"/boot/efi/EFI/{folder}/grubx64.efi", grub_image(f"/EFI/{folder}"))
    made.write(f"/boot/efi/EFI/{folder}/grub.cfg", on_esp)
    firmware = Firmware(root)
    entry = LoadOption(description=folder, partition=ESP, file=f"/EFI/{folder}/shimx64.efi")
    firmware.put("Boot0000", encode_load_option(entry))
    firmware.put("BootCurrent", encode_boot_number(0))


def test_fedora_esp_stub_resolves_to_host_menu(tmp_path):
    fedora = controlled_fedora(tmp_path)
    search = f"search --no-floppy --root-dev-only --fs-uuid --set=dev {UUID}\n"
    lines = "set prefix=($dev)/grub2\nexport $prefix\nconfigfile $prefix/grub.cfg\n"
    started_by(tmp_path, "fedora", search + lines)
    assert isinstance(read_menu(fedora.host), Menu)
    assert find_overriding_grub_menu(fedora.host) is None


def test_rhel_8_menu_on_esp_is_accepted_as_host_menu(tmp_path):
    rhel = controlled_fedora(tmp_path)
    (tmp_path / "boot/grub2/grub.cfg").unlink()
    started_by(tmp_path, "redhat", FEDORA_CFG)
    (tmp_path / "etc").mkdir(exist_ok=True)
    (tmp_path / "etc/grub2-efi.cfg").symlink_to(tmp_path / "boot/efi/EFI/redhat/grub.cfg")
    rhel.write("/boot/efi/EFI/redhat/user.cfg", "GRUB2_PASSWORD=grub.pbkdf2.sha512.1\n")
    assert known(read_menu(rhel.host)).asks_password
    assert find_overriding_grub_menu(rhel.host) is None


def test_opensuse_stub_resolves_to_host_menu_on_btrfs_subvolume(tmp_path):
    opensuse = BootHost(tmp_path)
    root = "22 1 0:25 /@/.snapshots/1/snapshot / rw - btrfs /dev/sda2 rw\n"
    esp = "24 22 8:1 / /boot/efi rw - vfat /dev/sda1 rw\n"
    opensuse.write("/proc/self/mountinfo", root + esp)
    opensuse.write("/sys/class/block/sda2/dev", "8:2\n")
    opensuse.write("/boot/grub2/grub.cfg", PLAIN)
    lines = 'set prefix=(${root})/boot/grub2\nsource "${prefix}/grub.cfg"\n'
    relative = 'set btrfs_relative_path="yes"\n'
    started_by(tmp_path, "opensuse", f"{relative}search --fs-uuid --set=root {UUID}\n{lines}")
    assert isinstance(read_menu(opensuse.host), Menu)
    assert find_overriding_grub_menu(opensuse.host) is None
