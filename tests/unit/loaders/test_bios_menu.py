"""The menu of a GRUB that a BIOS starts: another system may have installed its own."""

import struct

import pytest

from tests.fakes.boot_programs import SECTOR, boot_sector, core_image, installed
from tests.unit.loaders.host_folder import UUID, make_node
from trialboot.core.menus.menu import Menu
from trialboot.core.menus.other_boot_menus import OtherGrubMenu
from trialboot.loaders.menu_files import find_overriding_grub_menu, read_menu

OTHER = "99999999-1111-2222-3333-444455556666"
WINDOWS = b"\x33\xc0".ljust(SECTOR - 2, b"\0") + b"\x55\xaa"
EMPTY = bytes(SECTOR - 2) + b"\x55\xaa"
"""What a plain GPT has there."""


def image(prefix, script=""):
    """Make an image with a prefix and a script built in."""
    objects = [(2, script)] if script else []
    told = ""
    for kind, text in [(0, "module"), *objects, (3, prefix)]:
        room = -(-(len(text) + 1) // 4) * 4
        told += struct.pack("<II", kind, 8 + room).decode() + text.ljust(room, "\0")
    return core_image("2.06", told)


def search(uuid):
    return f"search.fs_uuid {uuid} root\nset prefix=($root)'/boot/grub'\n"


def host(root, **disks):
    """Make a host with /boot on sda2."""
    node = make_node(root)
    node.write("/run/udev/data/b8:2", f"E:ID_FS_UUID={UUID}\n")
    (root / "sys/block").mkdir()
    for name, content in disks.items():
        node.write(f"/dev/{name.replace('!', '/')}", "").write_bytes(content)
        (root / f"sys/devices/{name}").mkdir(exist_ok=True)
        (root / f"sys/block/{name}").symlink_to(root / f"sys/devices/{name}")
    return node


def is_own(node):
    return isinstance(read_menu(node.host), Menu) and find_overriding_grub_menu(node.host) is None


@pytest.mark.parametrize(
    "core",
    [
        image("(,msdos2)/boot/grub"),
        image("/boot/grub", search(UUID)),
        image("(mduuid/aa)/boot/grub"),
        image("(memdisk)/boot/grub"),
        image("(,msdos2)/gone"),
        core_image("2.06"),
        bytes(40 * SECTOR),
    ],
)
def test_host_menu_is_used_if_core_image_points_to_it_or_is_unrecognized(tmp_path, core):
    assert is_own(host(tmp_path, sda=installed(core)))


@pytest.mark.parametrize(
    ("core", "found_by"),
    [
        (image("(,msdos5)/boot/grub"), "partition 5"),
        (image("/boot/grub", search(OTHER)), f"UUID {OTHER}"),
    ],
)
@pytest.mark.parametrize("beside", ["sdb", "cciss!c0d0"])
def test_grub_installed_by_another_system_is_detected(tmp_path, core, found_by, beside):
    menu = f"the menu of another system ({found_by}), to which /dev/sda leads"
    told = OtherGrubMenu(
        f"GRUB reads {menu}, and not /boot/grub/grub.cfg", "grub-install /dev/sda"
    )
    node = host(tmp_path, **{"sda": installed(core), beside: EMPTY})
    assert find_overriding_grub_menu(node.host) == told
    # Where the image is the one in /boot, this host's own grub-install has written it.
    (tmp_path / "boot/grub/i386-pc").mkdir()
    (tmp_path / "boot/grub/i386-pc/core.img").write_bytes(core)
    assert is_own(node)


def test_foreign_grub_is_not_reported_if_another_disk_may_boot(tmp_path):
    """Then nobody can tell which of the two it is."""
    other = installed(image("(,msdos5)/boot/grub"))
    node = host(tmp_path, sda=other, sdb=WINDOWS)
    assert is_own(node)
    (tmp_path / "dev/sdb").unlink()
    assert is_own(node)


@pytest.mark.parametrize("first", [WINDOWS, EMPTY, boot_sector(1 << 40), boot_sector(1 << 60)])
def test_host_menu_is_used_if_disk_has_no_valid_grub(tmp_path, first):
    assert is_own(host(tmp_path, sda=first))


def test_cd_and_loop_devices_are_not_treated_as_boot_disks(tmp_path):
    node = host(tmp_path, sda=installed(image("(,msdos5)/boot/grub")), sr0=WINDOWS, loop0=WINDOWS)
    assert find_overriding_grub_menu(node.host) is not None
