"""Builds a Debian 12 machine whose only uplink needs firmware: QEMU's i82551, driven by e100.

The cloud kernels of the usual image lack that driver, so this one has Debian's full kernels.
The driver loads its file inside the initrd. That file comes from the package of Debian 13, which
rebuilds no initrd.
"""

from __future__ import annotations

import json
import re
import shutil
import tarfile
from dataclasses import replace
from functools import partial
from pathlib import Path

from tests.fakes import pki
from tests.vm import command, disklayout, image, packages
from tests.vm.command import Progress
from tests.vm.image import Image
from tests.vm.releases import AMD64, BOOKWORM, NEXT, TRIXIE, USUAL

PACKAGE = "firmware-intel-misc"
FILE = "e100/d102e_ucode.bin"
SEEN_IN_INITRD = "/run/initramfs/e100.bin"
"""A copy of the file as a driver in this boot's initrd found it."""

_RECIPE = Path(__file__).with_name("realdriver") / "repack.sh"
_UPLINK = _RECIPE.with_name("uplink")
# Intel publishes microcode for this stepping.
_PROCESSORS = dict.fromkeys(AMD64.processors, "Nehalem,stepping=5,vendor=GenuineIntel")
_RELEASE = replace(BOOKWORM, architecture=replace(AMD64, processors=_PROCESSORS))


def build() -> Image:
    """Return the machine's image, built first if the cache has none."""
    key = image._key([Path(__file__), _RECIPE, _UPLINK], image._image_key(BOOKWORM))
    folder = image.kept(image.cache() / f"real-driver-{key}", _build)
    return Image(folder, json.loads((folder / "kernels.json").read_text()), _RELEASE)


def _build(draft: Path) -> None:
    image.forget_old(image.cache().glob("real-driver-*[0-9a-f]"), keep=1)
    progress = Progress(image.cache() / "build-real-driver.log")
    place = image.cache() / f"parts-{image._key([_RECIPE])}"
    parts = image.kept(place, partial(_build_parts, progress))
    kernels = dict(line.split() for line in (parts / "kernels").read_text().splitlines())
    assert {*kernels} == {USUAL, NEXT}
    (draft / "kernels.json").write_text(json.dumps(kernels))
    made = Image(draft, kernels, _RELEASE)
    image._write_overlay(draft / "overlay.tar", pki.make(made.pki.folder))
    with tarfile.open(draft / "overlay.tar", "a") as tar:
        image._add_text(tar, "/usr/share/initramfs-tools/modules.d/e100", "e100\ncrc32c_generic\n")
        script = "etc/initramfs-tools/scripts/init-premount/uplink"
        tar.add(_UPLINK, script, filter=image._owned_by_root)
    image._install_debian(progress, _RELEASE, draft, parts)
    disklayout.lay_out(progress, draft)
    image._provision(progress, made)
    raw = draft / "disk.raw"
    command.output("qemu-img", "convert", "-O", "qcow2", raw, made.disk, timeout=300)
    raw.unlink()


def _build_parts(progress: Progress, draft: Path) -> None:
    progress.say(f"repacking kernels and firmware; everything said goes to {progress.log}")
    apt = packages.apt_of(draft / "apt", BOOKWORM, component="non-free-firmware")
    names = command.output("apt-cache", *apt, "pkgnames", "linux-image-6.1.0-", timeout=300)
    numbers = sorted(map(int, re.findall(r"-6\.1\.0-(\d+)-amd64$", names, re.MULTILINE)))
    releases = [f"6.1.0-{number}-amd64" for number in numbers[-2:]]
    wanted = [f"linux-image-{release}" for release in releases]
    wanted += ["intel-microcode", "iucode-tool"]
    command.output("apt-get", *apt, "download", *wanted, timeout=600, folder=draft)
    shutil.rmtree(draft / "apt")
    apt = packages.apt_of(draft / "apt", TRIXIE, component="non-free-firmware")
    command.output("apt-get", *apt, "download", PACKAGE, timeout=600, folder=draft)
    shutil.rmtree(draft / "apt")
    shutil.copy(image.parts(BOOKWORM) / "repo/firmware-toynic_1.0_all.deb", draft)
    progress.run("env", "-C", draft, "sh", _RECIPE, *releases)


if __name__ == "__main__":
    print(build().disk)
