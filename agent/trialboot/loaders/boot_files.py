"""Names the files that boot loaders read, and reads small ones, with limits on size and number."""

import os
import stat
from collections.abc import Sequence
from itertools import islice
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.bls import COUNT_LIMIT, FILE_LIMIT, EntryFile
from trialboot.core.menus.grub import BLOCK_SIZE
from trialboot.core.menus.grub_environment import parse_variables_or_empty
from trialboot.host.file_systems.mounts import Mount, read_mounts
from trialboot.host.host import Host

GRUB_FOLDER: Final = "/boot/grub"
GRUB_CFG: Final = f"{GRUB_FOLDER}/grub.cfg"
GRUB_ENVIRONMENT: Final = f"{GRUB_FOLDER}/grubenv"
OTHER_GRUB_CFG: Final = "/boot/grub2/grub.cfg"
OTHER_GRUB_ENVIRONMENT: Final = "/boot/grub2/grubenv"
BOOT_SETS: Final = "/boot/trialboot"
"""One folder for each kept boot set, by fingerprint; for systemd-boot, see `boot_sets`."""
ENTRIES: Final = "loader/entries"
_ENTRIES_LIMIT: Final = 4 * 1024 * 1024
BLOCK_LIMIT: Final = 64 * 1024
FIRMWARE: Final = "/sys/firmware/efi"


def path_exists(host: Host, path: str) -> bool:
    """Return whether a path of a menu exists; False also for text that is not a valid path."""
    try:
        return host.exists(path)
    except OSError:
        return False


def read_bytes_with_size_limit(path: Path, shown: str, *, limit: int) -> bytes | Unknown:
    """Read a file; a missing one is empty, one with more than `limit` bytes is refused."""
    try:
        with path.open("rb") as file:
            content = file.read(limit + 1)
    except FileNotFoundError:
        return b""
    except OSError as error:
        return Unknown(f"{shown}: {error.strerror} (errno {error.errno})")
    if len(content) > limit:
        return Unknown(f"{shown} is refused: it has more than {limit} bytes")
    return content


def read_text(path: Path, shown: str, *, limit: int) -> str | Unknown:
    """Read a text file as `read_bytes_with_size_limit` does."""
    content = read_bytes_with_size_limit(path, shown, limit=limit)
    return content if isinstance(content, Unknown) else content.decode("utf-8", "surrogateescape")


def read_grub_environment_block(
    host: Host, path: str = GRUB_ENVIRONMENT
) -> dict[str, str] | Unknown:
    """Read the environment block; if it is missing or invalid, GRUB sees no keys."""
    content = read_bytes_with_size_limit(host.path(path), path, limit=BLOCK_LIMIT)
    return content if isinstance(content, Unknown) else parse_variables_or_empty(content)


def read_trialboot_env_block(host: Host, path: str) -> dict[str, str] | Unknown:
    """Read a block that we write; only GRUB's own layout is accepted. Raises `OSError`."""
    place = host.path(path)
    try:
        status = os.lstat(place)
    except (FileNotFoundError, NotADirectoryError):
        return {}
    if not stat.S_ISREG(status.st_mode) or status.st_size > BLOCK_SIZE:
        return Unknown(f"{path} is a link, or not a file of {BLOCK_SIZE} bytes")
    return parse_variables_or_empty(place.read_bytes())


def read_mounts_or_empty(host: Host) -> tuple[Mount, ...]:
    """Return all mounts; none if they cannot be read."""
    mounts = read_mounts(host)
    return () if isinstance(mounts, Unknown) else mounts


def deduplicate_folders(host: Host, folders: Sequence[str]) -> list[str]:
    """Return each folder once: /efi may be a link to /boot."""
    by_inode: dict[tuple[int, int], str] = {}
    for folder in folders:
        if path_exists(host, folder):
            status = host.path(folder).stat()
            by_inode.setdefault((status.st_dev, status.st_ino), folder)
    return list(by_inode.values())


def read_bls_entry_files(host: Host, folders: Sequence[str]) -> list[EntryFile] | Unknown:
    """Read the files of `loader/entries`; Unknown if they are too many or too large together."""
    named = list_files_in_folders(host, folders, ENTRIES, ".conf")
    if isinstance(named, Unknown):
        return named
    files, total = [], 0
    for folder, name in named:
        shown = f"{folder}/{ENTRIES}/{name}"
        text = read_text(host.path(shown), shown, limit=FILE_LIMIT)
        files.append(EntryFile(name=name, text=text, folder=folder))
        total += 0 if isinstance(text, Unknown) else len(text)
        if total > _ENTRIES_LIMIT:
            return Unknown(f"{ENTRIES} holds more than {_ENTRIES_LIMIT} bytes")
    return files


def list_files_in_folders(
    host: Host, folders: Sequence[str], below: str, ending: str
) -> list[tuple[str, str]] | Unknown:
    """Return the names of the files in `below` of several folders, each with its folder."""
    files: list[tuple[str, str]] = []
    for folder in folders:
        names = list_file_names(host, f"{folder}/{below}", ending)
        if isinstance(names, Unknown):
            return names
        files += [(folder, name) for name in names]
    if len(files) > COUNT_LIMIT:
        return Unknown(f"{below} holds more than {COUNT_LIMIT} entries")
    return files


def list_file_names(host: Host, folder: str, ending: str) -> list[str] | Unknown:
    """Return the names of the files in a folder, at most `COUNT_LIMIT` + 1."""
    try:
        with os.scandir(host.path(folder)) as entries:
            names = (e.name for e in entries if e.name.lower().endswith(ending) and e.is_file())
            return sorted(islice(names, COUNT_LIMIT + 1))
    except FileNotFoundError:
        return []
    except OSError as error:
        return Unknown(f"{folder}: {error.strerror}")


def has_dracut(host: Host) -> bool:
    """Return whether dracut is installed."""
    return any(host.exists(f"{folder}/dracut") for folder in ("/usr/bin", "/usr/sbin", "/sbin"))
