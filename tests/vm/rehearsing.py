"""Nodes that are folders: they rehearse with virtual machines of this machine."""

from __future__ import annotations

import hashlib
import os
import sys
import time
from dataclasses import dataclass, replace
from datetime import datetime, timezone
from pathlib import Path
from typing import Final

from tests.vm import command
from tests.vm import image as images
from tests.vm.image import Image
from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.formats.cpio_archive import (
    HEADER,
    CpioMember,
    decode_member_name,
    parse_member_header,
)
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.features.load_test import bpf_object_store
from trialboot.features.load_test.rules.result import Accepted, KeptBpfObject, KeptObjectsManifest
from trialboot.features.rehearsal.guest.initramfs_image import GuestContents, write_initramfs
from trialboot.features.rehearsal.rules.result import RehearsalResult
from trialboot.features.rehearsal.rules.virtual_machine import (
    FOLDER,
    GuestTestPlan,
    NetworkNeeds,
    VirtualMachineBoot,
    build_qemu_command,
)
from trialboot.features.rehearsal.run import rehearse
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.host.run_programs import run_command, run_program_with_limits

ROOT: Final = "root=UUID=0b5e0f3c-5a0c-4a8e-9a55-0f6f4e0e7c11"
_ENTRY: Final = """\
menuentry '{release}' --class gnu-linux $menuentry_id_option '{release}' {{
\tlinux\t/boot/vmlinuz-{release} root=/dev/vda1 ro
\tinitrd\t/boot/initrd.img-{release}
}}
"""


def kernel_of(image: Image, series: str, folder: Path) -> Path:
    """Give a kernel's file, from the package that the test machines install."""
    release = image.kernels[series]
    place = folder / f"vmlinuz-{release}"
    if not place.exists():
        parts = images.parts(image.release)
        for package in [*parts.glob(f"repo/linux-*{release}_*"), *parts.glob("extra/linux-i*")]:
            command.output("dpkg-deb", "-x", package, folder / "packages", timeout=300)
        found = [
            *folder.glob(f"packages/boot/vmlinuz-{release}"),
            *folder.glob(f"packages/usr/lib/modules/{release}/vmlinuz"),
        ]
        found[0].rename(place)
    return place


@dataclass(frozen=True)
class RehearsingNode:
    """A folder with a boot menu, two kernels, the CNI's kept objects, and Python to run there."""

    root: Path
    runs: str
    wants: str

    @property
    def host(self) -> Host:
        """The folder as a host, with the programs and the clock of this machine."""
        return Host(
            root=self.root,
            run=run_command,
            run_check=run_program_with_limits,
            now=lambda: datetime.now(timezone.utc),
            sleep=time.sleep,
            monotonic=time.monotonic,
        )

    def write(self, path: str, content: bytes) -> None:
        place = self.root / path.lstrip("/")
        place.parent.mkdir(parents=True, exist_ok=True)
        place.write_bytes(content)

    def keep(self, **compiled: bytes) -> None:
        """Keep these objects as those of the CNI, taken by the kernel that runs."""
        kept = []
        for name, content in compiled.items():
            digest = hashlib.sha256(content).hexdigest()
            self.write(f"{bpf_object_store.FOLDER}/{digest}", content)
            kept.append(
                KeptBpfObject(
                    name=f"/var/run/cilium/state/{name}.o",
                    digest=digest,
                    size=len(content),
                    shipped=False,
                    control=Accepted(),
                )
            )
        manifest = KeptObjectsManifest(
            boot=BootId("b" * 32), release=self.runs, version="", seen="+".join(compiled),
            objects=tuple(kept),
        )  # fmt: skip
        records.save(self.host, bpf_object_store.MANIFEST, manifest)

    def lie_on_a_disk(self) -> None:
        """Mount a root, as a host with one plain disk has it. The kernels boot with `ROOT`."""
        self.write("/usr/sbin/mke2fs", b"")  # that of this machine is run
        mounts, disk = b"22 1 254:1 / / rw,relatime - ext4 /dev/vda1 rw\n", "devices/pci0/virtio1"
        self.write("/proc/self/mountinfo", mounts)
        udev = f"E:ID_FS_TYPE=ext4\nE:ID_FS_UUID={ROOT.rpartition('=')[2]}\n"
        self.write("/run/udev/data/b254:1", udev.encode())
        self.write(f"/sys/{disk}/block/vda/vda1/partition", b"1\n")
        for path, target in (
            (f"{disk}/driver", "bus/virtio/drivers/virtio_blk"),
            ("dev/block/254:1", f"{disk}/block/vda/vda1"),
        ):
            link = self.root / "sys" / path
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(self.root / "sys" / target)

    def rehearse(self, seconds: float = 180.0) -> RehearsalResult:
        """Rehearse the kernel that this node wants, on this machine."""
        next_boot = next_boot_of(self.runs, self.wants, BootId("b" * 32))
        found = rehearse(
            self.host, next_boot, lambda guest: self._run(guest, seconds), lambda _: NetworkNeeds()
        )
        assert found is not None, "there is a change"
        return found

    def write_menu(self, runs: Path, wants: Path, initrd: bytes) -> None:
        """Write a boot menu with two kernels, whose default is the one that is wanted."""
        for release, kernel in ((self.runs, runs), (self.wants, wants)):
            self.write(f"/boot/vmlinuz-{release}", kernel.read_bytes())
            self.write(f"/boot/initrd.img-{release}", initrd)
        entries = (_ENTRY.format(release=release) for release in (self.wants, self.runs))
        self.write("/boot/grub/grub.cfg", "".join(entries).encode())

    def _run(self, guest: VirtualMachineBoot, seconds: float) -> None:
        """Run QEMU here, with the node's paths as those of this machine."""
        here = replace(
            guest,
            disk=str(self.host.path(guest.disk)) if guest.disk else "",
            kernel=str(self.host.path(guest.kernel)),
            initrd=str(self.host.path(guest.initrd)),
        )
        command = build_qemu_command(here, str(self.host.path(FOLDER)), self.host.architecture)
        run_program_with_limits(command, seconds=seconds, most_bytes=4096, environment={})


