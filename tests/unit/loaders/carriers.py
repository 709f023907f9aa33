"""One host for each carrier of a one-shot, where GRUB cannot write its own block."""

from tests.unit.loaders.boot_next_host import mirrored
from tests.unit.loaders.efi_host import boot_next_node, uefi_node
from tests.unit.loaders.kexec_host import allowed
from tests.unit.loaders.own_block_host import raid_node as with_plain_partition
from tests.unit.loaders.raid_member_host import raid_node as with_members


def boot_next(root):
    return boot_next_node(root)[0]


def block_on_esp(root):
    return uefi_node(root)[0]


def boot_next_on_raid(root):
    return mirrored(root)[0]


MAKERS = (boot_next, boot_next_on_raid, block_on_esp, with_plain_partition, with_members, allowed)
