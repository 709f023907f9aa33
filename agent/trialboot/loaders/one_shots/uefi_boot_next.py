"""Carries one-shots by UEFI's BootNext, which starts a second copy of the host's own GRUB.

GRUB distinguishes its copies by `$cmdpath` or `$fw_path`, the folder from which it was loaded:
only the copy in EFI/trialboot finds `trial.env` in its own folder. The firmware deletes BootNext
before it starts the entry, whatever /boot is on. The copy clears `trial.env` before it boots the
entry: even if the firmware fails to delete BootNext, a candidate is not booted twice.

Where two ESPs have one serial number, each boot may mount either. Our entry names the one that
holds the one-shot, by its partition id.

Where the ESP is on a RAID1, the entry starts the copy from one member. GRUB would write to that
member only, so it clears nothing there, and everything depends on the firmware.
"""

import os
from collections.abc import Mapping
from pathlib import Path
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.efi import (
    TRIAL_ENTRY,
    TRIAL_FOLDER,
    LoadOption,
    Partition,
    encode_boot_number,
    encode_boot_order,
    encode_load_option,
    is_trialboot_load_option,
    lowest_free_boot_number,
    parse_boot_variable_name,
)
from trialboot.core.menus.esp_images import LoaderImage, find_partition_used_by_firmware
from trialboot.core.menus.menu import BOOT_NEXT, NOT_STARTED
from trialboot.host.boot import efi_variables
from trialboot.host.file_systems.mounts import Mount, find_mount_for_path
from trialboot.host.files import make_folder, sync_folder, write_durably
from trialboot.loaders.errors import naming, raise_if_unknown
from trialboot.loaders.esps import (
    find_esp_partitions,
    find_esp_raid_members,
    find_loader_image,
    is_esp_backed_by_partition,
    is_on_md_raid,
)
from trialboot.loaders.grub_disks import find_device_with_same_uuid
from trialboot.loaders.one_shots.env_block_on_partition import why_partition_not_writable
from trialboot.loaders.one_shots.trial_env_file import ONCE, TrialEnvCarrier
from trialboot.loaders.uefi_boot_entries import (
    read_boot_entry_number,
    read_boot_order_numbers,
    read_load_options,
)

_SOURCE: Final = "trialboot_source"
"""The key that names the folder of the ESP that the copy of GRUB was made from."""
_SPARE: Final = 1 << 20
"""The space to leave free on the ESP for the host's own updates, in bytes."""
_MAX_FILE_SIZE: Final = 64 << 20
"""The maximum size of a GRUB file, in bytes; real ones are less than a tenth of this."""


