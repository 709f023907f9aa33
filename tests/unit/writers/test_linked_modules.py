"""A driver from the tree of another kernel is kept with each boot set that has a link to it."""

import json
import shutil
import tempfile
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from tests.unit.file_systems import other_file_system
from tests.unit.loaders.host_folder import Node, PowerCutError, make_node, power_for
from trialboot.core.boot_set import BootSet
from trialboot.core.errors import BootStoreError
from trialboot.core.update.file_tree import HashedFileTree, hash_file_tree
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, hash_tree
from trialboot.host.kernel.module_symlinks import resolve_symlinks_leaving_module_tree
from trialboot.writers.boot_store import (
    boot_sets,
    file_layout,
    intact_parts,
    linked_modules,
    module_trees,
)
from trialboot.writers.boot_store.boot_sets import BootSetSources

RELEASE, OTHER = "6.1.0-56-amd64", "6.1.0-50-amd64"
TREE = f"/lib/modules/{RELEASE}"
NIC = "weak-updates/vendor/nic.ko"
STALE = "weak-updates/vendor/stale.ko"


@dataclass(frozen=True)
class Host:
    """A host whose network driver is installed for another kernel than the one that runs."""

    node: Node
    module: Path

    def read(self) -> tuple[HashedFileTree, HashedFileTree]:
        """Return the module tree as it is on disk, and with the modules behind its links."""
        tree = hash_tree(self.node.root / TREE.lstrip("/"), endings=MODULE_ENDINGS)
        return tree, resolve_symlinks_leaving_module_tree(self.node.host, TREE, tree, {})

    def boot_set(self) -> BootSet:
        return replace(self.node.boot_set(), modules=hash_file_tree(self.read()[1]))

    def earlier(self) -> BootSet:
        """Return the boot set as earlier releases named it: by the text of the links."""
        return replace(self.node.boot_set(), modules=hash_file_tree(self.read()[0]))

    def sources(self) -> BootSetSources:
        return replace(self.node.sources(), modules=TREE)

    def kept(self, boot_set: BootSet, name: str = NIC) -> Path:
        return self.node.root / file_layout.kept_modules_path(boot_set).lstrip("/") / name

    def replace_module(self, content: str) -> None:
        """Do as a package manager does with a file."""
        new = self.module.with_suffix(".new")
        new.write_text(content, encoding="utf-8")
        new.replace(self.module)

    def identity(self) -> str:
        kept = boot_sets.list_kept_fingerprints(self.node.host)
        return linked_modules.compute_module_tree_identity(
            self.node.host, kept, RELEASE, *self.read()
        )

    def damage(self, boot_set: BootSet) -> str:
        tree = hash_tree(self.kept(boot_set, ""), endings=MODULE_ENDINGS)
        return linked_modules.why_kept_modules_damaged(self.node.host, boot_set, tree)


@pytest.fixture
def host(tmp_path: Path) -> Host:
    node = make_node(tmp_path)
    node.write(f"{TREE}/kernel/net/toy.ko", "module toy")
    node.write(f"{TREE}/modules.dep", f"kernel/net/toy.ko:\n{NIC}:\n")
    module = node.write(f"/lib/modules/{OTHER}/extra/vendor/nic.ko", "module nic 1")
    links = tmp_path / TREE.lstrip("/") / "weak-updates/vendor"
    links.mkdir(parents=True)
    (links / "nic.ko").symlink_to(f"/lib/modules/{OTHER}/extra/vendor/nic.ko")
    (links / "stale.ko").symlink_to("../../../5.10-gone/extra/stale.ko")
    return Host(node, module)


@pytest.fixture
def earlier(host: Host) -> BootSet:
    """A known-good that an earlier release has kept, with the bare link."""
    boot_set = host.earlier()
    boot_sets.keep_boot_set(host.node.host, boot_set, host.sources())
    assert host.kept(boot_set).is_symlink()
    path = host.node.root / "boot/trialboot" / boot_set.fingerprint / "manifest.json"
    values = json.loads(path.read_text())
    del values["module_files"]
    path.write_text(json.dumps(values))
    return boot_set


def test_boot_store_stores_target_of_symlinked_module_and_omits_dangling_symlink(
    host: Host,
) -> None:
    boot_set = host.boot_set()
    boot_sets.keep_boot_set(host.node.host, boot_set, host.sources())
    assert host.kept(boot_set).samefile(host.module)
    assert not host.kept(boot_set).is_symlink()
    assert not host.kept(boot_set, STALE).is_symlink()
    shutil.rmtree(host.module.parent)
    boot_sets.verify_kept_boot_set(host.node.host, boot_set.fingerprint)
    assert host.damage(boot_set) == ""


def test_symlinked_module_on_other_filesystem_is_copied(host: Host) -> None:
    with tempfile.TemporaryDirectory(dir=other_file_system(host.module)) as folder:
        elsewhere = Path(shutil.copy(host.module, folder))
        host.module.unlink()
        host.module.symlink_to(elsewhere)
        boot_set = host.boot_set()
        boot_sets.keep_boot_set(host.node.host, boot_set, host.sources())
    assert host.kept(boot_set).read_text() == "module nic 1"


def test_symlinked_module_replaced_since_hashing_is_rejected(host: Host) -> None:
    boot_set = host.boot_set()
    host.replace_module("module nic 2")
    with pytest.raises(BootStoreError, match="module tree"):
        boot_sets.keep_boot_set(host.node.host, boot_set, host.sources())


