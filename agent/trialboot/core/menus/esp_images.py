"""Finds the host's own GRUB among the programs of the ESP, and describes the ESP's partition."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from trialboot.core.architecture import Architecture
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.efi import TRIAL_FOLDER, LoadOption, Partition, is_trialboot_load_option

_LOADERS: Final = ("shim", "grub", "boot")
_STARTED_BY_SHIM: Final = ("grub", "mm")
"""The programs that shim starts from its own folder: GRUB, and MokManager for the owner's keys."""
_MBR_ID: Final = re.compile(r"([0-9a-f]{8})-[0-9a-f]{2}")
_GUID: Final = re.compile(r"([0-9a-f]{8})-([0-9a-f]{4})-([0-9a-f]{4})-([0-9a-f]{4}-[0-9a-f]{12})")
_NUMBER: Final = re.compile(r"[0-9]{1,18}", re.ASCII)
_SECTOR: Final = 512
"""udev's unit for offsets and sizes, in bytes, regardless of the disk's block size."""


@dataclass(frozen=True, slots=True)
class LoaderImage:
    """An installed loader: its folder on the ESP, and its files; the first one is started."""

    folder: str
    files: tuple[str, ...]


def find_booted_grub_image(
    started: LoadOption | Unknown,
    order: Sequence[LoadOption | Unknown],
    partitions: Sequence[Partition],
    files: Sequence[str],
    architecture: Architecture,
) -> LoaderImage | Unknown:
    """Return the GRUB that started this boot, out of the programs of the ESP.

    `started` is the entry of this boot, `order` the entries of BootOrder, and `partitions` all
    partitions that hold these files. An entry without a file was created by the firmware, which
    starts the removable path for it.
    """
    if isinstance(started, LoadOption) and not started.file:
        return _resolve_loader_image(architecture.removable_media_path, files, architecture)
    for option in (started, *order):
        if isinstance(option, LoadOption) and option.file and not is_trialboot_load_option(option):
            found = _find_partition(option.partition, partitions)
            if found:
                return _resolve_loader_image(option.file.lstrip("/"), files, architecture)
    return _resolve_loader_image(architecture.removable_media_path, files, architecture)


def find_grub_image_in_folder(
    folder: str, files: Sequence[str], architecture: Architecture
) -> LoaderImage | Unknown:
    """Return the GRUB that is installed in a folder of the ESP, with its shim if it has one."""
    shim, grub = (f"{folder}/{architecture.efi_file_name(name)}" for name in ("shim", "grub"))
    return _resolve_loader_image(
        shim if shim.lower() in map(str.lower, files) else grub, files, architecture
    )


def is_grub_or_shim(file: str, architecture: Architecture) -> bool:
    """Return whether a program of the ESP is GRUB or its shim, judging by its name."""
    return file.rpartition("/")[2].lower() in map(architecture.efi_file_name, _LOADERS)


def find_partition_used_by_firmware(
    started: LoadOption | Unknown,
    order: Sequence[LoadOption | Unknown],
    partitions: Sequence[Partition],
) -> Partition:
    """Return the partition that the firmware booted from or lists in BootOrder, or the first one.

    All partitions hold the same files, but the firmware may not see every disk.
    """
    options = (option for option in (started, *order) if isinstance(option, LoadOption))
    found = (_find_partition(option.partition, partitions) for option in options)
    return next(filter(None, found), partitions[0])


def partition_from_udev(words: Mapping[str, str], block: int) -> Partition | Unknown:
    """Return the partition for a device path, from udev's properties (ID_PART_ENTRY_*).

    `block` is the size of the disk's blocks in bytes.
    """
    names = ("NUMBER", "OFFSET", "SIZE")
    numbers = [words.get(f"ID_PART_ENTRY_{name}", "") for name in names]
    if not all(map(_NUMBER.fullmatch, numbers)):
        return Unknown("udev does not report which partition the ESP is")
    scheme, uuid = (words.get(f"ID_PART_ENTRY_{name}", "") for name in ("SCHEME", "UUID"))
    signature = _encode_partition_id(scheme, uuid.lower())
    if not signature:
        return Unknown(f"udev reports no valid partition id for the ESP: «{uuid}» in «{scheme}»")
    number, start, size = map(int, numbers)
    return Partition(
        number=number,
        start=start * _SECTOR // block,
        size=size * _SECTOR // block,
        signature=signature,
        is_gpt=scheme == "gpt",
    )


def _find_partition(named: Partition | None, partitions: Sequence[Partition]) -> Partition | None:
    """Find the partition that an entry names. Compare only ids: its size may have changed."""
    same = (each for each in partitions if named and named.signature == each.signature)
    return next(same, None)


def _resolve_loader_image(
    file: str, files: Sequence[str], architecture: Architecture
) -> LoaderImage | Unknown:
    """Return the file and the files that belong to it, spelled as on the ESP."""
    known = {name.lower(): name for name in files}
    start = known.get(file.lower(), "")
    folder, _, name = start.rpartition("/")
    if not start:
        return Unknown(f"the ESP has no {file}, which the firmware starts")
    if not is_grub_or_shim(name, architecture) or folder.lower() == TRIAL_FOLDER.lower():
        return Unknown(f"what the firmware starts is not known to be GRUB: {start}")
    grub, *others = map(architecture.efi_file_name, _STARTED_BY_SHIM)
    if name.lower() == grub:
        return LoaderImage(folder, (name,))
    companions = [known.get(f"{folder}/{other}".lower(), "") for other in (grub, *others)]
    if name.lower() == architecture.efi_file_name("shim") and not companions[0]:
        return Unknown(f"{start} has no {grub} beside it")
    return LoaderImage(
        folder, (name, *(other.rpartition("/")[2] for other in companions if other))
    )


def _encode_partition_id(scheme: str, text: str) -> bytes:
    """Return a partition's id as in a device path; empty if `text` is not an id."""
    if scheme == "dos" and (mbr := _MBR_ID.fullmatch(text)):
        return bytes.fromhex(mbr[1])[::-1].ljust(16, b"\0")
    if scheme == "gpt" and (guid := _GUID.fullmatch(text)):
        mixed = b"".join(bytes.fromhex(part)[::-1] for part in guid.groups()[:3])
        return mixed + bytes.fromhex(guid[4].replace("-", ""))
    return b""
