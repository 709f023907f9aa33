"""Power cuts at every single write of the boot store: what is named is whole, or is not there."""

import os
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.loaders.host_folder import Node, every_cut, make_node, refuse_links
from trialboot.core.boot_set import BootSet, combine_initrd_hashes
from trialboot.core.menus.menu import KNOWN_GOOD, ResolvedEntry, resolve_next_boot_entry
from trialboot.core.trial.actions import Keep, PinKnownGood, Repair
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, file_sha256, hash_tree
from trialboot.loaders.grub import Grub
from trialboot.loaders.menu_files import menu_path_to_host_path
from trialboot.workers import pin
from trialboot.writers.boot_store import boot_sets, initrd_hard_links
from trialboot.writers.boot_store.boot_sets import BootSetSources

pytestmark = pytest.mark.deep

RELEASE, NEW = "6.1.0-56-amd64", "6.12.117-amd64"
Made = tuple[Node, BootSet, BootSetSources]


def make(root: Path, release: str = RELEASE) -> Made:
    """Make a host with a boot set of every kind of part."""
    node = make_node(root)
    node.write("/boot/microcode.img", "microcode")
    for name in ("kernel/net/toy.ko", "updates/own.ko.xz", "modules.dep"):
        node.write(f"/lib/modules/{release}/{name}", name)
    paths = ("/boot/microcode.img", f"/boot/initrd.img-{release}")
    boot_set = replace(
        node.boot_set(release),
        initrd=combine_initrd_hashes([file_sha256(root / path.lstrip("/")) for path in paths]),
        modules=hash_file_tree(hash_tree(root / f"lib/modules/{release}", endings=MODULE_ENDINGS)),
    )
    modules = f"/lib/modules/{release}"
    return node, boot_set, replace(node.sources(release), initrds=paths, modules=modules)


def make_pinned(root: Path) -> tuple[Node, BootSet, BootSetSources, Grub]:
    """Make such a host, with the boot set as its known-good."""
    node, good, sources = make(root)
    grub = Grub(node.host)
    boot_sets.keep_boot_set(node.host, good, sources)
    pin.perform_action(node.host, grub, PinKnownGood(good), {})
    return node, good, sources, grub


def assert_whole(node: Node) -> None:
    """Whatever is named must be whole, and nothing of the host may be lost."""
    for fingerprint in boot_sets.list_kept_fingerprints(node.host):
        boot_sets.verify_kept_boot_set(node.host, fingerprint)
    assert (node.root / "lib/firmware/nic/fw.bin").read_text() == "old firmware"
    assert (node.root / f"boot/vmlinuz-{RELEASE}").read_text() == f"kernel {RELEASE}"


def cut_everywhere(tmp_path: Path, act: Callable[[Made], None]) -> int:
    """Cut the power before each effect of an action, and make it again after each cut."""
    for cut in every_cut(tmp_path):
        made = make(cut.root)
        node, boot_set, _ = made
        with cut.power():
            act(made)
        if cut.happened:
            assert_whole(node)
            keep(made)
            boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)
            assert not list(node.root.rglob(".*.draft"))
    return cut.effects


def keep(made: Made) -> None:
    node, boot_set, sources = made
    boot_sets.keep_boot_set(node.host, boot_set, sources)


def test_power_cut_while_storing_boot_set_leaves_boot_store_consistent(tmp_path: Path) -> None:
    assert cut_everywhere(tmp_path, keep) > 20


