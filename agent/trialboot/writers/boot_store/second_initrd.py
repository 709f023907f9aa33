"""Writes the second initrd of a kept boot set, which mounts its firmware and modules at boot.

It is compressed. systemd-boot concatenates initrds without padding, and the kernel finds a plain
archive only at a multiple of four bytes, but a compressed one anywhere (init/initramfs.c). Older
versions wrote plain ones, and left out the zeros that it needs after an lz4 initrd.
"""

import gzip
from dataclasses import replace
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import BootStoreError
from trialboot.core.formats.cpio_archive import build_archive
from trialboot.host.boot.initrd_padding import read_padding_after_initrd
from trialboot.host.file_systems.file_trees import list_tree_files
from trialboot.host.file_systems.hashes import file_sha256
from trialboot.host.files import reraise_oserror_as, write_durably
from trialboot.host.host import Host
from trialboot.writers.boot_store import manifest
from trialboot.writers.boot_store.file_layout import kept_initrd_names
from trialboot.writers.boot_store.kept_parts import SECOND, kept_boot_files_folder, read_manifest

INITRAMFS: Final = "/usr/lib/trialboot/initramfs"
"""The files of the second initrd (packaging/node/initramfs)."""
_DRACUT_HOOKS: Final = ("usr/lib/dracut/hooks/", "var/lib/dracut/hooks/")
"""Where dracut looks for hooks: up to release 101 in the first folder, from 110 on in the second.
In between one is a link to the other. Later releases run a hook only once if it is in both."""
_PLAIN: Final = b"070701"
_ALIGNMENT: Final = 4


def write_second_initrd(host: Host, boot: Path, initrds: int) -> str:
    """Write the second initrd to a folder that has so many others; return its SHA-256."""
    folder = host.path(INITRAMFS)
    files = {
        name: ((folder / name).stat().st_mode & 0o777, (folder / name).read_bytes())
        for name in list_tree_files(folder)
    }
    first, second = _DRACUT_HOOKS
    hooks = {name: file for name, file in files.items() if name.startswith(first)}
    files |= {f"{second}{name.removeprefix(first)}": file for name, file in hooks.items()}
    return _write_second_initrd(boot, initrds, build_archive(files))


def is_second_initrd_misaligned(
    host: Host, fingerprint: Fingerprint, *, is_padded: bool = False
) -> bool:
    """Return whether the kernel misses a kept second initrd, even if each initrd `is_padded`."""
    kept = read_manifest(host, fingerprint)
    if isinstance(kept, Unknown) or not kept.second:
        return False
    folder = kept_boot_files_folder(host, fingerprint)
    before = sum((folder / name).stat().st_size for name in kept_initrd_names(len(kept.initrds)))
    with (folder / SECOND).open("rb") as file:
        start = file.read(len(_PLAIN))
    lacks_gap = not start.startswith(_read_gap(folder, len(kept.initrds)))
    return lacks_gap or (not is_padded and before % _ALIGNMENT != 0 and start == _PLAIN)


def compress_initrd_if_misaligned(host: Host, fingerprint: Fingerprint) -> None:
    """Rewrite a kept second initrd that `is_second_initrd_misaligned`. Raises `BootStoreError`.

    After a power cut between the two writes, the boot set counts as damaged and is kept again.
    """
    with reraise_oserror_as(BootStoreError):
        kept = read_manifest(host, fingerprint)
        if isinstance(kept, Unknown) or not is_second_initrd_misaligned(host, fingerprint):
            return
        folder = kept_boot_files_folder(host, fingerprint)
        sha256 = _write_second_initrd(folder, len(kept.initrds), (folder / SECOND).read_bytes())
        manifest.write(folder, replace(kept, second=sha256), host.now())


def _read_gap(folder: Path, initrds: int) -> bytes:
    return read_padding_after_initrd(folder / kept_initrd_names(initrds)[-1]) if initrds else b""


def _write_second_initrd(folder: Path, initrds: int, archive: bytes) -> str:
    packed = gzip.compress(archive, mtime=0) if archive.startswith(_PLAIN) else archive
    write_durably(folder / SECOND, _read_gap(folder, initrds) + packed)
    return file_sha256(folder / SECOND)
