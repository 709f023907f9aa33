"""Builds and drives a machine of Debian sid that is installed as rpm distributions install theirs.

It has dnf 4 and 5, dracut, GRUB with boot entries, XFS, NetworkManager and the preset `disable *`.
Red Hat's own scripts are not in Debian: `dnfhost/rootfs` has stand-ins for three of them.

Debian's `blscfg` differs from Fedora's. It takes an id that begins with a digit for a number, so
the machine id begins with a letter. Its `fallback` and its order of entries differ too, so neither
a kernel that GRUB cannot load nor a lost environment block can be tested here.
"""

from __future__ import annotations

import json
import shutil
from functools import partial
from pathlib import Path

from tests.fakes import pki
from tests.system import roots, rpm_releases
from tests.vm import bytecode, command, disklayout, image
from tests.vm.command import Progress
from tests.vm.image import Image
from tests.vm.node import KNOWN_GOOD, Node
from tests.vm.releases import BOOKWORM, USUAL

_RECIPE = Path(__file__).with_name("dnfhost")
_PACKAGES = (
    *("systemd-sysv", "udev", "dbus-broker", "kmod", "iproute2", "procps", "qemu-guest-agent"),
    *("dnf", "dnf5", "rpm", "dracut-core", "zstd", "grub2-common", "grub-pc-bin", "xfsprogs"),
    *("network-manager", "libbpf1", "python3", "python3-dbus", "python3-psutil"),
    *("python3-systemd", "python3-yaml", "python3-prometheus-client", "python3-pyroute2"),
)
# What makes the usual test image a cluster node: its name, its CNI, the kubelet's credential.
_OF_A_NODE = (
    *("etc/hostname", "etc/hosts", "etc/kubernetes", "var/lib/kubelet", "usr/local"),
    *("etc/systemd/journald.conf.d", "etc/systemd/system.conf.d", "etc/systemd/system"),
)
_MIB = 1 << 20
_PARTITIONS = {"boot": (1 * _MIB, 512 * _MIB), "root": (513 * _MIB, 3072 * _MIB)}


class DnfNode(Node):
    """A node whose packages are rpms, and whose GRUB has boot entries."""

    def dnf(self, line: str) -> None:
        """Run `dnf ...` or `dnf5 ...`, and answer each question with yes."""
        self.say(line)
        self.exec(f"{line} -y", timeout=900)

    def install_trialboot(self, package: Path, words: str = "") -> None:
        self.write("/root/trialboot.rpm", package.read_bytes())
        self.dnf(f"dnf5 install {words} /root/trialboot.rpm")
        self.exec(bytecode.dataclasses_script("/usr/lib/trialboot/modules"), timeout=600)

    def grubenv(self, block: str = "/boot/grub2/grubenv") -> dict[str, str]:
        return super().grubenv(block)

    def entry(self, name: str) -> dict[str, list[str]]:
        """Return the values of each key in a boot entry."""
        values: dict[str, list[str]] = {}
        for line in self.read(f"/boot/loader/entries/{name}.conf").splitlines():
            key, *words = line.split()
            values.setdefault(key, []).extend(words)
        return values

    def default_release(self) -> str:
        """Return the release of GRUB's default, which must be our entry with all its files."""
        assert self.grubenv()["saved_entry"] == KNOWN_GOOD
        entry = self.entry(KNOWN_GOOD)
        for path in (*entry["linux"], *entry["initrd"]):
            assert self.exists(f"/boot{path}"), path
        return entry["version"][0]

    def once_release(self) -> str:
        """Return the release that GRUB's one-shot starts; empty without one."""
        name = self.grubenv().get("next_entry")
        return self.entry(name)["version"][0] if name else ""


def build() -> Image:
    """Return the machine's image, built first if the cache has none. It needs root rights."""
    root, parts = roots.root("sid", _PACKAGES), image.parts(BOOKWORM)
    code = [Path(__file__), Path(rpm_releases.__file__)]
    files = [*code, *image._guest_files(_RECIPE)]
    key = image._key(files, root.name, image._image_key(BOOKWORM))
    folder = image.kept(image.cache() / f"dnf-host-{key}", partial(_build, root, parts))
    return Image(folder, json.loads((folder / "kernels.json").read_text()))


