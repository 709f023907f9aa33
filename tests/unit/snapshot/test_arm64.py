"""A host for arm64 with UEFI: what runs, what would boot next, and what is kept."""

from pathlib import Path

import pytest

from tests.fakes.kernel_images import ARM64, gzip_image
from tests.unit.boot_hosts import image_parts
from tests.unit.snapshot.snapshots import look, set_of, why
from tests.unit.workers.debian_host import NEW, OLD, Debian, debian, menu_of
from trialboot.core.menus.menu import Menu
from trialboot.loaders.menu_files import read_menu


@pytest.fixture
def host(tmp_path: Path) -> Debian:
    return debian(tmp_path, machine="aarch64")


def test_upgrade_to_gzip_compressed_kernel_is_detected(host: Debian) -> None:
    first = look(host)
    assert set_of(first.running) == set_of(first.wanted)
    assert set_of(first.running).release == OLD
    host.install_kernel(NEW)
    host.write(f"/boot/vmlinuz-{NEW}", gzip_image(NEW))
    host.menu(NEW)
    after = look(host)
    assert set_of(after.wanted).release == NEW
    assert set_of(after.running) == set_of(first.running)
    assert after.sentence == f"The next boot switches the kernel {OLD} → {NEW}."


def test_nodes_of_different_architecture_are_not_grouped_together_in_fleet(
    host: Debian, tmp_path: Path
) -> None:
    """Ubuntu's kernels have one release for all of them."""
    other = debian(tmp_path / "other")
    for each in (host, other):
        each.install_kernel(NEW)
        each.menu(NEW)
    assert look(host).parts == look(other).parts
    assert look(host).node_group != look(other).node_group


def test_changed_device_tree_changes_boot_set_fingerprint(host: Debian) -> None:
    without = set_of(look(host).wanted)
    menu = menu_of(OLD).replace("\tinitrd", "\tdevicetree /d\n\tinitrd")
    host.write("/boot/grub/grub.cfg", menu)
    assert why(look(host).wanted) == "/d is neither below /boot nor below /"
    host.write("/boot/d", "tree 1")
    found = look(host)
    assert found.sentence == "The next boot loads another device tree."
    first = set_of(found.wanted)
    host.write("/boot/d", "tree 2")
    second = set_of(look(host).wanted)
    assert len({without.fingerprint, first.fingerprint, second.fingerprint}) == 3


def test_systemd_boot_menu_lists_only_ukis_of_host_architecture(host: Debian) -> None:
    mounts = "22 1 8:2 / / rw - ext4 /dev/sda2 rw\n30 22 8:1 / /efi rw - vfat /dev/sda1 rw\n"
    host.write("/proc/self/mountinfo", mounts)
    host.write("/efi/loader/loader.conf", "timeout 3\n")
    (host.root / "boot/grub/grub.cfg").unlink()
    image = image_parts(linux=b"kernel", osrel=b"NAME=Debian\n")
    host.write("/efi/EFI/Linux/x86.efi", image)
    host.write("/efi/EFI/Linux/arm.efi", image.replace(b"\x64\x86", ARM64.to_bytes(2, "little")))
    menu = read_menu(host.host)
    assert isinstance(menu, Menu)
    assert [entry.id for entry in menu.entries] == ["arm.efi"]
