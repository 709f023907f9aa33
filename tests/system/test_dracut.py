"""dracut: the initrd of each generation runs our script once, and all of its own hooks.

dracut itself makes the initrd. The second initrd is unpacked over it as a kernel does.
"""

import gzip
import shutil
from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.system import roots, toys
from tests.system.packages import Installed, apt
from tests.unit.loaders.host_folder import make_node
from trialboot.core.formats.cpio_archive import (
    HEADER,
    CpioMember,
    decode_member_name,
    parse_member_header,
)
from trialboot.writers.boot_store import boot_sets

PACKAGES = ("dracut-core", "cpio", "kmod", "mount", "udev")
HOOK = "99-trialboot.sh"
MAKE = """
set -e
echo 'echo its own hook' >/own.sh
dracut --quiet --force --no-kernel --no-hostonly --no-compress --no-early-microcode \
    --modules base --install true --include /own.sh "$1/pre-pivot/50-own.sh" /initrd
mkdir /unpacked
cd /unpacked
cpio --quiet --extract --make-directories </initrd
"""
RUN = """
mkdir -p /run/initramfs
. /lib/dracut-lib.sh
NEWROOT=/sysroot
export NEWROOT
source_hook pre-pivot
"""


def second_initrd(folder: Path) -> bytes:
    """Return what the boot store writes beside a kept initrd."""
    node = make_node(folder)
    boot_set = node.boot_set()
    boot_sets.keep_boot_set(node.host, boot_set, node.sources())
    second = folder / "boot/trialboot" / boot_set.fingerprint / "firmware.cpio"
    return gzip.decompress(second.read_bytes())


def unpack(raw: bytes, into: Path) -> None:
    """Unpack an archive over files that are there, as init/initramfs.c of the kernel does."""
    at = 0
    while isinstance(member := parse_member_header(raw[at : at + HEADER], at), CpioMember):
        path = into / decode_member_name(raw[member.name_at : member.name_at + member.name_size])
        mode = int(raw[at + 14 : at + 22], 16)
        if path.name == "TRAILER!!!":
            return
        if mode & 0o170000 == 0o040000:
            if path.is_symlink() or path.is_file():
                path.unlink()
            if path.parent.is_dir() and not path.exists():
                path.mkdir(mode & 0o777)
        elif path.parent.is_dir():
            path.write_bytes(raw[member.content_at : member.content_at + member.size])
            path.chmod(mode & 0o777)
        at = member.next_offset


@pytest.mark.parametrize(
    ("suite", "folder"),
    [
        # Release 59: one folder.
        pytest.param("bookworm", "/lib/dracut/hooks", marks=pytest.mark.long),
        # Release 106: a link from it to another one.
        pytest.param("trixie", "/lib/dracut/hooks", marks=pytest.mark.long),
        # From release 110 on: three folders, and no link.
        ("sid", "/var/lib/dracut/hooks"),
    ],
)
def test_dracut_initrd_runs_trialboot_hook_and_its_own_hooks(
    tmp_path: Path, suite: str, folder: str
) -> None:
    archive = second_initrd(tmp_path / "host")
    with roots.copy(roots.root(suite, PACKAGES), tmp_path / "copy") as root:
        roots.chroot_run(root, ("sh", "-c", MAKE, "sh", folder), timeout=300)
        initrd = root / "unpacked"
        unpack(archive, initrd)
        # What our script does is tested in tests/host: here it says that it was started.
        script = initrd / "scripts/trialboot"
        script.write_text('#!/bin/sh\necho "ours for $rootmnt"\n')
        for name in ("proc", "sys", "run", "dev/pts"):
            (initrd / name).mkdir(parents=True, exist_ok=True)
        said = roots.chroot_run(initrd, ("/bin/sh", "-c", RUN))
        assert said.splitlines() == ["its own hook", "ours for /sysroot"]
        shutil.rmtree(initrd)


KEPT = "/boot/trialboot/aa/initrd.img"


@pytest.mark.parametrize("debian", ["bookworm", "trixie"], indirect=True)
@pytest.mark.parametrize(
    "install",
    [apt("install", "toy-dracut"), ("dpkg", "--install", toys.file_name("toy-dracut", "1.0"))],
    ids=["apt", "dpkg"],
)
def test_installing_dracut_does_not_overwrite_kept_initrd(
    debian: Installed, install: Sequence[str]
) -> None:
    """It makes its first initrd in the run that installs it, on an armed host."""
    debian.write(toys.INITRD, "proven")
    debian.write("/boot/trialboot/known-good.sh", "RELEASE=toy\n")
    debian.run("install", "-d", "/boot/trialboot/aa")
    debian.run("ln", toys.INITRD, KEPT)
    debian.run(*install)
    assert (debian.place / toys.INITRD[1:]).read_text() == "made by dracut\n"
    assert (debian.place / KEPT[1:]).read_text() == "proven"
