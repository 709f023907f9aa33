"""What brings a Debian root to the next release, as a repository: a test has no network."""

import hashlib
import os
import shutil
import tempfile
from pathlib import Path
from typing import Final

from tests.system import toys
from tests.system.made_once import made_once
from tests.vm import command, packages
from tests.vm.image import cache
from tests.vm.releases import Release

PLACE: Final = "/srv/next"
_STATUS: Final = "var/lib/dpkg/status"


def lay(place: Path, release: Release) -> None:
    """Put into a root all packages of another release that its full upgrade wants."""
    shutil.copytree(repository(place / _STATUS, release), place / PLACE[1:])
    source = place / f"etc/apt/sources.list.d/{release.suite}.list"
    source.write_text(f"deb [trusted=yes] file:{PLACE} ./\n")


def repository(status: Path, release: Release, *more: str) -> Path:
    """Return a folder with all packages of a release's full upgrade, and some more.

    They are fetched where the cache has none for this file of dpkg; two such folders are kept.
    """
    words = " ".join(("full-upgrade", *more))
    key = hashlib.sha256(status.read_bytes() + words.encode()).hexdigest()[:16]

    def fetch(into: Path) -> None:
        olds = sorted(cache().glob(f"upgrade-{release.suite}-*"), key=os.path.getmtime)
        for old in olds[:-1]:
            shutil.rmtree(old)
        (into / "partial").mkdir(parents=True)
        with tempfile.TemporaryDirectory() as work:
            options = packages.apt_of(Path(work), release, status)
            options += ["-o", f"Dir::Cache::Archives={into}", "-o", "Debug::NoLocking=true"]
            upgrade = ("--yes", "--download-only", "full-upgrade", *more)
            command.output("apt-get", *options, *upgrade, timeout=900)
        toys.write_index(into)

    return made_once(f"upgrade-{release.suite}-{key}", fetch)