def test_power_cut_while_storing_without_hard_links_leaves_boot_store_consistent(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    refuse_links(monkeypatch)
    assert cut_everywhere(tmp_path, keep) > 20


def test_power_cut_while_storing_on_dracut_host_leaves_boot_store_consistent(
    tmp_path: Path,
) -> None:
    def act(made: Made) -> None:
        made[0].write("/usr/bin/dracut", "")
        keep(made)

    assert cut_everywhere(tmp_path, act) > 20


def test_power_cut_while_copying_hard_linked_initrds_leaves_boot_set_intact(
    tmp_path: Path,
) -> None:
    """What is kept is whole at every instant: it is what the menu boots."""
    for cut in every_cut(tmp_path):
        made = make(cut.root)
        node, boot_set, _ = made
        keep(made)
        node.write("/usr/bin/dracut", "")
        with cut.power():
            initrd_hard_links.break_hard_links_of_initrds(node.host, boot_set.fingerprint)
        assert boot_sets.list_kept_fingerprints(node.host) == (boot_set.fingerprint,)
        assert_whole(node)
        keep(made)
        assert initrd_hard_links.find_hard_linked_initrds(node.host, boot_set.fingerprint) == ()
        assert not list(node.root.rglob(".*.draft"))
    assert cut.effects > 2


def test_storing_boot_set_again_repairs_damage_after_power_cut(tmp_path: Path) -> None:
    for cut in every_cut(tmp_path):
        made = make(cut.root)
        node, boot_set, _ = made
        with cut.power():
            keep(made)
            (node.root / "boot/trialboot" / boot_set.fingerprint / "initrd-2.img").unlink()
            keep(made)
        # Damaged by this very test, it may still be so: never silently, and it is repaired.
        keep(made)
        assert_whole(node)


def spoil_firmware(node: Node, good: BootSet) -> None:
    kept = node.root / "usr/lib/trialboot/kept" / good.fingerprint / "firmware/nic/fw.bin"
    kept.unlink()
    kept.write_text("other")


def spoil_kernel(node: Node, good: BootSet) -> None:
    kept = node.root / "boot/trialboot" / good.fingerprint / "vmlinuz"
    kept.unlink()
    kept.write_text("other")


@pytest.mark.parametrize("spoil", [spoil_firmware, spoil_kernel])
@pytest.mark.parametrize("by_copies", [False, True])
def test_power_cut_during_repair_leaves_default_entry_files_on_disk(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    spoil: Callable[[Node, BootSet], None],
    *,
    by_copies: bool,
) -> None:
    """Who resets the machine then is led to it by the loader, which needs kernel and initrds."""
    if by_copies:
        refuse_links(monkeypatch)
    for cut in every_cut(tmp_path):
        node, good, _, grub = make_pinned(cut.root)
        spoil(node, good)
        with cut.power():
            pin.perform_action(node.host, grub, Repair(good), {})
        if cut.happened:
            assert_default_is_on_disk(node, grub)
            pin.perform_action(node.host, grub, Repair(good), {})
        assert_repaired(node, grub, good)


def test_repair_removes_temp_files_left_by_power_cut(tmp_path: Path) -> None:
    made = make(tmp_path)
    keep(made)
    spoil_kernel(*made[:2])
    place = tmp_path / "boot/trialboot" / made[1].fingerprint
    (place / ".initrd-1.img.draft").write_text("half a copy")
    keep(made)
    assert_whole(made[0])
    assert not list(tmp_path.rglob(".*.draft"))


def assert_default_is_on_disk(node: Node, grub: Grub) -> None:
    default = resolve_next_boot_entry(grub.state())
    assert isinstance(default, ResolvedEntry)
    assert default.entry.id == KNOWN_GOOD
    for file in (default.entry.kernel, *default.entry.initrds):
        assert isinstance(menu_path_to_host_path(node.host, file), str), file


def test_files_existing_only_in_boot_store_survive_power_cut_during_repair(tmp_path: Path) -> None:
    """The kernel is the host's, the initrds are kept and nowhere else."""
    for cut in every_cut(tmp_path):
        node, good, sources, grub = make_pinned(cut.root)
        (node.root / "boot/trialboot" / good.fingerprint / "vmlinuz").unlink()
        for path in sources.initrds:
            node.write(f"{path}.new", "rebuilt").replace(node.root / path.lstrip("/"))
        with cut.power():
            pin.perform_action(node.host, grub, Repair(good), {})
        if cut.happened:
            pin.perform_action(node.host, grub, Repair(good), {})
        assert_repaired(node, grub, good)


def assert_repaired(node: Node, grub: Grub, good: BootSet) -> None:
    assert boot_sets.list_kept_fingerprints(node.host) == (good.fingerprint,)
    assert grub.state().known_good == good.fingerprint
    assert_whole(node)
    assert not list(node.root.rglob(".*.draft"))


def test_power_cut_during_delete_leaves_boot_store_consistent(tmp_path: Path) -> None:
    def act(made: Made) -> None:
        keep(made)
        boot_sets.delete_boot_set(made[0].host, made[1].fingerprint)

    assert cut_everywhere(tmp_path, act) > 40


def test_power_cut_while_evicting_old_boot_set_leaves_known_good_intact(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The oldest of three goes; the known-good of the menu is there at every instant."""
    for cut in every_cut(tmp_path, step=3):
        node, good, _, grub = make_pinned(cut.root)
        older = replace(node.boot_set(), modules="older")
        boot_sets.keep_boot_set(node.host, older, node.sources())
        entry = next(known.id for known in grub.state().entries if NEW in known.kernel)
        with monkeypatch.context() as patched, cut.power():
            patched.setattr(os, "statvfs", FullWhile(node, older))
            pin.perform_action(node.host, grub, Keep(node.boot_set(NEW), entry), {})
        boot_sets.verify_kept_boot_set(node.host, good.fingerprint)
        assert grub.state().known_good == good.fingerprint
        assert_whole(node)
    assert older.fingerprint not in boot_sets.list_kept_fingerprints(node.host)


class FullWhile:
    """A disk that is full as long as a boot set is kept."""

    def __init__(self, node: Node, boot_set: BootSet) -> None:
        self.place = node.root / "boot/trialboot" / boot_set.fingerprint

    def __call__(self, _: Path) -> os.statvfs_result:
        free = 0 if self.place.exists() else 1 << 20
        return os.statvfs_result((4096, 4096, 1 << 20, free, free, 0, 0, 0, 0, 255))
