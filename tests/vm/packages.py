"""Debian's packages that other hosts than the base image need: a disk with a flat repository.

They are no part of the image, so that a new one does not make every image anew.
"""

from __future__ import annotations

import hashlib
import shutil
from functools import partial
from pathlib import Path

import pytest

from tests.vm import command, image
from tests.vm.command import Progress
from tests.vm.releases import Release

_WANTED = (
    *("mdadm", "lvm2", "btrfs-progs", "cryptsetup-initramfs", "systemd-boot"),
    *("efibootmgr", "dosfstools", "fdisk", "gdisk", "e2fsprogs"),
    *("shim-signed", "grub-efi-amd64-signed", "kexec-tools"),
)
_DISK_MIB = 128
# With what they need and a minimal Debian has not. Runs chrooted, as root: apt's own user may not
# write there.
_FETCH = f"""\
set -e
mkdir /packages /archives
apt-get -o APT::Sandbox::User=root -o Dir::Cache::archives=/archives/ \
    install -y --no-install-recommends --download-only {" ".join(_WANTED)}
mv /archives/*.deb /packages
cd /packages
apt-ftparchive packages . > Packages
"""


def download(folder: Path, *names: str, release: Release | None = None) -> list[Path]:
    """Fetch packages by themselves, of a release or this machine's own; skips without apt."""
    if shutil.which("apt-get") is None:
        pytest.skip(f"no apt-get here: {', '.join(names)} come from Debian's mirror")
    options = apt_of(folder / "apt", release) if release else []
    command.output("apt-get", *options, "download", *names, timeout=600, folder=folder)
    return sorted(folder.glob("*.deb"))


def apt_of(
    place: Path, release: Release, status: Path | None = None, component: str = ""
) -> list[str]:
    """Read the lists of a release into a folder; return the options by which apt uses them.

    ``status`` is dpkg's file of what is installed; None: nothing is. ``component`` is read
    besides main.
    """
    (place / "lists/partial").mkdir(parents=True)
    sources = (f"{line} {component}\n" for line in image.mirrors(release))
    (place / "sources.list").write_text("".join(sources))
    if status is None:
        status = place / "status"
        status.touch()
    settings = {
        "Dir::Etc::SourceList": place / "sources.list",
        "Dir::Etc::SourceParts": "-",
        "Dir::State::Lists": place / "lists",
        "Dir::State::Status": status,
        "Dir::Cache::PkgCache": "",
        "Dir::Cache::SrcPkgCache": "",
        "APT::Sandbox::User": "root",
    }
    options = [word for name, value in settings.items() for word in ("-o", f"{name}={value}")]
    command.output("apt-get", *options, "update", timeout=300)
    return options


def disk(release: Release) -> Path:
    """Give the disk, made now where it is not cached: an ext4 file system without partitions."""
    recipe = f"{_FETCH} {_DISK_MIB} {image.build(release).folder.name}"
    folder = image.cache() / f"packages-{hashlib.sha256(recipe.encode()).hexdigest()[:16]}"
    return image.kept(folder, partial(_make, release)) / "disk.ext4"


def _make(release: Release, draft: Path) -> None:
    progress = Progress(image.cache() / "packages.log")
    progress.say("fetching the packages of other hosts")
    found = draft / "packages"
    found.mkdir()
    image.debootstrap(
        *(progress, release, Path("/dev/null"), ("apt-utils",)),
        f"chroot \"$1\" sh -c '{_FETCH}'",
        f'sync-out /packages "{found}"',
    )
    write_disk(draft / "disk.ext4", _DISK_MIB, found)
    shutil.rmtree(found)


def write_disk(path: Path, mib: int, folder: Path) -> None:
    """Write a disk of this size: a file system with what is in the folder."""
    command.output("truncate", f"--size={mib}M", path)
    command.output("mke2fs", "-q", "-F", "-t", "ext4", "-d", folder, path)
