"""Writes the disk on which an initrd is to find a root like this host's."""

import struct
from typing import Final

from trialboot.core.architecture import Architecture
from trialboot.core.errors import StoreError
from trialboot.features.rehearsal.rules.initrd_check import ARRIVED, ARRIVED_CODE
from trialboot.features.rehearsal.rules.root_disk import RootDisk
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host

_FOLDERS: Final = ("dev", "etc", "proc", "run", "sys", "usr/lib")
"""Where an initrd moves its mounts to, and `usr/lib` for os-release, which systemd requires."""
_SIZE: Final = "16M"
MAKER: Final = "mke2fs"
"""The program that populates a disk without mounting it."""
_LOAD_ADDRESS: Final = 0x400000
"""The usual load address of Linux programs."""


def write_root_disk(host: Host, folder: str, disk: RootDisk) -> str:
    """Write the disk, and return its path. Raises `HostError` and `StoreError`."""
    content, image = f"{folder}/root", f"{folder}/root.ext4"
    place = host.path(content)
    with reraise_oserror_as(StoreError):
        for name in _FOLDERS:
            (place / name).mkdir(parents=True, exist_ok=True)
        (place / "usr/lib/os-release").write_text("ID=rehearsal\n", encoding="ascii")
        program = place / ARRIVED.lstrip("/")
        program.write_bytes(build_elf_that_only_exits(ARRIVED_CODE, host.architecture))
        program.chmod(0o755)
        host.path(image).unlink(missing_ok=True)
    names = ("-U", disk.uuid, "-L", disk.label)
    file = str(host.path(image))
    host.run([MAKER, "-q", "-t", "ext4", *names, "-d", str(place), file, _SIZE])
    return image


def build_elf_that_only_exits(code: int, architecture: Architecture) -> bytes:
    """Return a program that only exits with `code`, and needs no library: elf(5)."""
    work = architecture.exit(code)
    header, segment = struct.Struct("<16sHHIQQQIHHHHHH"), struct.Struct("<IIQQQQQQ")
    size = header.size + segment.size + len(work)
    start = _LOAD_ADDRESS + size - len(work)
    # An executable with one segment, which is readable and executable.
    return (
        header.pack(
            b"\x7fELF\x02\x01\x01", 2, architecture.elf, 1, start, header.size, 0, 0,
            header.size, segment.size, 1, 0, 0, 0,
        )
        + segment.pack(1, 5, 0, _LOAD_ADDRESS, _LOAD_ADDRESS, size, size, 0x1000)
        + work
    )  # fmt: skip
