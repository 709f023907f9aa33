"""Builds the disk that test machines boot, from Debian's packages, once a recipe.

``python3 -m tests.vm.image`` builds those chosen. Needs no loop device and mounts nothing on
this machine: mmdebstrap makes the tree, mke2fs the file system, and one boot installs GRUB.
"""

from __future__ import annotations

import base64
import fcntl
import hashlib
import io
import json
import os
import shutil
import tarfile
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import yaml

from tests.fakes import pki
from tests.vm import command, disklayout, qemu
from tests.vm.command import Progress
from tests.vm.disklayout import ESP_UUID, ROOT_START, ROOT_UUID
from tests.vm.errors import InfrastructureError
from tests.vm.releases import BOOKWORM, OLD, RELEASES, USUAL, Architecture, Release, chosen

_HERE = Path(__file__).parent
_GUEST = _HERE / "guest"

_OLD_IMAGES = 2

KUBELET_CLIENT = "/var/lib/kubelet/pki/kubelet-client-2020-01-01-00-00-00.pem"
"""Certificate and key in one file, as the kubelet keeps what it rotates."""
_CLIENT_LINK = "/var/lib/kubelet/pki/kubelet-client-current.pem"

_BUILDER_PACKAGES = ("gcc", "make", "dpkg-dev", "apt-utils")
_GUEST_PACKAGES = (
    *("systemd-sysv", "dbus", "udev", "kmod", "iproute2", "ca-certificates", "qemu-guest-agent"),
    *("python3", "python3-dbus", "python3-systemd", "python3-pyroute2", "python3-yaml"),
    *("python3-prometheus-client", "python3-psutil", "initramfs-tools", "zstd", "dosfstools"),
    *("e2fsprogs", "grub2-common"),
)
# Settings of this machine's apt that decide whether it reaches its mirror at all.
_APT_SETTINGS = (
    *("Acquire::http::Proxy", "Acquire::https::Proxy"),
    *("Acquire::Check-Valid-Until", "Acquire::Check-Date"),
)


@dataclass(frozen=True)
class Image:
    """A built disk and what belongs to it. Never written to: machines boot overlays of it."""

    folder: Path
    kernels: Mapping[str, str]
    release: Release = BOOKWORM

    @property
    def disk(self) -> Path:
        """The qcow2 file that overlays are backed by."""
        return self.folder / "disk.qcow2"

    @property
    def pki(self) -> pki.PKI:
        """The test cluster's certificates and keys."""
        return pki.PKI(self.folder / "pki")

    def kernel(self, series: str) -> Path:
        """The kernel of a series, for a boot without boot loader."""
        return self.folder / f"vmlinuz-{self.kernels[series]}"

    def initrd(self, series: str) -> Path:
        """The initrd that goes with :meth:`kernel`."""
        return self.folder / f"initrd.img-{self.kernels[series]}"

    @property
    def architecture(self) -> Architecture:
        return self.release.architecture

    def accelerator(self) -> str:
        """Say "kvm" or "tcg", whichever runs this image's kernel here."""
        return qemu.accelerator(self.architecture, self.kernel(USUAL), cache())

    def board(self) -> list[str]:
        """QEMU's words for a machine of this image, without disks and lines."""
        return qemu.machine(self.architecture, self.accelerator())


def cache() -> Path:
    """Where images are kept, outside the repository."""
    folder = os.environ.get("TRIALBOOT_CACHE") or Path.home() / ".cache" / "trialboot"
    return Path(folder).absolute()


