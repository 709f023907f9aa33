"""Chooses the disk with which a rehearsal tests whether an initrd finds the root file system."""

from collections.abc import Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.kernel_command_line import get_argument_value
from trialboot.core.text.secret_masking import mask_secrets

CONTROLLERS: Final = MappingProxyType(
    {
        "ahci": ("ide-hd,drive=root,bus=ide.0",),
        "megaraid_sas": ("megasas", "scsi-hd,drive=root"),
        "nvme": ("nvme,drive=root,serial=root",),
        "virtio_blk": ("virtio-blk-pci,drive=root",),
        "virtio_scsi": ("virtio-scsi-pci", "scsi-hd,drive=root"),
        "vmw_pvscsi": ("pvscsi", "scsi-hd,drive=root"),
    }
)
"""Driver of a disk -> the devices that QEMU has for it."""
_FILE_SYSTEM: Final = "ext4"
"""mke2fs can populate a disk without mounting it; the tools of other file systems cannot."""
_NAMES: Final = (("UUID", "ID_FS_UUID"), ("LABEL", "ID_FS_LABEL"))
"""Prefix in `root=` -> the udev property with the same value."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RootDisk:
    """A disk like this host's root disk: same UUID and label, same kind of controller."""

    root: str
    """As `root=` names it on the command line."""
    uuid: str
    label: str
    driver: str
    """A key of `CONTROLLERS`."""


def choose_root_disk(
    command_line: str, udev: Mapping[str, str], drivers: frozenset[str]
) -> RootDisk | Unknown:
    """Return the disk for a boot with this command line; Unknown if it cannot be emulated.

    `udev` has the properties of the mounted root, and `drivers` are the drivers of its disks. An
    initrd may contain only its own host's drivers, so any other disk would prove nothing.
    """
    root = get_argument_value(command_line, "root")
    if isinstance(root, Unknown):
        return root
    kind, _, name = root.partition("=")
    if (known := dict(_NAMES).get(kind)) is None:
        shown = mask_secrets(root)
        return Unknown(f"root={shown} names a device that the virtual machine does not have")
    if udev.get("ID_FS_TYPE") != _FILE_SYSTEM:
        return Unknown(f"the root is no {_FILE_SYSTEM}")
    if name.strip('"') != udev.get(known):
        return Unknown("it boots another root than the one that is mounted")
    if len(drivers) != 1 or not drivers <= CONTROLLERS.keys():
        return Unknown(f"QEMU has no disk for {', '.join(sorted(drivers)) or 'its controller'}")
    return RootDisk(
        root=root,
        uuid=udev.get("ID_FS_UUID", ""),
        label=udev.get("ID_FS_LABEL", ""),
        driver=min(drivers),
    )
