"""Carries one-shots in a block of our own on a plain partition, if GRUB cannot write its own."""

import re
from collections.abc import Mapping
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.menu import OWN_BLOCK
from trialboot.host.file_systems.mounts import (
    Mount,
    find_mount_for_path,
    read_block_device_type,
    read_udev_properties,
)
from trialboot.host.host import Host
from trialboot.loaders.errors import raise_if_unknown
from trialboot.loaders.grub_disks import find_device_with_same_uuid
from trialboot.loaders.one_shots.trial_env_file import TrialEnvCarrier

_WRITABLE: Final = frozenset({"vfat", "ext2", "ext3", "ext4"})
"""Not xfs: GRUB does not replay its log, and would write to the file's old place."""
_UUID: Final = re.compile(r"[0-9A-Fa-f-]{4,40}", re.ASCII)


class PartitionCarrier(TrialEnvCarrier):
    """The block `trialboot/trial.env` on the partition that is mounted at `folder`."""

    kind: ClassVar[str] = OWN_BLOCK

    @property
    def description(self) -> str:
        """A description for the operator."""
        return f"an environment block of trialboot's on {self.folder}"

    def why_unusable(self) -> tuple[str, ...]:
        """Return why GRUB cannot clear a one-shot there."""
        mount = find_mount_for_path(self.host, self.folder)
        if isinstance(mount, Unknown) or mount.place != self.folder:
            return (f"no partition is mounted on {self.folder}",)
        if reason := why_partition_not_writable(self.host, mount):
            return (reason,)
        if mount.file_system not in _WRITABLE:
            return (f"GRUB cannot write on {self.folder}: {mount.file_system}",)
        try:
            self._file_system_uuid()
        except LoaderError as error:
            return (str(error),)
        if twin := find_device_with_same_uuid(self.host, self.folder):
            return (f"{twin} has the same UUID as {self.folder}: GRUB may find either",)
        return ()

    def menu_script_variables(self) -> Mapping[str, str]:
        """Return the file system's UUID for GRUB, and the folder for us."""
        return {**super().menu_script_variables(), "CARRIER_UUID": self._file_system_uuid()}

    def _file_system_uuid(self) -> str:
        mount = raise_if_unknown(find_mount_for_path(self.host, self.folder))
        uuid = raise_if_unknown(read_udev_properties(self.host, mount.device)).get(
            "ID_FS_UUID", ""
        )
        if not _UUID.fullmatch(uuid):
            raise LoaderError(f"udev reports no UUID of the file system on {self.folder}")
        return uuid


def why_partition_not_writable(host: Host, mount: Mount) -> str:
    """Return why GRUB, the firmware or we cannot write a mounted file system; empty if all can."""
    kind = read_block_device_type(host, mount.device)
    if isinstance(kind, Unknown):
        return f"the device of {mount.place} is not known: {kind.why}"
    if kind != "partition":
        return f"{mount.place} is not a plain partition: {kind}"
    return f"{mount.place} is mounted read-only" if mount.is_read_only else ""
