"""Makes the disk of the whole node. Only GRUB's installation needs a boot; the rest is native.

``python3 -m tests.vm.whole_node.disk`` makes the part that is cached.
"""

import shutil
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Final

from tests.fakes import pki
from tests.fakes.folder import write
from tests.system import kubeserver, roots
from tests.system.cluster import nodes
from tests.system.packages import Installed
from tests.vm import command, disklayout, emulation, image
from tests.vm.command import Progress
from tests.vm.image import Image
from tests.vm.node import CONFIGURATION
from tests.vm.releases import AMD64, BOOKWORM

_PACKAGES: Final = (
    *("containerd", "runc", "containernetworking-plugins", "iptables", "procps"),
    "open-iscsi",
)
_KUBELET_CONFIG: Final = "var/lib/kubelet/config.yaml"
_SHARED: Final = (
    _KUBELET_CONFIG,
    "etc/containerd/config.toml",
    "etc/systemd/system/kubelet.service",
    "etc/systemd/system/pod-network.service",
    "usr/local/lib/testnode/join-pod-network",
    "usr/local/lib/testnode/try-from-pod",
)
"""The files of the cluster's containers that suit a machine: none of them plays anything."""
_GRACEFUL: Final = "shutdownGracePeriod: 30s\nshutdownGracePeriodCriticalPods: 10s\n"
_LESS_WORK: Final = "[Service]\nEnvironment=GOGC=400 MORE_ARGUMENTS=--housekeeping-interval=60s\n"
"""Without this, an idle kubelet takes a quarter of an emulated processor."""
_AFTER_CARD: Final = """\
[Unit]
Requires=sys-subsystem-net-devices-eth0.device
After=sys-subsystem-net-devices-eth0.device
"""


def debian() -> Path:
    """Return the usual guest's root with a container runtime, made first if it is not cached."""
    key = image._key([], image._image_key(BOOKWORM), *_PACKAGES)
    return image.kept(image.cache() / f"whole-node-{key}", _install_debian) / "root"


def _install_debian(draft: Path) -> None:
    image.forget_old(image.cache().glob("whole-node-*[0-9a-f]"), keep=1)
    progress = Progress(image.cache() / "build-whole-node.log")
    # The loader's packages are the ones that a release adds to those of every guest.
    more = replace(AMD64, loader_packages=(*AMD64.loader_packages, *_PACKAGES))
    release = replace(BOOKWORM, architecture=more)
    image._write_overlay(draft / "overlay.tar", pki.make(draft / "pki"))
    image._install_debian(progress, release, draft, image.parts(BOOKWORM))
    (draft / "root").mkdir()
    progress.run("tar", "-x", "-C", draft / "root", "--numeric-owner", "-f", draft / "root.tar")
    (draft / "root.tar").unlink()


def build(folder: Path, package: Path, join: Callable[[Path], None]) -> Image:
    """Make the disk of an armed node in a new folder; `join` gives its root a cluster."""
    folder.mkdir()
    progress = Progress(folder / "build.log")
    with roots.copy(debian(), folder / "copy") as place:
        _install_kubelet(place)
        _spare_emulator(place)
        join(place)
        _install_trialboot(place, package)
        progress.run("tar", "-c", "-C", place, "--numeric-owner", "-f", folder / "root.tar", ".")
    (folder / "overlay.tar").touch()  # lay_out deletes it
    disklayout.lay_out(progress, folder)
    kernels = (image.parts(BOOKWORM) / "kernels").read_text().splitlines()
    made = Image(folder, dict(map(str.split, kernels)))
    image._provision(progress, made)
    raw = folder / "disk.raw"
    command.output("qemu-img", "convert", "-O", "qcow2", raw, made.disk, timeout=300)
    raw.unlink()
    return made


def _install_kubelet(place: Path) -> None:
    """Put the kubelet and the bridge CNI in place of the usual guest's test CNI."""
    shutil.copy(kubeserver.programs() / "kubelet", place / "usr/bin")
    for name in _SHARED:
        (place / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(nodes.FILES / name, place / name)
    with (place / _KUBELET_CONFIG).open("a") as config:
        config.write(_GRACEFUL)
    (place / "etc/kubernetes/manifests").mkdir()
    write(place, "etc/modules-load.d/kubernetes.conf", "br_netfilter\n")
    write(place, "etc/systemd/system/pod-network.service.d/card.conf", _AFTER_CARD)
    roots.chroot_run(place, ("systemctl", "disable", "testcni.service"))
    roots.chroot_run(place, ("systemctl", "enable", "kubelet.service", "pod-network.service"))


def _spare_emulator(place: Path) -> None:
    write(place, "etc/systemd/system/kubelet.service.d/emulated.conf", _LESS_WORK)
    roots.chroot_run(place, ("sh", "-ec", emulation.FAST_BOOTS))


def _install_trialboot(place: Path, package: Path) -> None:
    shutil.copy(package, place / "root/trialboot.deb")
    Installed(place).apt("install", "/root/trialboot.deb")
    write(place, CONFIGURATION, 'mode = "armed"\n')


if __name__ == "__main__":
    print(debian())