def kept(place: Path, make: Callable[[Path], None]) -> Path:
    """Return what the cache has here; where it has nothing, have it made in an empty folder.

    That gets its name only when it is whole, and who else wants it waits.
    """
    with place.with_name(f"{place.name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not place.exists():
            draft = place.with_name(f"draft-{place.name}")
            shutil.rmtree(draft, ignore_errors=True)
            draft.mkdir()
            make(draft)
            draft.rename(place)
    return place


def forget_old(places: Iterable[Path], keep: int) -> None:
    """Delete all but the newest of these folders."""
    for folder in sorted(places, key=lambda folder: folder.stat().st_mtime, reverse=True)[keep:]:
        shutil.rmtree(folder, ignore_errors=True)


def build(release: Release = BOOKWORM) -> Image:
    """Return the image of the present recipe, building it first where it is not cached."""
    cache().mkdir(parents=True, exist_ok=True)
    place = cache() / f"image-{release.name}-{_image_key(release)}"
    folder = kept(place, partial(_build_image, release))
    return Image(folder, json.loads((folder / "kernels.json").read_text()), release)


# --- keys ---------------------------------------------------------------------------------------


def _key(files: Sequence[Path], *words: str) -> str:
    recipe = hashlib.sha256("\0".join(words).encode())
    for path in files:
        name = os.path.relpath(path, _HERE)
        recipe.update(f"\0{name}\0{path.stat().st_mode:o}\0".encode())
        recipe.update(path.read_bytes())
    return recipe.hexdigest()[:16]


def _guest_files(folder: Path) -> list[Path]:
    files = (path for path in folder.rglob("*") if path.is_file())
    return sorted(path for path in files if "__pycache__" not in path.parts)


def _image_key(release: Release) -> str:
    code = ("disklayout.py", "image.py", "qemu.py", "../fakes/pki.py")
    recipes = [*(_HERE / name for name in code), *_guest_files(_GUEST)]
    return _key(recipes, _parts_place(release).name, repr(release.architecture))


# --- Debian roots -------------------------------------------------------------------------------


def debootstrap(
    progress: Progress, release: Release, target: Path, packages: Sequence[str], *hooks: str
) -> None:
    """Make a Debian root of this machine's architecture with mmdebstrap."""
    progress.run(
        *("mmdebstrap", "--variant=minbase"),
        *("--skip=cleanup/apt/lists,cleanup/reproducible", "--dpkgopt=force-unsafe-io"),
        *('--aptopt=Acquire::Languages "none"', *_host_settings()),
        # A mirror may lag behind; what is built here only serves tests.
        '--aptopt=Acquire::Check-Valid-Until "false"',
        *("--dpkgopt=path-exclude=/usr/share/man/*", "--include=" + ",".join(packages)),
        *(f"--customize-hook={hook}" for hook in hooks),
        *(release.suite, str(target), *mirrors(release)),
    )


def _host_settings() -> list[str]:
    """What this machine's apt needs to reach its mirror, for the apt in the new root."""
    if shutil.which("apt-config") is None:
        return []
    lines = command.output("apt-config", "dump").splitlines()
    wanted = (line.rstrip(";") for line in lines if line.startswith(_APT_SETTINGS))
    return [f"--aptopt={line}" for line in wanted]


def mirrors(release: Release) -> list[str]:
    """The mirrors of this machine, which have other releases beside its own; else the default."""
    if shutil.which("apt-get") is None:
        return []
    form = "$(RELEASE) $(REPO_URI)"
    lines = command.output("apt-get", "indextargets", "--format", form).splitlines()
    known = dict(line.split(" ", 1) for line in lines if " " in line)
    own = next((suite for suite in RELEASES if suite in known), None)
    if own is None:
        return []
    suites = zip(release.suites, RELEASES[own].suites, strict=True)
    return [f"deb {known[here]} {suite} main" for suite, here in suites if here in known]


def _log(release: Release) -> Path:
    return cache() / f"build-{release.name}.log"


# --- parts: kernels, repository, module ---------------------------------------------------------


def _parts_words(release: Release) -> tuple[str, ...]:
    """What parts.sh is called with."""
    names = (release.architecture.debian, release.suite, release.newer)
    return (*names, *release.kernels.values())


def _parts_place(release: Release) -> Path:
    files = [_GUEST / "parts.sh", *_guest_files(_GUEST / "module")]
    return cache() / f"parts-{_key(files, *_BUILDER_PACKAGES, *_parts_words(release))}"


def parts(release: Release) -> Path:
    """Return the folder with the packages of an image's kernels, and what else it is made of."""
    return kept(_parts_place(release), partial(_build_parts, release))


def _build_parts(release: Release, draft: Path) -> None:
    progress = Progress(_log(release))
    progress.say(f"making a throw-away {release.told} with a compiler")
    words = " ".join(f"'{word}'" for word in _parts_words(release))
    debootstrap(
        *(progress, release, Path("/dev/null"), _BUILDER_PACKAGES),
        f'copy-in "{_GUEST}/module" /',
        f'copy-in "{_GUEST}/parts.sh" /',
        f'chroot "$1" sh /parts.sh {words}',
        f'sync-out /parts "{draft}"',
    )


# --- the image ----------------------------------------------------------------------------------


def _build_image(release: Release, draft: Path) -> None:
    _log(release).unlink(missing_ok=True)
    progress = Progress(_log(release))
    progress.say(f"building the test image; everything said goes to {progress.log}")
    made = parts(release)
    kernels = dict(line.split() for line in (made / "kernels").read_text().splitlines())
    (draft / "kernels.json").write_text(json.dumps(kernels))
    image = Image(draft, kernels, release)
    _write_overlay(draft / "overlay.tar", pki.make(image.pki.folder))
    if release.architecture.debian == command.output("dpkg", "--print-architecture").strip():
        _install_debian(progress, release, draft, made)
        disklayout.lay_out(progress, draft)
    else:
        _unpack_debian(progress, image, made)
        disklayout.lay_out(progress, draft)
        _install_in_machine(progress, image)
    _provision(progress, image)
    progress.say("converting to qcow2")
    raw = draft / "disk.raw"
    command.output("qemu-img", "convert", "-W", "-O", "qcow2", raw, image.disk, timeout=300)
    raw.unlink()
    # A few old ones stay for whoever switches between branches.
    forget_old(cache().glob(f"image-{release.name}-*[0-9a-f]"), keep=_OLD_IMAGES)
    progress.say("the image is ready")


def _install_debian(progress: Progress, release: Release, draft: Path, parts: Path) -> None:
    progress.say(f"installing {release.told}")
    debootstrap(
        *(progress, release, draft / "root.tar", _packages(release)),
        f'tar-in "{draft}/overlay.tar" /',
        'mkdir -p "$1/srv/repo" "$1/parts"',
        f'sync-in "{parts}/repo" /srv/repo',
        f'sync-in "{parts}" /parts',
        'rm -rf "$1/parts/repo"',
        f'chroot "$1" sh /install.sh {release.architecture.console}',
    )


def _packages(release: Release) -> tuple[str, ...]:
    return (*_GUEST_PACKAGES, *release.architecture.loader_packages)


def _unpack_debian(progress: Progress, image: Image, parts: Path) -> None:
    """Unpack Debian, of which nothing runs here, and the kernel that is to install it.

    The list of packages is cut down to those unpacked. The second stage reads it several times for
    each pre-dependency, and the whole list takes an emulated Perl a minute.
    """
    release, draft = image.release, image.folder
    progress.say(f"unpacking {release.told}")
    mirror = next((line.split()[1] for line in mirrors(release)), "")
    script = f"""
        set -e; cd "{draft}"
        debootstrap --foreign --variant=minbase --arch={release.architecture.debian} \
            --include={",".join(_packages(release))} {release.suite} root {mirror}
        for list in root/var/lib/apt/lists/*_Packages; do
            awk 'NR == FNR {{ unpacked[$1]; next }} $2 in unpacked' \
                root/debootstrap/debpaths RS= ORS='\\n\\n' "$list" > short-list
            mv short-list "$list"
        done
        tar -x -C root -f overlay.tar
        mkdir -p root/srv root/parts
        cp -R "{parts}/repo" root/srv
        cp -R "{parts}/extra" "{parts}/kernels" root/parts
        tar -c -C root --numeric-owner -f root.tar .
        rm -rf root
        dpkg-deb --fsys-tarfile "{parts}"/repo/linux-image-{image.kernels[USUAL]}_*.deb \
            | tar -x --strip-components=2 ./boot/vmlinuz-{image.kernels[USUAL]}
    """
    progress.run("sh", "-c", script)


def _install_in_machine(progress: Progress, image: Image) -> None:
    """Have an emulated machine install what was unpacked for it, and take its initrds.

    It keeps what it has translated, and so takes minutes where an emulator of single programs,
    which begins anew with each of them, takes hours on a busy machine.
    """
    progress.say("the machine installs it")
    raw = image.folder / "disk.raw"
    nvme = f"file={raw},format=raw,if=none,id=disk,cache=unsafe"
    _run_first(
        image,
        f"/second-stage.sh {image.architecture.console}",
        "INSTALLED",
        initrd=None,  # Debian's cloud kernels have the drivers of NVMe and ext4 built in
        disk=["-drive", nvme, "-device", "nvme,drive=disk,serial=disk"],
        root="/dev/nvme0n1p2",
        seconds=1200,
    )
    for series in (OLD, USUAL):
        for path in (image.kernel(series), image.initrd(series)):
            order = f"dump /boot/{path.name} {path}"
            command.output("debugfs", "-R", order, f"{raw}?offset={ROOT_START}")


def _write_overlay(path: Path, certificates: pki.PKI) -> None:
    """Collect what is laid over Debian: the rootfs folder, the recipes, the kubelet's files."""
    with tarfile.open(path, "w") as tar:
        for file in _guest_files(_GUEST / "rootfs"):
            tar.add(file, str(file.relative_to(_GUEST / "rootfs")), filter=_owned_by_root)
        for name in ("second-stage.sh", "install.sh", "provision.sh"):
            tar.add(_GUEST / name, name, filter=_owned_by_root)
        _add_text(tar, "/etc/kubernetes/kubelet.conf", _kubeconfig(certificates))
        _add_text(tar, KUBELET_CLIENT, client_pem(certificates))
        link = tarfile.TarInfo(_CLIENT_LINK.lstrip("/"))
        link.type, link.linkname = tarfile.SYMTYPE, KUBELET_CLIENT
        tar.addfile(link)


def _kubeconfig(certificates: pki.PKI) -> str:
    """What kubeadm leaves on a node."""
    cluster = {
        "certificate-authority-data": base64.b64encode(certificates.ca.read_bytes()).decode(),
        "server": "https://10.0.2.100:6443",
    }
    context = {"cluster": "default-cluster", "namespace": "default", "user": "default-auth"}
    user = {"client-certificate": _CLIENT_LINK, "client-key": _CLIENT_LINK}
    return yaml.safe_dump({
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "default-cluster", "cluster": cluster}],
        "contexts": [{"name": "default-context", "context": context}],
        "current-context": "default-context",
        "users": [{"name": "default-auth", "user": user}],
    })  # fmt: skip


