"""A host on RAID with a plain partition for an environment block of our own."""

from tests.unit.loaders.host_folder import make_node, pinned

PLAIN = "/boot/plain"
MOUNTS = """\
22 1 9:0 / / rw - ext4 /dev/md0 rw
23 22 0:5 / /proc rw - proc proc rw
24 22 8:1 / /boot/plain rw - ext2 /dev/sda1 rw
"""


def raid_node(root, mounts=MOUNTS):
    node = make_node(root)
    node.write("/proc/self/mountinfo", mounts)
    node.write("/proc/cmdline", "BOOT_IMAGE=/vmlinuz ro panic=10\n")
    node.partition("sda1", "8:1", "E:ID_FS_UUID=0b7a4f6e-1111-4222-8333-944455556666\n")
    node.array("md0", "9:0")
    (root / "boot/plain").mkdir()
    return node


def on_raid(root):
    node = raid_node(root)
    return node, pinned(node)