class BootNext(TrialEnvCarrier):
    """BootNext, our entry outside BootOrder, and GRUB's copy on the ESP mounted at `folder`."""

    kind: ClassVar[str] = BOOT_NEXT
    below: ClassVar[str] = TRIAL_FOLDER

    @property
    def description(self) -> str:
        """A description for the operator."""
        copy = f"UEFI's BootNext and a second copy of GRUB on {self.folder}"
        members = find_esp_raid_members(self.host, self.folder)
        if isinstance(members, Unknown):
            return copy
        disks = " or ".join(member.device for member in members)
        return f"{copy}, which the firmware reads from {disks}"

    @property
    def is_esp_on_raid(self) -> bool:
        """Whether the ESP is on a RAID1, where GRUB clears no one-shot."""
        return is_on_md_raid(self.host, self.folder)

    def menu_script_variables(self) -> Mapping[str, str]:
        """Return the folder, which only we need, and a flag that GRUB must not write to a RAID."""
        words = super().menu_script_variables()
        return {**words, "CARRIER_READ_ONLY": "yes"} if self.is_esp_on_raid else words

    def why_unusable(self) -> tuple[str, ...]:
        """Return why it cannot be used on this host."""
        try:
            return self._find_disk_space_obstacles(self._find_grub_image_and_partition()[0])
        except LoaderError as error:
            return (str(error),)
        except OSError as error:
            return (f"UEFI's BootNext: {error.strerror}",)

    def set(self, entry: EntryId) -> None:
        """Boot this entry the next time only. BootNext is written last, after its files."""
        self.require_usable()
        with naming("BootNext"):
            image, partition = self._find_grub_image_and_partition()
            if taken := self.why_boot_next_in_use():
                raise LoaderError(taken)
            self._copy_grub_to_own_folder(image)
            self.write({ONCE: entry, _SOURCE: image.folder})
            number = self._write_firmware_entry(f"/{TRIAL_FOLDER}/{image.files[0]}", partition)
            self._remove_entry_from_boot_order()
            efi_variables.write(self.host, "BootNext", encode_boot_number(number))
        if self.read_one_shot_entry_or_raise() != entry:
            raise LoaderError("BootNext does not hold what was written")

    def clear_one_shot(self) -> None:
        """Delete a one-shot: BootNext if it is ours, and the file that names the entry."""
        with naming("BootNext"):
            if self._read_boot_next_option_if_ours():
                efi_variables.remove(self.host, "BootNext")
            self._remove_entry_from_boot_order()
            block = self.host.path(self.place)
            if block.exists():
                block.unlink()
                sync_folder(block.parent)

    def remove(self) -> None:
        """Remove our entry and the copy of GRUB."""
        self.clear_one_shot()
        with naming("BootNext"):
            for name in self._read_own_firmware_entries():
                efi_variables.remove(self.host, name)
            copies = [f"{self.own_folder}/{name}" for name in self._list_files_in_our_folder()]
        self.remove_files(copies)

    # --- what the next boot follows ---------------------------------------------------------

    def read_effective_variables(self) -> dict[str, str] | Unknown:
        """Return the variables of the block if the firmware starts a copy of GRUB that is current.

        A GRUB upgrade replaces its modules, so GRUB must be copied again before the copy may be
        started. The partition of our entry may have left the ESP's RAID, or be the twin of the
        mounted ESP; the entry must then name another one.
        """
        ours = self._read_boot_next_option_if_ours()
        # With twin ESPs an uncertain one counts as set: an overlooked one-shot boots without
        # permission.
        if ours is None or self._entry_points_to_other_esp(ours, in_doubt=self.is_esp_on_raid):
            return {}
        values = self.read()
        if isinstance(values, Unknown) or self._is_grub_copy_current(values.get(_SOURCE, "")):
            return values
        return {}

    def why_one_shot_uncertain(self) -> str:
        """Return why the one-shot is uncertain, or that it will no longer be booted."""
        return (
            NOT_STARTED
            if self._was_boot_next_cleared_before_use()
            else super().why_one_shot_uncertain()
        )

    def might_hold_one_shot(self) -> bool:
        """Return whether BootNext is ours, or cannot be read."""
        try:
            return self._read_boot_next_option_if_ours() is not None
        except OSError:
            return True

    def why_one_shot_may_be_lost(self) -> str:
        """Return why a vanished one-shot may never have been booted; empty if it was.

        On a RAID GRUB leaves the block as it is, so our entry is the only evidence. Raises
        `OSError`.
        """
        entries = self._read_own_firmware_entries()
        if not entries and (
            self.is_esp_on_raid or find_device_with_same_uuid(self.host, self.folder)
        ):
            return "the firmware has lost the entry that BootNext was to start"
        if self.is_esp_on_raid:
            return ""
        if any(map(self._entry_points_to_other_esp, entries.values())):
            return f"its one-shot was on another ESP than the one on {self.folder} now"
        return (
            NOT_STARTED
            if self._was_boot_next_cleared_before_use()
            else super().why_one_shot_may_be_lost()
        )

    def has_lost_one_shot(self) -> bool:
        """Return whether the firmware has dropped a one-shot unstarted. Raises `OSError`."""
        if self.is_esp_on_raid:
            return self.has_one_shot_entry() and not self._read_own_firmware_entries()
        return self._was_boot_next_cleared_before_use()

    def _entry_points_to_other_esp(self, entry: LoadOption, *, in_doubt: bool = True) -> bool:
        """Return whether an entry starts from a partition that lacks what is written here."""
        has_several = self.is_esp_on_raid or bool(
            find_device_with_same_uuid(self.host, self.folder)
        )
        return has_several and not is_esp_backed_by_partition(
            self.host, self.folder, entry.partition, in_doubt=not in_doubt
        )

    def _was_boot_next_cleared_before_use(self) -> bool:
        """Return whether BootNext is gone, and GRUB's copy has not cleared the one-shot.

        Always False on a RAID, where GRUB never clears it.
        """
        if self.is_esp_on_raid:
            return False
        try:
            return self.has_one_shot_entry() and not self._read_boot_next_option_if_ours()
        except OSError:
            return False  # `read_one_shot_entry` reports the error

    def _read_boot_next_option_if_ours(self) -> LoadOption | None:
        """Return our entry if BootNext names it."""
        number = read_boot_entry_number(self.host, "BootNext")
        entries = self._read_own_firmware_entries().items()
        return next(
            (option for name, option in entries if parse_boot_variable_name(name) == number), None
        )

    def _is_grub_copy_current(self, source: str) -> bool:
        """Return whether GRUB's copy still equals its original, in this folder of the ESP."""
        copies = sorted(self.host.path(self.own_folder).glob("*.[eE][fF][iI]"))
        origin = self.host.path(f"{self.folder}/{source}")
        return bool(source and copies) and all(
            (origin / copy.name).is_file() and _have_same_content(copy, origin / copy.name)
            for copy in copies
        )

    # --- what this host has -----------------------------------------------------------------

    def _find_grub_image_and_partition(self) -> tuple[LoaderImage, Partition]:
        """Return the GRUB to copy, and the partition from which it is started."""
        options = read_load_options(self.host)
        if not options:
            raise LoaderError(
                "this host was not started by UEFI, or its firmware shows no variables"
            )
        mount = find_mount_for_path(self.host, self.folder)
        if isinstance(mount, Unknown) or mount.place != self.folder:
            raise LoaderError(f"no ESP is mounted on {self.folder}")
        partitions = self._require_esp_partitions(mount)
        numbers = raise_if_unknown(read_boot_order_numbers(self.host))
        current = read_boot_entry_number(self.host, "BootCurrent")
        none = Unknown("no such entry")
        started = options.get(current, none) if isinstance(current, int) else none
        order = [options[number] for number in numbers if number in options]
        image = raise_if_unknown(
            find_loader_image(self.host, self.folder, started, order, partitions)
        )
        return image, find_partition_used_by_firmware(started, order, partitions)

    def _require_esp_partitions(self, mount: Mount) -> list[Partition]:
        """Return the ESP's partition, or those of the RAID's members that are in sync."""
        if mount.file_system != "vfat":
            raise LoaderError(f"{self.folder} is not an ESP: {mount.file_system}")
        if mount.is_read_only:
            raise LoaderError(f"{self.folder} is mounted read-only")
        if not self.is_esp_on_raid and (reason := why_partition_not_writable(self.host, mount)):
            raise LoaderError(reason)
        return raise_if_unknown(find_esp_partitions(self.host, mount))

    def _list_files_in_our_folder(self) -> list[str]:
        """Return the names of all files in our folder; only we write there."""
        folder = self.host.path(self.own_folder)
        return sorted(path.name for path in folder.iterdir()) if folder.is_dir() else []

    def _read_own_firmware_entries(self) -> dict[str, LoadOption]:
        """Return our entries, by the names of their variables."""
        options = efi_variables.read_boot_options(self.host).items()
        return {
            name: o
            for name, o in options
            if isinstance(o, LoadOption) and is_trialboot_load_option(o)
        }

    def why_boot_next_in_use(self) -> str:
        """Return a reason if another program, such as a firmware updater, has set BootNext.

        The next boot consumes it. Until then no other carrier would help. Raises `OSError`.
        """
        other = self._describe_foreign_boot_next()
        taken = f"BootNext is taken: the firmware starts {other} next"
        return f"{taken}; «efibootmgr -N» clears it" if other else ""

    def _describe_foreign_boot_next(self) -> str:
        """Return what BootNext starts if somebody else has set it; otherwise empty."""
        number = read_boot_entry_number(self.host, "BootNext")
        if number is None or self._read_boot_next_option_if_ours():
            return ""
        if isinstance(number, Unknown):
            return f"something that is not understood ({number.why})"
        entry, name = read_load_options(self.host).get(number), f"Boot{number:04X}"
        return f"«{entry.description}» ({name})" if isinstance(entry, LoadOption) else name

    def _find_disk_space_obstacles(self, image: LoaderImage) -> tuple[str, ...]:
        needed = sum(
            source.stat().st_size for source, _ in self._list_source_and_target_paths(image)
        )
        present = sum(
            t.stat().st_size for _, t in self._list_source_and_target_paths(image) if t.is_file()
        )
        room = os.statvfs(self.host.path(self.folder))
        if needed - present + _SPARE <= room.f_bavail * room.f_frsize:
            return ()
        return (f"{self.folder} has no room for a copy of GRUB: {needed >> 10} KiB",)

    # --- what is written --------------------------------------------------------------------

    def _list_source_and_target_paths(self, image: LoaderImage) -> list[tuple[Path, Path]]:
        """Return each file to be copied with the path of its copy."""
        source = self.host.path(f"{self.folder}/{image.folder}")
        target = self.host.path(self.own_folder)
        return [(source / name, target / name) for name in image.files]

    def _copy_grub_to_own_folder(self, image: LoaderImage) -> None:
        folder = self.host.path(self.own_folder)
        make_folder(folder)
        for source, target in self._list_source_and_target_paths(image):
            if not (target.is_file() and _have_same_content(source, target)):
                write_durably(target, source.read_bytes(), mode=None)
        for name in self._list_files_in_our_folder():
            if name.lower().endswith(".efi") and name not in image.files:
                (folder / name).unlink()

    def _write_firmware_entry(self, file: str, partition: Partition) -> int:
        """Write our only entry, and return its number."""
        free = raise_if_unknown(
            lowest_free_boot_number(
                [
                    *read_load_options(self.host),
                    *raise_if_unknown(read_boot_order_numbers(self.host)),
                ]
            )
        )
        name = next(iter(self._read_own_firmware_entries()), f"Boot{free:04X}")
        option = LoadOption(description=TRIAL_ENTRY, partition=partition, file=file)
        efi_variables.write(self.host, name, encode_load_option(option))
        return int(name.removeprefix("Boot"), 16)

    def _remove_entry_from_boot_order(self) -> None:
        """Remove our entry from BootOrder: some firmware adds each entry that it finds."""
        order = read_boot_order_numbers(self.host)
        if isinstance(order, Unknown):
            return
        ours = {parse_boot_variable_name(name) for name in self._read_own_firmware_entries()}
        kept = [number for number in order if number not in ours]
        if len(kept) != len(order):
            efi_variables.write(self.host, "BootOrder", encode_boot_order(kept))


def _have_same_content(first: Path, second: Path) -> bool:
    """Return whether two files have the same content. Raises `OSError`."""
    sizes = {path.stat().st_size for path in (first, second)}
    return (
        len(sizes) == 1
        and max(sizes) < _MAX_FILE_SIZE
        and first.read_bytes() == second.read_bytes()
    )
