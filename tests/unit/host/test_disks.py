"""Which disks a file system lies on: below partitions, arrays and volumes."""

import os
from pathlib import Path

import pytest

from trialboot.host.boot.disk_sectors import read_sectors_uncached, write_sectors
from trialboot.host.file_systems.mounts import Mount, list_underlying_disks
from trialboot.host.host import Host

PARTITIONS = {
    "sda": ("sda1", "sda2"),
    "sdb": ("sdb1",),
    "sdaa": (),
    "nvme0n1": ("nvme0n1p1",),
    "nvme0n12": (),
    "cciss!c0d0": ("cciss!c0d0p1",),
}


@pytest.fixture
def host(tmp_path: Path) -> Host:
    """A machine with five disks, an array on two of them, and a volume on the array."""
    devices = tmp_path / "sys/devices"
    for disk, partitions in PARTITIONS.items():
        for partition in partitions or (disk,):
            (devices / disk / partition).mkdir(parents=True)
        link(tmp_path, f"sys/block/{disk}", devices / disk)
    for name, below in (("md0", ("sda/sda1", "sdb/sdb1")), ("dm-0", ("md0",))):
        for each in below:
            link(tmp_path, f"sys/devices/{name}/slaves/{Path(each).name}", devices / each)
        link(tmp_path, f"sys/block/{name}", devices / name)
    (devices / "md0/md0p1").mkdir()
    return Host(root=tmp_path)


def link(root: Path, path: str, target: Path) -> None:
    place = root / path
    place.parent.mkdir(parents=True, exist_ok=True)
    place.symlink_to(target)


LAYOUTS = {
    "a partition": ("sda/sda2", "/dev/root", ("sda",)),
    "one of NVMe": ("nvme0n1/nvme0n1p1", "/dev/nvme0n1p1", ("nvme0n1",)),
    "a whole disk": ("nvme0n12/nvme0n12", "/dev/nvme0n12", ("nvme0n12",)),
    "an array": ("md0", "/dev/md0", ("sda", "sdb")),
    "a partition of an array": ("md0/md0p1", "/dev/md0p1", ("sda", "sdb")),
    "a volume on an array": ("dm-0", "/dev/mapper/vg-root", ("sda", "sdb")),
    "btrfs, which has no device": ("", "/dev/sdb1", ("sdb",)),
    "the same on an old Smart Array": ("", "/dev/cciss/c0d0p1", ("cciss!c0d0",)),
    "ZFS": ("", "rpool/ROOT/debian", ()),
}


@pytest.mark.parametrize(("device", "source", "disks"), LAYOUTS.values(), ids=LAYOUTS)
def test_backing_disks_are_found_through_partitions_raid_and_lvm(
    host: Host, device: str, source: str, disks: tuple[str, ...]
) -> None:
    if device:
        link(host.root, "sys/dev/block/8:1", host.root / "sys/devices" / device)
    mount = Mount(root="/", place="/", file_system="ext4", device="8:1", source=source)
    assert list_underlying_disks(host, mount) == disks


def test_no_backing_disks_on_host_without_block_devices(tmp_path: Path) -> None:
    mount = Mount(root="/", place="/", file_system="ext4", device="8:1", source="/dev/sda1")
    assert list_underlying_disks(Host(root=tmp_path), mount) == ()


def test_sector_read_can_span_pages_and_stops_at_end_of_disk(tmp_path: Path) -> None:
    content = bytes(range(256)) * 64
    (tmp_path / "disk").write_bytes(content)
    host = Host(root=tmp_path)
    assert read_sectors_uncached(host, "/disk", 3584, 1024) == content[3584:4608]
    assert read_sectors_uncached(host, "/disk", 16000, 4096) == content[16000:]


def test_sector_write_evicts_affected_pages_from_page_cache(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The kernel forgets whole pages only, and a block of GRUB is smaller than one."""
    (tmp_path / "disk").write_bytes(bytes(16384))
    forgotten = []
    monkeypatch.setattr(os, "posix_fadvise", lambda _, *range_: forgotten.append(range_))
    write_sectors(Host(root=tmp_path), "/disk", 3584, b"x" * 1024)
    assert forgotten == [(0, 8192, os.POSIX_FADV_DONTNEED)]
    assert (tmp_path / "disk").read_bytes()[3584:4608] == b"x" * 1024
