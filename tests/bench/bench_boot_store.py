"""What it costs to keep a boot set by hard links, beside what one would do by hand."""

import shutil
import subprocess
import tempfile
import time
from dataclasses import replace
from pathlib import Path
from typing import Any

from tests.bench.cost import cpu_ms, least, row
from tests.fakes.folder import folder_host
from tests.unit.loaders.host_folder import make_node
from trialboot.core.boot_set import BootSet
from trialboot.core.trial.actions import Keep, PinKnownGood
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, file_sha256, hash_tree
from trialboot.host.host import Host
from trialboot.loaders.boot_files import BOOT_SETS
from trialboot.loaders.grub import Grub
from trialboot.loaders.menu_files import KEPT_FIRMWARE
from trialboot.workers import pin
from trialboot.writers import hash_cache
from trialboot.writers.boot_store import boot_sets, free_space, second_initrd
from trialboot.writers.boot_store.boot_sets import BootSetSources

_RELEASE = "6.12.117-amd64"
_INITRAMFS = Path(__file__).parents[2] / "packaging" / "node/initramfs"
_FIRMWARE_FILES, _MODULE_FILES = 3500, 4000
_BYTES = 32 << 10
"""A file: enough that hashing them all again would show (240 MiB), and soon made."""
_ROUNDS = 3
_MEBIBYTE = 1 << 20


def figures() -> list[dict[str, Any]]:
    """Keep 3,500 firmware files and 4,000 modules, on the file system of this folder."""
    with tempfile.TemporaryDirectory(dir=Path(__file__).parents[2] / "build") as folder:
        host = folder_host(Path(folder))
        made = _make(host)
        rows = [
            _keep(host, made, "boot_store.firmware_seconds", "lib/firmware", modules=False),
            _keep(host, made, "boot_store.keep_seconds", "lib", modules=True),
            _space(host),
            _verify(host, made),
        ]
    with tempfile.TemporaryDirectory(dir=Path(__file__).parents[2] / "build") as folder:
        return [*rows, _pin(Path(folder))]


def _make(host: Host) -> tuple[BootSet, dict[str, str]]:
    """Make the trees and read them as a snapshot does; give the boot set and what was hashed."""
    for path in ("boot/vmlinuz", "boot/initrd.img"):
        _write(host.path(path), 0)
    _fill(host)
    tree = host.path(f"lib/modules/{_RELEASE}")
    shutil.copytree(_INITRAMFS, host.path(second_initrd.INITRAMFS))
    cache: dict[str, str] = {}
    boot_set = BootSet(
        release=_RELEASE,
        kernel=file_sha256(host.path("boot/vmlinuz")),
        initrd=file_sha256(host.path("boot/initrd.img")),
        modules=hash_file_tree(hash_tree(tree, cache=cache, endings=MODULE_ENDINGS)),
        firmware=hash_file_tree(hash_tree(host.path("lib/firmware"), cache=cache)),
        command_line="quiet",
    )
    return boot_set, cache


def _fill(host: Host) -> None:
    for number in range(_FIRMWARE_FILES):
        _write(host.path(f"lib/firmware/vendor{number % 120}/blob{number}.bin"), number)
    tree = host.path(f"lib/modules/{_RELEASE}")
    for number in range(_MODULE_FILES):
        _write(tree / f"kernel/drivers/kind{number % 400}/module{number}.ko", number + 10_000)
    (tree / "modules.dep").write_text("kernel/drivers/kind0/module0.ko:\n")