def client_pem(certificates: pki.PKI) -> str:
    """Return what a node has in :data:`KUBELET_CLIENT`."""
    return "".join(path.read_text() for path in certificates.client)


def _owned_by_root(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = "root"
    # A checkout's umask must not decide who may read the guest's files.
    entry.mode = 0o755 if entry.mode & 0o100 else 0o644
    return entry


def _add_text(tar: tarfile.TarFile, name: str, text: str) -> None:
    entry = tarfile.TarInfo(name.lstrip("/"))
    entry.size, entry.mode, entry.mtime = len(text), 0o600, int(time.time())
    tar.addfile(entry, io.BytesIO(text.encode()))


def _provision(progress: Progress, image: Image) -> None:
    """Boot once without a boot loader, to install one."""
    progress.say(f"provisioning boot under {image.accelerator()}")
    loaders = " ".join(image.architecture.loaders)
    _run_first(
        image,
        f"/provision.sh {ESP_UUID.replace('-', '')} {loaders}",
        "PROVISIONED",
        initrd=image.initrd(USUAL),
        disk=qemu.disk(image.folder / "disk.raw", "raw", "unsafe"),
        root=f"UUID={ROOT_UUID}",
        seconds=240,
    )


def _run_first(
    image: Image,
    script: str,
    last_word: str,
    *,
    initrd: Path | None,
    disk: Sequence[str],
    root: str,
    seconds: float,
) -> None:
    """Boot the usual kernel with a script of the disk as first process, until it has ended.

    All is well if it says its last word on the console, which is kept in the cache otherwise.
    """
    architecture = image.architecture
    console = image.folder / f"{last_word.lower()}.console"
    line = f"root={root} rootwait rw console={architecture.console} panic=-1"
    if architecture.debian == "arm64":
        line += " kpti=0"  # see install.sh
    line += f" mitigations=off norandmaps init={script.replace(' ', ' -- ', 1)}"
    words = [
        *image.board(),
        *disk,
        *qemu.serial(console),
        *qemu.direct(image.kernel(USUAL), initrd, line),
        # One processor: with two, TCG may run code that the kernel is patching, and breaks it.
        *("-smp", "1", "-no-reboot"),
    ]
    command.run_for(seconds * architecture.slowness, words, console.with_suffix(".log"))
    if f">> {last_word}" not in console.read_text(errors="replace"):
        copy = shutil.copy(console, cache() / console.name)
        raise InfrastructureError(f"{script} did not come to its end: read {copy}")


if __name__ == "__main__":
    for each in chosen():
        print(build(each).disk)
