"""GRUB as a BIOS starts it: from the boot sectors of the disks below /boot."""

from collections.abc import MutableMapping
from pathlib import Path

from tests.fakes.boot_programs import SECTOR, boot_sector, core_image, first_sector, installed
from tests.fakes.folder import write
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.grub_image import hash_grub_core_code_in_bios_image
from trialboot.core.update.boot_loader_programs import BootPrograms
from trialboot.host.host import Host
from trialboot.readers.boot_loader_programs import read_bios_grub_programs

IMAGE = core_image("2.06-13")


def bios_host(root: Path, **disks: bytes) -> Host:
    """Make a host whose /boot is on an array of the first partition of each disk."""
    write(root, "proc/self/mountinfo", b"22 1 9:0 / / rw - ext4 /dev/md0 rw\n")
    write(root, "boot/grub/i386-pc/normal.mod", b"normal")
    write(root, "boot/grub/i386-pc/core.img", IMAGE)
    for disk, content in disks.items():
        write(root, f"dev/{disk}", content)
        (root / f"sys/devices/{disk}/{disk}1").mkdir(parents=True)
        (root / "sys/devices/md0/slaves").mkdir(parents=True, exist_ok=True)
        (root / f"sys/devices/md0/slaves/{disk}1").symlink_to(root / f"sys/devices/{disk}/{disk}1")
        (root / "sys/block").mkdir(exist_ok=True)
        (root / f"sys/block/{disk}").symlink_to(root / f"sys/devices/{disk}")
    (root / "sys/dev/block").mkdir(parents=True)
    (root / "sys/dev/block/9:0").symlink_to(root / "sys/devices/md0")
    return Host(root=root)


def read(host: Host, cache: MutableMapping[str, str] | None = None) -> BootPrograms:
    found = read_bios_grub_programs(host, {} if cache is None else cache)
    assert isinstance(found, BootPrograms)
    return found


def test_grub_is_found_in_mbr_gap_or_partition_of_each_raid_disk(tmp_path: Path) -> None:
    host = bios_host(tmp_path, sda=installed(IMAGE), sdb=installed(IMAGE, sector=2048))
    found = read(host)
    assert [program.place for program in found.programs] == ["/dev/sda", "/dev/sdb"]
    assert {program.build for program in found.programs} == {
        found.modules.build,
        hash_grub_core_code_in_bios_image(IMAGE),
    }
    assert not found.is_verified


def test_fragmented_core_image_is_reassembled(tmp_path: Path) -> None:
    """GRUB leaves out the sector of another program, such as a licence manager."""
    rest = IMAGE[SECTOR:]
    disk = boot_sector() + first_sector((2, 10), (13, -(-len(rest) // SECTOR) - 10))
    disk += rest[: 10 * SECTOR] + b"licence".ljust(SECTOR, b"\0") + rest[10 * SECTOR :]
    (program,) = read(bios_host(tmp_path, sda=disk)).programs
    assert program.build == hash_grub_core_code_in_bios_image(IMAGE)


def test_disk_with_non_grub_boot_sector_is_skipped(tmp_path: Path) -> None:
    host = bios_host(tmp_path, sda=installed(IMAGE), sdb=b"\x33\xc0".ljust(4 * SECTOR, b"\0"))
    assert [program.place for program in read(host).programs] == ["/dev/sda"]


def test_removed_disk_is_skipped(tmp_path: Path) -> None:
    host = bios_host(tmp_path, sda=installed(IMAGE), sdb=b"")
    (tmp_path / "dev/sdb").unlink()
    assert [program.place for program in read(host).programs] == ["/dev/sda"]


def test_unreadable_disk_makes_result_unknown(tmp_path: Path) -> None:
    host = bios_host(tmp_path, sda=b"")
    (tmp_path / "dev/sda").unlink()
    (tmp_path / "dev/sda").mkdir()
    assert isinstance(read_bios_grub_programs(host, {}), Unknown)


def test_no_boot_loader_is_reported_on_host_without_grub_modules(tmp_path: Path) -> None:
    """systemd-boot, extlinux, or a kernel that comes from the hypervisor."""
    host = bios_host(tmp_path, sda=installed(IMAGE))
    (tmp_path / "boot/grub/i386-pc/normal.mod").unlink()
    assert read(host) == BootPrograms()


def test_grub_modules_have_empty_build_id_if_core_img_is_missing(tmp_path: Path) -> None:
    host = bios_host(tmp_path, sda=installed(IMAGE))
    (tmp_path / "boot/grub/i386-pc/core.img").unlink()
    modules = read(host).modules
    assert (modules.folder, modules.build) == ("/boot/grub/i386-pc", "")


def test_core_image_build_identifier_is_cached(tmp_path: Path) -> None:
    host = bios_host(tmp_path, sda=installed(IMAGE))
    cache: dict[str, str] = {}
    first = read(host, cache)
    cache.update({key: "from the cache" for key in cache if key.startswith("grub:")})
    assert {program.build for program in first.programs} == {
        hash_grub_core_code_in_bios_image(IMAGE)
    }
    assert {program.build for program in read(host, cache).programs} == {"from the cache"}


def test_missing_mountinfo_makes_result_unknown(tmp_path: Path) -> None:
    assert isinstance(read_bios_grub_programs(Host(root=tmp_path), {}), Unknown)