def _write(path: Path, number: int) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(number.to_bytes(8, "little") * (_BYTES // 8))


def _seconds(host: Host, made: tuple[BootSet, dict[str, str]], *, modules: bool) -> float:
    boot_set, cache = made
    sources = BootSetSources(
        kernel="/boot/vmlinuz",
        initrds=("/boot/initrd.img",),
        firmware="/lib/firmware",
        modules=f"/lib/modules/{_RELEASE}" if modules else "",
    )
    boot_sets.delete_boot_set(host, boot_set.fingerprint, cache)
    before = time.monotonic()
    boot_sets.keep_boot_set(host, boot_set, sources, cache)
    return time.monotonic() - before


def _keep(
    host: Host, made: tuple[BootSet, dict[str, str]], name: str, tree: str, *, modules: bool
) -> dict[str, Any]:
    spent = least(_ROUNDS, lambda: _seconds(host, made, modules=modules))
    linked = least(_ROUNDS, lambda: _linked(host, tree))
    return _row(name, spent, "s", "cp -al", linked)


def _linked(host: Host, tree: str) -> float:
    """Give the seconds that a tree of links takes."""
    target = host.path("copy")
    before = time.monotonic()
    subprocess.run(["/bin/cp", "-al", host.path(tree), target], check=True)
    spent = time.monotonic() - before
    shutil.rmtree(target)
    return spent


def _space(host: Host) -> dict[str, Any]:
    """Tell what is on disk beyond the packages' own files; the peer is what a copy would add."""
    kept = [*host.path(BOOT_SETS).rglob("*"), *host.path(KEPT_FIRMWARE).rglob("*")]
    own = free_space.count_bytes_used_only_by_boot_store(host) + sum(
        _allocated(path) for path in kept if path.is_dir()
    )
    copied = sum(_allocated(path) for path in host.path("lib").rglob("*"))
    figure = own / _MEBIBYTE
    return _row("boot_store.space_mib", figure, "MiB", "cp -a", copied // _MEBIBYTE)


def _allocated(path: Path) -> int:
    return path.stat().st_blocks * 512


def _verify(host: Host, made: tuple[BootSet, dict[str, str]]) -> dict[str, Any]:
    """Every byte is read again: before each pin."""
    boot_set, _ = made

    def spent() -> float:
        before = time.process_time()
        boot_sets.verify_kept_boot_set(host, boot_set.fingerprint)
        return time.process_time() - before

    all_files = f"find {host.path('lib')} -type f -exec sha256sum {{}} +"
    summed = least(_ROUNDS, lambda: cpu_ms(["/bin/sh", "-c", all_files])) / 1000
    figure = least(_ROUNDS, spent)
    return _row("boot_store.verify_cpu_seconds", figure, "s", "sha256sum", summed)


def _pin(root: Path) -> dict[str, Any]:
    """Keep, verify, install, point: all but grub-mkconfig, which is the host's own and played."""
    host, wanted = make_host_to_pin(root)

    def spent() -> float:
        shutil.rmtree(root / "boot/trialboot", ignore_errors=True)
        before = time.process_time()
        pin_all(host, wanted)
        return 1000 * (time.process_time() - before)

    by_hand = f"cp -al {root}/lib {root}/copy && find {root}/copy -type f -exec sha256sum {{}} +"
    figure = least(_ROUNDS, spent)
    cost = cpu_ms(["/bin/sh", "-c", by_hand])
    return _row("pin.cpu_ms", figure, "ms", "cp -al, sha256sum", cost)


def make_host_to_pin(root: Path) -> tuple[Host, BootSetWithEntry]:
    """Make a host with a boot menu and such trees; give what is to become its known-good."""
    node = make_node(root)
    _fill(node.host)
    boot_set = replace(
        node.boot_set(_RELEASE),
        modules=hash_file_tree(
            hash_tree(root / f"lib/modules/{_RELEASE}", endings=MODULE_ENDINGS)
        ),
    )
    entries = Grub(node.host).state().entries
    entry = next(known.id for known in entries if _RELEASE in known.kernel)
    return node.host, BootSetWithEntry(entry=entry, boot_set=boot_set)


def pin_all(host: Host, wanted: BootSetWithEntry) -> None:
    """Keep a boot set and make it entry and default."""
    cache = hash_cache.load(host)
    for action in (Keep(wanted.boot_set, wanted.entry), PinKnownGood(wanted.boot_set)):
        pin.perform_action(host, Grub(host), action, cache)


def _row(name: str, figure: float, unit: str, peer: str, cost: float) -> dict[str, Any]:
    return row(name, figure, unit, peer=peer, peer_figure=cost, digits=2)
