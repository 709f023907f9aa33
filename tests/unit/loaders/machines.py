"""Hosts whose boot loader trialboot writes: one for each loader, with an older kernel to keep."""

from dataclasses import dataclass
from pathlib import Path

from tests.unit.boot_hosts import (
    FEDORA_NEW,
    FEDORA_OLD,
    MACHINE,
    NEW,
    OLD,
    controlled_fedora,
    controlled_systemd_boot,
)
from tests.unit.loaders.asked import boots
from tests.unit.loaders.host_folder import OLD as OLD_BY_GRUB
from tests.unit.loaders.host_folder import SIMPLE, make_node
from trialboot.core.boot_set import BootSet
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.menus.menu import KNOWN_GOOD, MenuEntry
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.host.file_systems.hashes import file_sha256, hash_tree
from trialboot.host.host import Host
from trialboot.loaders.grub import Grub
from trialboot.loaders.grub_bls import GrubBls
from trialboot.loaders.interface import Loader
from trialboot.loaders.systemd_boot import SystemdBoot
from trialboot.writers.boot_store import boot_sets, kept_parts
from trialboot.writers.boot_store.boot_sets import BootSetSources


@dataclass(frozen=True)
class Machine:
    """A host with two kernels. The newer one boots, unless its own default says otherwise."""

    host: Host
    loader: Loader
    boot_set: BootSet
    """That of the older kernel."""
    sources: BootSetSources
    old: str
    """The entry of the older kernel."""
    new: str
    entry: Path
    """The file that has our entry."""

    def kept(self) -> KeptBootFiles:
        """Keep the older kernel."""
        boot_sets.keep_boot_set(self.host, self.boot_set, self.sources)
        return self.files

    @property
    def files(self) -> KeptBootFiles:
        """What is kept of it."""
        return kept_parts.boot_files(self.host, self.boot_set.fingerprint)

    def install(self) -> Loader:
        """Keep the older kernel, and make it our entry in the menu."""
        assert self.loader.install(self.kept()) == KNOWN_GOOD
        return self.loader

    def pin(self) -> Loader:
        """Make the older kernel the known-good, which boots by default."""
        self.install().make_default(KNOWN_GOOD)
        return self.loader

    def boots(self) -> MenuEntry:
        """Return what would boot now; fail if its files are missing."""
        return boots(self.loader)


def of_debian(node):
    old = (node.boot_set(), node.sources(), OLD_BY_GRUB)
    return Machine(node.host, Grub(node.host), *old, SIMPLE, node.root / "boot/grub/grub.cfg")


def of_fedora(made):
    sources = BootSetSources(
        kernel=f"/boot/vmlinuz-{FEDORA_OLD}",
        initrds=(f"/boot/initramfs-{FEDORA_OLD}.img",),
        firmware="/lib/firmware",
    )
    line = 'root=/dev/mapper/fedora-root ro "dyndbg=file x.c +p" panic=10'
    boot_set = boot_set_of(made.host, FEDORA_OLD, sources, line)
    entries = (f"{MACHINE}-{FEDORA_OLD}", f"{MACHINE}-{FEDORA_NEW}")
    file = made.root / f"boot/loader/entries/{KNOWN_GOOD}.conf"
    return Machine(made.host, GrubBls(made.host), boot_set, sources, *entries, file)


def of_systemd_boot(made, folder="/boot/efi"):
    files = f"{folder}/{MACHINE}/{OLD}"
    sources = BootSetSources(
        kernel=f"{files}/linux", initrds=(f"{files}/initrd.img-{OLD}",), firmware="/lib/firmware"
    )
    boot_set = boot_set_of(made.host, OLD, sources, "root=UUID=a ro panic=10")
    entries = (f"{MACHINE}-{OLD}.conf", f"{MACHINE}-{NEW}.conf")
    file = made.host.path(f"{folder}/loader/entries/{KNOWN_GOOD}.conf")
    return Machine(made.host, SystemdBoot(made.host), boot_set, sources, *entries, file)


def debian(root, **mkconfig):
    return of_debian(make_node(root, **mkconfig))


def fedora(root):
    return of_fedora(controlled_fedora(root))


def systemd_boot(root):
    return of_systemd_boot(controlled_systemd_boot(root))


def boot_set_of(host, release, sources, line):
    return BootSet(
        release=release,
        kernel=file_sha256(host.path(sources.kernel)),
        initrd=file_sha256(host.path(sources.initrds[0])),
        modules="m",
        firmware=hash_file_tree(hash_tree(host.path("/lib/firmware"))),
        command_line=line,
    )


MAKERS = (debian, fedora, systemd_boot)


def tree(root):
    """Return all files but those that the next boot does not have."""
    files = (path for path in root.rglob("*") if path.is_file())
    return {path: path.read_bytes() for path in files if path.parts[len(root.parts)] != "run"}
