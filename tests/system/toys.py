"""Small packages in two versions each, and a repository of them, for real runs of apt and dpkg."""

import hashlib
import shutil
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from tests.fakes.folder import write
from tests.system.made_once import made_once
from tests.unit.workers.debian_host import kernel_image
from tests.vm import command
from tests.vm.image import cache
from trialboot.core.formats.cpio_archive import build_archive

VERSIONS: Final = ("1.0", "2.0")
# Where a root finds the repository, and the name that unattended-upgrades is told to trust.
PLACE: Final = "/srv/toys"
ORIGIN: Final = "Toys"
MODULES: Final = "/usr/lib/modules/9.9.9-toy"
# Files that decide what the scripts of a toy do, made and removed by a test.
FAIL: Final = "/var/lib/toy-fails"
WAKE: Final = "/var/lib/toy-wakes"
ASLEEP: Final = "toy-sleeps has fallen asleep"
# An initrd, and what a toy makes of it as the package dracut does: at the end of the run that
# installs it, and by writing into the file that is there.
INITRD: Final = "/boot/initrd.img-toy"
_DRACUT: Final = f"""\
case $1 in
triggered) echo 'made by dracut' >{INITRD} ;;
*) dpkg-trigger --no-await toy-initrds ;;
esac"""
_LOAD = 12
# Releases of kernels that are never really booted: tests/system/cluster_node.py plays that.
KERNELS: Final = ("6.12.1-toy", "6.12.2-toy")
THIRD_KERNEL: Final = "6.12.3-toy"


@dataclass(frozen=True)
class Toy:
    """One package: what it needs, its files by path, its scripts by name; VERSION is replaced."""

    name: str
    depends: str = ""
    triggers: str = ""
    files: Mapping[str, str] = field(default_factory=dict)
    scripts: Mapping[str, str] = field(default_factory=dict)
    architecture: str = "all"


def toys() -> tuple[Toy, ...]:
    """List all packages. Each is there in both versions."""
    sleep = f"echo '{ASLEEP}'; while [ ! -e {WAKE} ]; do sleep 0.1; done"
    return (
        Toy("toy-a", files={"usr/share/toy-a/version": "VERSION"}),
        Toy("toy-b", depends="toy-a (= VERSION)", files={"usr/share/toy-b/version": "VERSION"}),
        Toy("toy-firmware-usr", files={"usr/lib/firmware/toy/usr.bin": "VERSION"}),
        Toy("toy-firmware-lib", files={"lib/firmware/toy/lib.bin": "VERSION"}),
        Toy("toy-module", files={f"{MODULES[1:]}/kernel/toy.ko": "VERSION"}),
        Toy("toy-fails", scripts={"postinst": f"[ ! -e {FAIL} ] || exit 1"}),
        Toy("toy-sleeps", scripts={"postinst": sleep}),
        Toy(
            "toy-dracut",
            triggers="interest-noawait toy-initrds",
            files={"usr/bin/dracut": ""},
            scripts={"postinst": _DRACUT},
        ),
        *(Toy(f"toy-load-{number}") for number in range(_LOAD)),
        *map(kernel, (*KERNELS, THIRD_KERNEL)),
        Toy("toy-load", depends=", ".join(f"toy-load-{number}" for number in range(_LOAD))),
    )


def kernel(release: str) -> Toy:
    """Make a kernel's package, with an empty initrd."""
    return Toy(
        f"linux-image-{release}",
        files={
            f"boot/vmlinuz-{release}": kernel_image(release).decode("ascii"),
            f"boot/initrd.img-{release}": build_archive({}).decode("ascii"),
            f"usr/lib/modules/{release}/modules.dep": "",
            f"usr/lib/modules/{release}/modules.builtin": "",
        },
        scripts={"postinst": "update-grub"},
    )


def repository() -> Path:
    """Return a folder with all packages and their index."""
    key = hashlib.sha256(Path(__file__).read_bytes()).hexdigest()[:16]
    return made_once(f"toys-{key}", _build)


def lay(place: Path) -> None:
    """Put the repository into a root and make it the only one that its apt knows."""
    shutil.copytree(repository(), place / PLACE[1:])
    sources = place / "etc/apt/sources.list.d/toys.list"
    sources.write_text(f"deb [trusted=yes] file:{PLACE} ./\n")


def file_name(name: str, version: str) -> str:
    return f"{PLACE}/{name}_{version}_all.deb"


def pack(toy: Toy, version: str, folder: Path) -> Path:
    """Build one version of a package into a folder, and return its file."""
    tree = folder / f"{toy.name}-{version}"
    file = folder / f"{toy.name}_{version}_{toy.architecture}.deb"
    _write(toy, version, tree)
    command.output("dpkg-deb", "--root-owner-group", "-Zgzip", "-z1", "--build", tree, file)
    shutil.rmtree(tree)
    return file


def _build(folder: Path) -> None:
    for old in cache().glob("toys-*"):
        shutil.rmtree(old)
    for toy in toys():
        for version in VERSIONS:
            pack(toy, version, folder)
    write_index(folder)


def write_index(folder: Path) -> None:
    """Make a folder of packages a repository that apt can use."""
    scan = 'cd "$0" && dpkg-scanpackages --multiversion . 2>/dev/null'
    index = command.output("sh", "-c", scan, folder, timeout=900)
    (folder / "Packages").write_text(index)
    digest = hashlib.sha256(index.encode()).hexdigest()
    (folder / "Release").write_text(
        f"Origin: {ORIGIN}\nLabel: {ORIGIN}\nSuite: stable\nCodename: toys\n"
        "Date: Thu, 01 Jan 2026 00:00:00 UTC\nArchitectures: all amd64\n"
        f"SHA256:\n {digest} {len(index.encode())} Packages\n"
    )


def _write(toy: Toy, version: str, tree: Path) -> None:
    for path, text in toy.files.items():
        write(tree, path, text.replace("VERSION", version) + "\n")
    for name, text in toy.scripts.items():
        script = f"#!/bin/sh\nset -e\n{text}\n".replace("VERSION", version)
        write(tree, f"DEBIAN/{name}", script).chmod(0o755)
    if toy.triggers:
        write(tree, "DEBIAN/triggers", f"{toy.triggers}\n")
    fields = {
        "Package": toy.name,
        "Version": version,
        "Architecture": toy.architecture,
        "Maintainer": "trialboot tests <nobody@invalid>",
        "Depends": toy.depends.replace("VERSION", version),
        "Description": "a toy",
    }
    control = "".join(f"{key}: {value}\n" for key, value in fields.items() if value)
    write(tree, "DEBIAN/control", control)
