"""A BIOS host with everything on RAID, whose one-shot goes through kexec."""

from tests.unit.loaders.host_folder import pinned
from tests.unit.loaders.own_block_host import MOUNTS, raid_node
from trialboot.config import PATH as CONFIG

ALL_ON_RAID = MOUNTS.replace("/boot/plain", "/srv")
ALLOWED = 'mode = "armed"\n[boot]\nby_kexec = true\n'
BLOCK = "boot/grub/trialboot/trial.env"


def allowed(root):
    """Make a host where kexec is allowed, and nothing else carries a one-shot."""
    node = raid_node(root, ALL_ON_RAID)
    node.write(CONFIG, ALLOWED)
    node.write("/proc/sys/kernel/bootloader_type", "114\n")
    node.write("/proc/sys/kernel/kexec_load_disabled", "0\n")
    node.write("/sys/kernel/kexec_loaded", "0\n")
    return node


def raid_alone(root):
    node = allowed(root)
    return node, pinned(node)