def _build(root: Path, parts: Path, draft: Path) -> None:
    image.forget_old(image.cache().glob("dnf-host-*[0-9a-f]"), keep=1)
    progress = Progress(image.cache() / "build-dnf-host.log")
    progress.say(f"packing kernels as rpms; everything said goes to {progress.log}")
    kernels = dict(line.split() for line in (parts / "kernels").read_text().splitlines())
    (draft / "kernels.json").write_text(json.dumps(kernels))
    made, tree = Image(draft, kernels), draft / "root"
    progress.run("cp", "-a", root, tree)
    image._write_overlay(draft / "overlay.tar", pki.make(made.pki.folder))
    progress.run("tar", "-x", "-C", tree, "-f", draft / "overlay.tar", *_OF_A_NODE)
    progress.run("cp", "-R", f"{_RECIPE}/rootfs/.", _RECIPE / "install.sh", tree)
    (tree / "parts").mkdir()
    for file in (*parts.glob("*/linux-*.deb"), parts / "kernels", parts / "toynic.ko"):
        shutil.copy(file, tree / "parts")
    rpm_releases.build("fedora-43", tree / "srv/rpms/release")
    # For the test whether KVM works.
    usual = next((tree / "parts").glob(f"linux-image-{kernels[USUAL]}_*.deb"))
    unpack = f"tar -x -C '{draft}' --strip-components=2 ./boot/{made.kernel(USUAL).name}"
    progress.run("sh", "-c", f"dpkg-deb --fsys-tarfile '{usual}' | {unpack}")
    progress.run(*roots.chroot_words(tree, ("sh", "/install.sh")))
    progress.run("createrepo_c", "--quiet", tree / "srv/rpms")
    progress.say("writing the disk")
    _write_disk(root, draft)
    command.output(
        "qemu-img", "convert", "-O", "qcow2", draft / "disk.raw", made.disk, timeout=300
    )
    progress.run("rm", "-r", *(draft / name for name in ("disk.raw", "overlay.tar", *_PARTITIONS)))


def _write_disk(tools: Path, draft: Path) -> None:
    """Write `disk.raw` from the tree in `root`: GRUB, and XFS for /boot and for the rest."""
    (draft / "root/boot").rename(draft / "boot")
    # mkfs.xfs would open the devices; the kernel makes its own.
    shutil.rmtree(draft / "root/dev")
    for name in ("boot", "dev"):
        (draft / "root" / name).mkdir()
    grub, raw = draft / "boot/grub2/i386-pc", draft / "disk.raw"
    table = b"".join(
        disklayout._partition(0x83, start, size, active=name == "boot")
        for name, (start, size) in _PARTITIONS.items()
    )
    # Unless it is patched, the boot sector loads the image from the sectors that follow it.
    first = (grub / "boot.img").read_bytes()[:440].ljust(446, b"\0") + table.ljust(64, b"\0")
    raw.write_bytes(first + b"\x55\xaa" + (grub / "core.img").read_bytes())
    # Only sid's mkfs.xfs copies a folder. The features are those of Linux 5.15, as on RHEL 9.
    libraries = tools / "usr/lib/x86_64-linux-gnu"
    mkfs = (libraries / "ld-linux-x86-64.so.2", "--library-path", libraries)
    mkfs += (tools / "usr/sbin/mkfs.xfs", "-q")
    mkfs += ("-c", f"options={tools}/usr/share/xfsprogs/mkfs/lts_5.15.conf")
    for name, (start, size) in _PARTITIONS.items():
        part = draft / f"{name}.xfs"
        command.output("truncate", f"--size={size}", part)
        command.output(*mkfs, "-L", name, "-p", draft / name, part, timeout=300)
        place = (f"if={part}", f"of={raw}", "bs=1M", f"seek={start // _MIB}")
        command.output("dd", *place, "conv=sparse,notrunc", timeout=300)
        command.output("truncate", f"--size={start + size}", raw)
        part.unlink()


if __name__ == "__main__":
    print(build().disk)