def test_restoring_purged_tree_also_restores_symlinked_module(host: Host) -> None:
    boot_set = host.boot_set()
    boot_sets.keep_boot_set(host.node.host, boot_set, host.sources())
    shutil.rmtree(host.node.root / "lib/modules")
    (host.node.root / "lib/modules").mkdir()
    told = module_trees.restore_missing_modules(host.node.host, boot_set)
    assert told == f"{TREE} was gone and is put back: 2 modules"
    assert (host.node.root / TREE.lstrip("/") / NIC).read_text() == "module nic 1"
    assert host.boot_set() == boot_set


@pytest.mark.parametrize("lost", ["the boot store's", "the host's"])
def test_repair_uses_intact_module_tree_from_host_or_boot_store(host: Host, lost: str) -> None:
    boot_set = host.boot_set()
    boot_sets.keep_boot_set(host.node.host, boot_set, host.sources())
    if lost == "the boot store's":
        host.kept(boot_set).unlink()
    else:
        host.replace_module("module nic 2")
    places = (intact_parts.locate_kept_boot_set_parts(host.node.host, boot_set), host.sources())
    sources = intact_parts.find_intact_copy_of_each_part(host.node.host, boot_set, places, {})
    assert isinstance(sources, BootSetSources)
    assert (sources.modules == TREE) == (lost == "the boot store's")


# --- what earlier releases have kept ------------------------------------------------------------


def test_legacy_boot_set_with_symlinked_module_stays_valid_and_keeps_its_hash(
    host: Host, earlier: BootSet
) -> None:
    boot_sets.verify_kept_boot_set(host.node.host, earlier.fingerprint)
    assert host.identity() == earlier.modules != host.boot_set().modules
    # Nothing tells yet that another module was kept.
    host.replace_module("module nic 2")
    assert host.identity() == earlier.modules


def test_adding_symlinked_module_to_legacy_boot_set_keeps_fingerprint(
    host: Host, earlier: BootSet
) -> None:
    assert host.damage(earlier) == f"the kept {NIC} is only a link to a module of another kernel"
    for _ in range(2):
        linked_modules.add_symlinked_modules_to_boot_store(host.node.host, earlier, {})
        assert host.kept(earlier).samefile(host.module)
        assert host.damage(earlier) == ""
        boot_sets.verify_kept_boot_set(host.node.host, earlier.fingerprint)
    assert host.identity() == earlier.modules
    host.replace_module("module nic 2")
    assert host.identity() == host.boot_set().modules != earlier.modules
    host.module.unlink()
    assert host.identity() == host.boot_set().modules != earlier.modules
    boot_sets.verify_kept_boot_set(host.node.host, earlier.fingerprint)


def test_legacy_boot_set_is_repaired_from_boot_store_or_unchanged_host_module(
    host: Host, earlier: BootSet
) -> None:
    linked_modules.add_symlinked_modules_to_boot_store(host.node.host, earlier, {})
    boot_store = intact_parts.locate_kept_boot_set_parts(host.node.host, earlier)

    def left(*places: BootSetSources) -> object:
        return intact_parts.find_intact_copy_of_each_part(host.node.host, earlier, places, {})

    assert left(host.sources()) == host.sources()
    host.replace_module("module nic 2")
    assert not isinstance(left(host.sources()), BootSetSources)
    sources = left(host.sources(), boot_store)
    assert isinstance(sources, BootSetSources)
    assert sources.modules == boot_store.modules
    (host.node.root / "boot/trialboot" / earlier.fingerprint / "vmlinuz").unlink()
    boot_sets.keep_boot_set(host.node.host, earlier, sources)
    boot_sets.verify_kept_boot_set(host.node.host, earlier.fingerprint)
    assert host.kept(earlier).read_text() == "module nic 1"


def test_verification_fails_if_boot_store_copy_of_symlinked_module_is_lost(
    host: Host, earlier: BootSet
) -> None:
    linked_modules.add_symlinked_modules_to_boot_store(host.node.host, earlier, {})
    host.kept(earlier).unlink()
    assert host.damage(earlier) == "the kept modules have changed since they were kept"
    with pytest.raises(BootStoreError, match="module tree"):
        boot_sets.verify_kept_boot_set(host.node.host, earlier.fingerprint)


def test_dangling_symlink_in_legacy_boot_set_is_left_unchanged(
    host: Host, earlier: BootSet
) -> None:
    host.module.unlink()
    assert host.damage(earlier) == ""
    linked_modules.add_symlinked_modules_to_boot_store(host.node.host, earlier, {})
    assert host.kept(earlier).is_symlink()
    boot_sets.verify_kept_boot_set(host.node.host, earlier.fingerprint)


def test_symlinked_modules_are_not_added_if_boot_set_or_tree_is_not_in_boot_store(
    host: Host, earlier: BootSet
) -> None:
    linked_modules.add_symlinked_modules_to_boot_store(host.node.host, host.boot_set(), {})
    shutil.rmtree(host.kept(earlier, ""))
    linked_modules.add_symlinked_modules_to_boot_store(host.node.host, earlier, {})
    assert not host.kept(earlier, "").exists()


@pytest.mark.parametrize("effects", range(8))
def test_boot_store_is_repairable_after_power_cut_while_adding_symlinked_module(
    host: Host, earlier: BootSet, effects: int
) -> None:
    with suppress(PowerCutError), power_for(effects, host.node.root):
        linked_modules.add_symlinked_modules_to_boot_store(host.node.host, earlier, {})
    try:
        boot_sets.verify_kept_boot_set(host.node.host, earlier.fingerprint)
    except BootStoreError:  # the stale link is gone, the other one is not: kept anew
        boot_sets.keep_boot_set(host.node.host, earlier, host.sources())
    linked_modules.add_symlinked_modules_to_boot_store(host.node.host, earlier, {})
    assert host.damage(earlier) == ""
    assert host.kept(earlier).read_text() == "module nic 1"
    boot_sets.verify_kept_boot_set(host.node.host, earlier.fingerprint)