def next_boot_of(runs: str, wants: str, boot: BootId) -> NextBoot:
    """Return the next-boot summary of a host that runs one kernel and would boot another."""
    return NextBoot(
        taken_at="", boot=boot, running=_choice(runs), wanted=_choice(wants),
        next_entry=EntryId(wants), once_pending=False, changes=(), sentence="",
        protection=Unknown("not asked"),
    )  # fmt: skip


def _choice(release: str) -> BootSetWithEntry:
    boot_set = BootSet(
        release=release,
        kernel=release,
        initrd="",
        modules="",
        firmware="",
        command_line=f"{ROOT} ro",
    )
    return BootSetWithEntry(entry=EntryId(release), boot_set=boot_set)


def make_node(root: Path, runs: Path, wants: Path, initrd: bytes) -> RehearsingNode:
    """Make a node that runs one kernel and wants another, with the same initrd for both."""
    releases = [path.name.removeprefix("vmlinuz-") for path in (runs, wants)]
    node = RehearsingNode(root, *releases)
    _unpack_python(root)
    node.write_menu(runs, wants, initrd)
    node.write("/proc/meminfo", b"MemAvailable:    8000000 kB\n")
    return node


def _unpack_python(root: Path) -> None:
    """Lay down what this machine would put into a guest: its Python, and trialboot."""
    place = f"{root}/made"
    root.mkdir(parents=True, exist_ok=True)
    write_initramfs(
        Host(), place, GuestContents(plan=GuestTestPlan(nonce="", seconds=0), files={})
    )
    content, at = Path(place).read_bytes(), 0
    while isinstance(member := parse_member_header(content[at : at + HEADER], at), CpioMember):
        mode = int(content[at + 14 : at + 22], 16)
        name = decode_member_name(content[member.name_at : member.name_at + member.name_size])
        target = root / name
        body = content[member.content_at : member.content_at + member.size]
        if mode >> 12 == 0o12:
            target.symlink_to(os.fsdecode(body))
        elif mode >> 12 == 0o04:
            target.mkdir(exist_ok=True)
        elif mode >> 12 == 0o10:
            if target.suffix == ".pyc":  # as on a host: its bytecode lies beside its source
                tag = sys.implementation.cache_tag
                target = target.parent / "__pycache__" / f"{target.stem}.{tag}.pyc"
                target.parent.mkdir(exist_ok=True)
            target.write_bytes(body)
            target.chmod(mode & 0o777)
        at = member.next_offset
    Path(place).unlink()
