"""A host whose one-shot lies in the boot sectors of a RAID member."""

from tests.unit.loaders.host_folder import (
    make_node,
)
from trialboot.core.formats.small_fat_image import SIZE

SERIALS = {"sda1": "0B7A-4F6E", "sdb1": "5C1D-2E3F"}
SUPERBLOCK = b"\xfc\x4e\x2b\xa9" + bytes(range(252))
DISK = bytes(SIZE) + SUPERBLOCK


def raid_node(root):
    """A host with all on md0, whose members are a partition of each of two disks."""
    node = make_node(root)
    node.write("/proc/self/mountinfo", "22 1 9:0 / / rw - ext4 /dev/md0 rw\n")
    node.write("/proc/cmdline", "BOOT_IMAGE=/vmlinuz ro panic=10\n")
    (root / "dev").mkdir(exist_ok=True)
    for number, (name, serial) in enumerate(SERIALS.items(), 1):
        uuid = f"{serial.replace('-', '').lower()}-1111-2222-3333-444455556666"
        node.partition(name, f"8:{number}", f"E:ID_FS_UUID_SUB={uuid}\n")
        (root / "dev" / name).write_bytes(DISK)
    node.array("md0", "9:0", members=SERIALS)
    return node
