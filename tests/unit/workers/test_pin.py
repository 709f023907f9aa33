"""The pin worker: what it may do, with a loader that only remembers and a real boot store."""

import hashlib
import os
import shutil
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest

from tests.unit.boot_hosts import (
    EFIVARS,
    MACHINE,
    BootHost,
    controlled_fedora,
    controlled_systemd_boot,
    image_parts,
)
from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.loaders.host_folder import (
    OLD,
    SIMPLE,
    UUID,
    Node,
    failing_once,
    make_node,
    reached,
    refused_below,
)
from tests.unit.workers.fleet_host import armed_node
from tests.unit.workers.standing import menu_of, older_and_own
from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.boot_set import BootSet, combine_initrd_hashes
from trialboot.core.errors import BootStoreError, BootStoreFullError, LoaderError, StoreError
from trialboot.core.menus.grub import format_environment
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.menus.menu import KNOWN_GOOD, Menu, ResolvedEntry, resolve_next_boot_entry
from trialboot.core.protection.protection_level import Protection
from trialboot.core.rollout.board import OneShotAwaitingTurn
from trialboot.core.status_enums import Phase, ProtectionLevel
from trialboot.core.trial.actions import (
    Action,
    BootOnce,
    Discard,
    ForgetOnce,
    Keep,
    PinKnownGood,
    Reboot,
    Repair,
    SecureRollback,
    Unpin,
    UpdateNode,
)
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import BootSetWithEntry, Drill, DrillFault, Failure
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.host import records
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, file_sha256, hash_tree
from trialboot.loaders.grub import Grub
from trialboot.loaders.interface import Loader
from trialboot.loaders.menu_files import menu_path_to_host_path
from trialboot.loaders.one_shots.environment_block import EnvironmentBlock
from trialboot.loaders.systemd_boot import SystemdBoot
from trialboot.records import next_and_past_boot_records, trial_records
from trialboot.workers import pin, uninstall
from trialboot.writers import hash_cache
from trialboot.writers.boot_store import boot_sets, file_layout, initrd_hard_links, kept_parts


@dataclass
class Recorder:
    """A loader that keeps what was asked of it."""

    node: Node
    done: list[tuple[Any, ...]] = field(default_factory=list)

    def state(self) -> Menu:
        return menu_of(self.node.host)

    def make_default(self, entry: EntryId) -> None:
        self.done.append(("make_default", entry))

    def boot_once(self, entry: EntryId) -> None:
        self.done.append(("boot_once", entry))

    def why_cannot_boot_once(self, entry: EntryId) -> tuple[str, ...]:
        return (f"{entry} is not to be asked here",)

    def clear_one_shot(self) -> None:
        self.done.append(("clear_one_shot",))

    def install(self, kept: KeptBootFiles) -> EntryId:
        self.done.append(("install", kept))
        return KNOWN_GOOD

    def remove(self) -> None:
        self.done.append(("remove",))

    def assess_host_protection(self) -> Protection:
        return Protection(level=ProtectionLevel.FULL)


def perform(node: Node, *actions: Action) -> list[tuple[Any, ...]]:
    loader = Recorder(node)
    known: Loader = loader
    for action in actions:
        pin.perform_action(node.host, known, action, {})
    return loader.done


def keep(node: Node) -> Keep:
    return Keep(node.boot_set(), EntryId(OLD))


def test_keep_action_stores_boot_set_and_can_be_repeated_without_boot_menu(
    node: Node,
) -> None:
    wanted = keep(node)
    for _ in range(2):
        assert perform(node, wanted) == []
        assert boot_sets.list_kept_fingerprints(node.host) == (wanted.boot_set.fingerprint,)
        boot_sets.verify_kept_boot_set(node.host, wanted.boot_set.fingerprint)
        (node.root / "boot/grub/grub.cfg").unlink(missing_ok=True)


def test_keep_action_fails_if_existing_boot_store_copy_is_damaged(node: Node) -> None:
    wanted = keep(node)
    perform(node, wanted)
    kept = node.root / "boot/trialboot" / wanted.boot_set.fingerprint / "vmlinuz"
    kept.write_text("damaged")
    with pytest.raises(BootStoreError, match="vmlinuz"):
        perform(node, wanted)


def test_keep_action_fails_if_initrd_changed_since_snapshot(node: Node) -> None:
    wanted = keep(node)
    node.write("/boot/initrd.img-6.1.0-56-amd64", "rebuilt")
    with pytest.raises(BootStoreError, match=r"initrd\.img is not what the boot set"):
        perform(node, wanted)
    assert boot_sets.list_kept_fingerprints(node.host) == ()


def test_keep_action_fails_with_entry_name_if_menu_entry_is_missing(node: Node) -> None:
    with pytest.raises(BootStoreError, match="has no entry «gone» any more: nothing to keep"):
        perform(node, Keep(node.boot_set(), EntryId("gone")))


def test_keep_action_fails_if_kernel_file_is_missing(node: Node) -> None:
    wanted = keep(node)
    (node.root / "boot/vmlinuz-6.1.0-56-amd64").unlink()
    with pytest.raises(BootStoreError, match="neither below /boot nor below /"):
        perform(node, wanted)


def test_pin_installs_kept_boot_set_and_makes_it_default(node: Node) -> None:
    wanted = keep(node)
    fingerprint = wanted.boot_set.fingerprint
    for _ in range(2):
        assert perform(node, wanted, PinKnownGood(wanted.boot_set)) == [
            ("install", kept_parts.boot_files(node.host, fingerprint)),
            ("make_default", KNOWN_GOOD),
        ]


def test_pin_fails_if_boot_set_is_not_in_boot_store(node: Node) -> None:
    with pytest.raises(BootStoreError, match="is not kept"):
        perform(node, PinKnownGood(node.boot_set()))


@pytest.mark.parametrize("action", [PinKnownGood, SecureRollback])
def test_pin_and_rollback_reject_damaged_boot_set(
    node: Node, action: type[PinKnownGood | SecureRollback]
) -> None:
    good = pinned(node)
    cut_short(node.root / "boot/trialboot" / good.fingerprint / "initrd.img")
    loader = Recorder(node)
    with pytest.raises(BootStoreError, match=r"initrd\.img"):
        pin.perform_action(node.host, loader, action(good), {})
    assert loader.done == []


@pytest.mark.parametrize(
    ("action", "done"),
    [
        (BootOnce(EntryId(SIMPLE)), ("boot_once", SIMPLE)),
        (ForgetOnce(), ("clear_one_shot",)),
        (ForgetOnce(spent=True), ("clear_one_shot",)),
        (Unpin(), ("remove",)),
    ],
)
def test_one_shot_and_unpin_actions_are_passed_to_loader(
    tmp_path: Path, action: Action, done: tuple[Any, ...]
) -> None:
    assert perform(make_node(tmp_path), action) == [done]


WISH = DesiredNodeState(
    cordoned=True, reason="R", message="m", condition="False", boot="b", at="t"
)


@pytest.mark.parametrize("action", [UpdateNode(WISH), Reboot("worse", BootId("b"))])
def test_pin_worker_rejects_actions_meant_for_other_workers(
    tmp_path: Path, action: Action
) -> None:
    with pytest.raises(LoaderError, match="is not the pin worker's"):
        perform(make_node(tmp_path), action)


# --- room ---------------------------------------------------------------------------------------

NEW = "6.12.117-amd64"


@dataclass
class Disk:
    """A disk that is full as long as something is there."""

    filled_by: Path
    asked: int = 0

    def __call__(self, _: Path) -> os.statvfs_result:
        self.asked += 1
        free = 0 if self.filled_by.exists() else 1 << 20
        return os.statvfs_result((4096, 4096, 1 << 20, free, free, 0, 0, 0, 0, 255))


def full_disk(node: Node, monkeypatch: pytest.MonkeyPatch, filled_by: str) -> Disk:
    disk = Disk(node.root / "boot/trialboot" / filled_by)
    monkeypatch.setattr(os, "statvfs", disk)
    return disk


def test_keep_action_deletes_older_boot_set_when_disk_is_full(
    node: Node, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    older = node.boot_set()
    perform(node, keep(node))
    wanted = node.boot_set(NEW)
    disk = full_disk(node, monkeypatch, older.fingerprint)
    perform(node, Keep(wanted, EntryId(SIMPLE)))
    assert boot_sets.list_kept_fingerprints(node.host) == (wanted.fingerprint,)
    assert disk.asked > 1
    assert capsys.readouterr().err == (
        "the kept files need 1 MiB, /boot has 0 MiB free: remove old kernels, or what else fills "
        f"its file system; deleting the boot set {older.fingerprint[:12]}\n"
    )


def test_keep_action_on_full_disk_fails_cleanly_without_deleting_known_good(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    good = node.boot_set()
    perform(node, keep(node))
    pin.perform_action(node.host, Grub(node.host), PinKnownGood(good), {})
    full_disk(node, monkeypatch, good.fingerprint)
    with pytest.raises(
        BootStoreFullError, match="the kept files need 1 MiB, /boot has 0 MiB free"
    ) as full:
        pin.perform_action(
            node.host, Grub(node.host), Keep(node.boot_set(NEW), EntryId(SIMPLE)), {}
        )
    assert (full.value.place, full.value.lacks) == ("/boot/trialboot", 1 << 20)
    assert boot_sets.list_kept_fingerprints(node.host) == (good.fingerprint,)
    boot_sets.verify_kept_boot_set(node.host, good.fingerprint)
    assert not list(node.root.rglob(".*.draft"))


# --- before a rollback --------------------------------------------------------------------------


class ReadOnlyBlock(EnvironmentBlock):
    """An environment block that cannot be written."""

    def write(self, values: Mapping[str, str]) -> None:
        del values
        raise LoaderError("grubenv: Read-only file system")


class ReadOnly(Grub):
    """A GRUB whose environment block cannot be written."""

    @property
    def grubenv_block(self) -> EnvironmentBlock:
        return ReadOnlyBlock(self.host)


def pinned(node: Node) -> BootSet:
    """Keep and pin a boot set, as it was done when the trial was armed."""
    wanted = keep(node)
    for action in (wanted, PinKnownGood(wanted.boot_set)):
        pin.perform_action(node.host, Grub(node.host), action, {})
    return wanted.boot_set


def test_rollback_restores_known_good_as_default_and_clears_one_shot(node: Node) -> None:
    good = pinned(node)
    Grub(node.host).make_default(EntryId(OLD))
    Grub(node.host).boot_once(EntryId(SIMPLE))
    for _ in range(2):
        pin.perform_action(node.host, Grub(node.host), SecureRollback(good), {})
        assert (reached(node), Grub(node.host).state().once) == (KNOWN_GOOD, "")


@pytest.mark.parametrize("block", [None, b"", b"garbage", "as it was"])
def test_read_only_grubenv_does_not_block_rollback_if_known_good_boots_next(
    node: Node, capsys: pytest.CaptureFixture[str], block: bytes | str | None
) -> None:
    good = pinned(node)
    file = node.root / "boot/grub/grubenv"
    if isinstance(block, bytes):
        file.write_bytes(block)
    elif block is None:
        file.unlink()
    else:
        Grub(node.host).boot_once(EntryId(OLD))
        Grub(node.host).clear_one_shot()
    pin.perform_action(node.host, ReadOnly(node.host), SecureRollback(good), {})
    assert capsys.readouterr().err in {"", "before the rollback: grubenv: Read-only file system\n"}
    assert reached(node) == KNOWN_GOOD


def test_rollback_is_refused_if_read_only_grubenv_selects_another_entry(
    node: Node,
) -> None:
    good = pinned(node)
    Grub(node.host).boot_once(EntryId(OLD))
    with pytest.raises(LoaderError, match=f"a restart would end on «{OLD}»"):
        pin.perform_action(node.host, ReadOnly(node.host), SecureRollback(good), {})
    node.write("/boot/grub/grubenv", format_environment({"saved_entry": "1st"}).decode())
    with pytest.raises(LoaderError, match=r"may not end on the known-good: .*digit"):
        pin.perform_action(node.host, ReadOnly(node.host), SecureRollback(good), {})


def test_rollback_is_refused_if_known_good_entry_has_missing_files(node: Node) -> None:
    good = pinned(node)
    menu = node.root / "boot/grub/grub.cfg"
    menu.write_text(menu.read_text().replace(f"{good.fingerprint}/vmlinuz", "gone/vmlinuz"))
    with pytest.raises(LoaderError, match="gone/vmlinuz is neither below /boot nor below /"):
        pin.perform_action(node.host, Recorder(node), SecureRollback(good), {})


def test_rollback_proceeds_only_if_edited_known_good_entry_can_be_rewritten(node: Node) -> None:
    """It is written again, also where the environment block takes no write."""
    good = pinned(node)
    menu = node.root / "boot/grub/grub.cfg"
    whole = menu.read_text()
    menu.write_text(whole.replace(" panic=10 trialboot", " panic=10 mem=64M trialboot"))
    node.mkconfig.refuse = "grub-mkconfig"
    with pytest.raises(LoaderError, match=r"may not end on the known-good: .* adds «mem=64M»"):
        pin.perform_action(node.host, Grub(node.host), SecureRollback(good), {})
    node.mkconfig.refuse = ""
    pin.perform_action(node.host, ReadOnly(node.host), SecureRollback(good), {})
    assert menu.read_text() == whole


def test_edit_to_script_that_generates_known_good_entry_does_not_block_rollback(
    node: Node,
) -> None:
    good = pinned(node)
    script = node.root / "boot/trialboot/known-good.sh"
    script.write_text(script.read_text().replace("panic=10", "panic=10 mem=64M"))
    node.mkconfig.refuse = "grub-mkconfig"
    pin.perform_action(node.host, Grub(node.host), SecureRollback(good), {})


# --- modules, and what apt is told --------------------------------------------------------------

OLD_RELEASE = "6.1.0-56-amd64"
TREE = f"lib/modules/{OLD_RELEASE}"
APT = "etc/apt/apt.conf.d"
PROTECTED = f"{APT}/02trialboot-known-good"


def keep_with_modules(node: Node) -> Keep:
    node.write(f"{TREE}/kernel/toy.ko", "module toy")
    node.write(f"{TREE}/modules.dep", "kernel/toy.ko:\n")
    tree = hash_tree(node.root / TREE, endings=MODULE_ENDINGS)
    return Keep(replace(node.boot_set(), modules=hash_file_tree(tree)), EntryId(OLD))


def test_keep_action_stores_module_tree_in_boot_store(node: Node) -> None:
    wanted = keep_with_modules(node)
    perform(node, wanted)
    kept = node.root / file_layout.kept_modules_path(wanted.boot_set).lstrip("/")
    assert sorted(path.name for path in kept.iterdir()) == ["kernel", "modules.dep"]


def test_repair_idempotently_restores_modules_boot_entry_and_default(
    node: Node, capsys: pytest.CaptureFixture[str]
) -> None:
    wanted = keep_with_modules(node)
    fingerprint = wanted.boot_set.fingerprint
    perform(node, wanted)
    shutil.rmtree(node.root / TREE)
    for _ in range(2):
        assert perform(node, Repair(wanted.boot_set)) == [
            ("install", kept_parts.boot_files(node.host, fingerprint)),
            ("make_default", KNOWN_GOOD),
        ]
        assert (node.root / TREE / "kernel/toy.ko").read_text() == "module toy"
    assert capsys.readouterr().err == f"/{TREE} was gone and is put back: 1 modules\n"


def kept_files(node: Node, boot_set: BootSet) -> dict[str, bytes]:
    """Give what is kept of a boot set, by path."""
    roots = ("boot/trialboot", "usr/lib/trialboot/kept")
    folders = [node.root / root / boot_set.fingerprint for root in roots]
    files = (path for folder in folders for path in folder.rglob("*") if path.is_file())
    return {path.relative_to(node.root).as_posix(): path.read_bytes() for path in files}


def cut_short(path: Path) -> None:
    """Damage a file, and no other that it may be linked to."""
    path.unlink()
    path.write_text("cut")


def give_errors(path: Path) -> None:
    """Be a file that the disk does not give: reading fails with EIO."""
    path.unlink()
    path.symlink_to("/proc/self/mem")


@pytest.mark.parametrize(
    ("name", "damage"),
    [
        ("boot/trialboot/{}/vmlinuz", Path.unlink),
        ("boot/trialboot/{}/vmlinuz", cut_short),
        ("boot/trialboot/{}/initrd.img", Path.unlink),
        ("boot/trialboot/{}/initrd.img", cut_short),
        ("boot/trialboot/{}/vmlinuz", give_errors),
        ("boot/trialboot/{}/initrd.img", give_errors),
        ("boot/trialboot/{}/firmware.cpio", cut_short),
        ("boot/trialboot/{}/manifest.json", Path.unlink),
        ("boot/trialboot/{}", shutil.rmtree),
        ("usr/lib/trialboot/kept/{}", shutil.rmtree),
        (f"usr/lib/trialboot/kept/{{}}/modules/{OLD_RELEASE}/kernel/toy.ko", cut_short),
        ("usr/lib/trialboot/kept/{}/firmware/nic/fw.bin", Path.unlink),
    ],
)
def test_repair_replaces_damaged_boot_store_files_from_host_copies(
    node: Node, name: str, damage: Callable[[Path], None]
) -> None:
    wanted = keep_with_modules(node)
    fingerprint = wanted.boot_set.fingerprint
    perform(node, wanted)
    damage(node.root / name.format(fingerprint))
    with pytest.raises(BootStoreError):
        boot_sets.verify_kept_boot_set(node.host, fingerprint)
    for _ in range(2):
        assert perform(node, Repair(wanted.boot_set)) == [
            ("install", kept_parts.boot_files(node.host, fingerprint)),
            ("make_default", KNOWN_GOOD),
        ]
        boot_sets.verify_kept_boot_set(node.host, fingerprint)
    assert (
        node.root / file_layout.kept_modules_path(wanted.boot_set).lstrip("/") / "kernel/toy.ko"
    ).exists()
    assert not list(node.root.rglob(".*.draft"))


def test_repair_reuses_intact_boot_store_files_if_host_files_have_changed(
    node: Node,
) -> None:
    wanted = keep_with_modules(node)
    perform(node, wanted)
    replaced = (f"/boot/initrd.img-{OLD_RELEASE}", "/lib/firmware/nic/fw.bin", f"/{TREE}/new.ko")
    for path in replaced:
        node.write(f"{path}.new", "of the next packages").replace(node.root / path.lstrip("/"))
    before = kept_files(node, wanted.boot_set)
    kept = node.root / "boot/trialboot" / wanted.boot_set.fingerprint
    (kept / "vmlinuz").unlink()
    assert ("make_default", KNOWN_GOOD) in perform(node, Repair(wanted.boot_set))
    after = kept_files(node, wanted.boot_set)
    manifest = (kept / "manifest.json").relative_to(node.root).as_posix()
    assert {**after, manifest: before[manifest]} == before
    (kept / "initrd.img").unlink()
    with pytest.raises(BootStoreError, match="this host has its initrd no more"):
        perform(node, Repair(wanted.boot_set))
    assert (kept / "vmlinuz").exists()


def test_failed_repair_lists_all_unrecoverable_parts(node: Node) -> None:
    wanted = keep_with_modules(node)
    perform(node, wanted)
    for folder in ("boot/trialboot", "usr/lib/trialboot/kept"):
        shutil.rmtree(node.root / folder / wanted.boot_set.fingerprint)
    for path in (f"boot/vmlinuz-{OLD_RELEASE}", "lib/firmware/nic/fw.bin", f"{TREE}/modules.dep"):
        cut_short(node.root / path)
    cut_short(node.root / TREE / "kernel/toy.ko")
    told = "its kernel, initrd, firmware files, module tree no more"
    with pytest.raises(BootStoreError, match=told):
        perform(node, Repair(wanted.boot_set))


def test_modules_restored_by_earlier_repair_are_still_deleted_with_boot_set(
    node: Node,
) -> None:
    wanted = keep_with_modules(node)
    node.write("/proc/sys/kernel/osrelease", "other")
    perform(node, wanted)
    shutil.rmtree(node.root / TREE)
    perform(node, Repair(wanted.boot_set))
    (node.root / "boot/trialboot" / wanted.boot_set.fingerprint / "vmlinuz").unlink()
    perform(node, Repair(wanted.boot_set))
    (node.root / f"boot/vmlinuz-{OLD_RELEASE}").unlink()
    boot_sets.delete_boot_set(node.host, wanted.boot_set.fingerprint)
    assert not (node.root / TREE).exists()


def test_repair_deletes_older_boot_set_when_disk_is_full(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    wanted, older = keep_with_modules(node), node.boot_set(NEW)
    perform(node, wanted, Keep(older, EntryId(SIMPLE)))
    (node.root / "boot/trialboot" / wanted.boot_set.fingerprint / "vmlinuz").unlink()
    full_disk(node, monkeypatch, older.fingerprint)
    perform(node, Repair(wanted.boot_set))
    assert boot_sets.list_kept_fingerprints(node.host) == (wanted.boot_set.fingerprint,)


def test_repair_changes_nothing_if_no_space_can_be_freed(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    wanted = keep_with_modules(node)
    perform(node, wanted)
    (node.root / "boot/trialboot" / wanted.boot_set.fingerprint / "vmlinuz").unlink()
    left = kept_files(node, wanted.boot_set)
    full_disk(node, monkeypatch, wanted.boot_set.fingerprint)
    loader = Recorder(node)
    with pytest.raises(
        BootStoreFullError, match="the kept files need 1 MiB, /boot has 0 MiB free"
    ):
        pin.perform_action(node.host, loader, Repair(wanted.boot_set), {})
    assert (loader.done, kept_files(node, wanted.boot_set)) == ([], left)


def test_repair_does_not_restore_modules_from_damaged_boot_store_copy(node: Node) -> None:
    wanted = keep_with_modules(node)
    perform(node, wanted)
    shutil.rmtree(node.root / TREE)
    (
        node.root / file_layout.kept_modules_path(wanted.boot_set).lstrip("/") / "kernel/toy.ko"
    ).unlink()
    loader = Recorder(node)
    left = kept_files(node, wanted.boot_set)
    told = "module tree is not what .* this host has its module tree no more: «trialboot disarm»"
    with pytest.raises(BootStoreError, match=told):
        pin.perform_action(node.host, loader, Repair(wanted.boot_set), {})
    assert loader.done == []
    assert not (node.root / TREE).exists()
    assert kept_files(node, wanted.boot_set) == left
    assert not list(node.root.rglob(".*.draft"))


def test_repair_restores_entry_and_default_even_if_modules_are_lost(node: Node) -> None:
    wanted = keep(node)  # as it was kept before modules were
    perform(node, wanted)
    loader = Recorder(node)
    with pytest.raises(BootStoreError, match="install its kernel's package again"):
        pin.perform_action(node.host, loader, Repair(wanted.boot_set), {})
    assert ("make_default", KNOWN_GOOD) in loader.done


@pytest.mark.parametrize("action", [PinKnownGood, Repair])
def test_known_good_is_protected_from_apt_autoremove_until_unpinned(
    node: Node, action: type[PinKnownGood | Repair]
) -> None:
    (node.root / APT).mkdir(parents=True)
    wanted = keep_with_modules(node)
    perform(node, wanted)
    assert not (node.root / PROTECTED).exists()
    perform(node, action(wanted.boot_set))
    assert "6[.]1[.]0-56-amd64" in (node.root / PROTECTED).read_text()
    perform(node, Unpin())
    assert not (node.root / PROTECTED).exists()


def test_unwritable_apt_config_does_not_block_pin_or_unpin(
    node: Node, capsys: pytest.CaptureFixture[str]
) -> None:
    (node.root / PROTECTED).mkdir(parents=True)
    wanted = keep(node)
    assert ("make_default", KNOWN_GOOD) in perform(node, wanted, PinKnownGood(wanted.boot_set))
    assert "autoremove may take the known-good's packages: /etc/apt" in capsys.readouterr().err
    assert perform(node, Unpin()) == [("remove",)]
    assert "autoremove still spares" in capsys.readouterr().err


# --- the whole worker, with GRUB ----------------------------------------------------------------


def decide(node: Node, *todo: Action) -> None:
    trial = flat_trial(known_good=node.boot_set())
    trial_records.save_decision(node.host, Decision(trial=trial, todo=todo))


def work(node: Node, *todo: Action) -> None:
    """Let the worker do what is decided."""
    decide(node, *todo)
    pin.work(node.host)


def test_pin_worker_arms_trial_idempotently(node: Node) -> None:
    wanted = keep(node)
    decide(node, wanted, PinKnownGood(wanted.boot_set), BootOnce(EntryId(SIMPLE)))
    for _ in range(2):
        pin.work(node.host)
        assert reached(node) == SIMPLE
    work(node, ForgetOnce())
    assert reached(node) == KNOWN_GOOD


def test_arguments_inherited_from_known_good_are_removed_from_candidate_entry(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    host = controlled_systemd_boot(tmp_path)
    name = f"{MACHINE}-{NEW}.conf"
    entry = tmp_path / f"boot/efi/loader/entries/{name}"
    clean = entry.read_text()
    entry.write_text(clean.replace(" ro ", " ro trialboot.boot=c386 "))
    trial = flat_trial(phase=Phase.ARMED)
    trial_records.save_decision(host.host, Decision(trial=trial, todo=(BootOnce(EntryId(name)),)))
    pin.work(host.host)
    assert entry.read_text() == clean
    assert f"{name}: removed arguments inherited from the known-good" in capsys.readouterr().err
    entry.write_text(entry.read_text().replace(" ro ", " ro trialboot.boot=c386 "))
    with refused_below(entry.parent, 30):
        pin.work(host.host)
    assert (
        f"from the known-good: /boot/efi/loader/entries/{name}: Read-only"
        in capsys.readouterr().err
    )


def test_initrd_of_known_good_is_the_one_copied_if_there_is_room_for_only_one(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    wanted, other = keep(node), Keep(node.boot_set(NEW), EntryId(SIMPLE))
    perform(node, wanted, other)
    node.write("/usr/bin/dracut", "")
    first, second = sorted((wanted.boot_set, other.boot_set), key=lambda known: known.fingerprint)
    room = [2 << 20]

    def room_for_one(_: Path) -> os.statvfs_result:
        free = room.pop() if room else 0
        return os.statvfs_result((4096, 1, free, free, free, 0, 0, 0, 0, 255))

    monkeypatch.setattr(os, "statvfs", room_for_one)
    trial = flat_trial(known_good=second, previous=first)
    trial_records.save_decision(node.host, Decision(trial=trial, todo=(ForgetOnce(),)))
    pin.work(node.host)
    assert initrd_hard_links.find_hard_linked_initrds(node.host, second.fingerprint) == ()
    assert len(initrd_hard_links.find_hard_linked_initrds(node.host, first.fingerprint)) == 1


def test_giving_up_a_boot_set_deletes_it_unless_menu_still_uses_it(node: Node) -> None:
    good, other = pinned(node), Keep(node.boot_set(NEW), EntryId(SIMPLE))
    perform(node, other)
    perform(node, Discard(good), Discard(other.boot_set), Discard(other.boot_set))
    assert boot_sets.list_kept_fingerprints(node.host) == (good.fingerprint,)
    assert reached(node) == KNOWN_GOOD


def test_non_utf8_kernel_argument_does_not_block_deleting_boot_set(node: Node) -> None:
    pinned(node)
    other = Keep(node.boot_set(NEW), EntryId(SIMPLE))
    perform(node, other)
    script = node.root / "boot/trialboot/known-good.sh"
    script.write_bytes(script.read_bytes().replace(b"quiet", b"place=B\\\xfcro"))
    boot_sets.delete_boot_set(node.host, other.boot_set.fingerprint)
    assert boot_sets.list_kept_fingerprints(node.host) == (node.boot_set().fingerprint,)


def lose_kernel(node: Node, good: BootSet) -> None:
    """Remove the known-good's kernel wherever it is."""
    (node.root / "boot/trialboot" / good.fingerprint / "vmlinuz").unlink()
    (node.root / f"boot/vmlinuz-{OLD_RELEASE}").unlink()


def repair(node: Node, trial: Trial) -> str:
    """Run the worker on a decision to repair; give its trouble."""
    assert trial.known_good is not None
    trial_records.save_decision(node.host, Decision(trial=trial, todo=(Repair(trial.known_good),)))
    with pytest.raises(BootStoreError) as trouble:
        pin.work(node.host)
    return str(trouble.value)


def test_host_default_is_restored_if_known_good_kernel_is_unrecoverable(node: Node) -> None:
    good = pinned(node)
    kernel = (node.root / f"boot/vmlinuz-{OLD_RELEASE}").read_text()
    lose_kernel(node, good)
    assert reached(node) == KNOWN_GOOD
    trial = flat_trial(known_good=good, pinned=True)
    again = f"until then the boot loader is the host's own again, with «{SIMPLE}»"
    told = repair(node, trial)
    assert "has its kernel no more: «trialboot disarm», and «trialboot arm»" in told
    assert told.endswith(again)
    for _ in range(2):
        assert (reached(node), Grub(node.host).state().known_good) == (SIMPLE, "")
        assert again not in repair(node, trial)
    node.write(f"/boot/vmlinuz-{OLD_RELEASE}", kernel)  # its package was installed again
    node.write(f"/{TREE}/modules.dep", "")
    pin.work(node.host)
    assert reached(node) == KNOWN_GOOD
    boot_sets.verify_kept_boot_set(node.host, good.fingerprint)


@pytest.mark.parametrize(
    "drill", [None, Drill(failure=DrillFault.PANIC, at="t", boot=BootId("b"))]
)
def test_restoring_host_default_clears_one_shot_only_if_set_by_a_drill(
    node: Node, drill: Drill | None
) -> None:
    good = pinned(node)
    lose_kernel(node, good)
    own = f"gnulinux-advanced-{UUID}>gnulinux-{NEW}-advanced-{UUID}"
    EnvironmentBlock(node.host).set(EntryId(own))
    assert "host's own again" in repair(
        node, flat_trial(known_good=good, pinned=True, drill=drill)
    )
    assert reached(node) == (SIMPLE if drill else own)


@pytest.mark.parametrize("make", [controlled_fedora, controlled_systemd_boot])
def test_bls_and_systemd_boot_restore_host_default_if_known_good_is_lost(
    tmp_path: Path, make: Callable[[Path], BootHost]
) -> None:
    host = make(tmp_path).host
    older, own = older_and_own(host)
    good, todo = older.boot_set, (Keep(older.boot_set, older.entry), PinKnownGood(older.boot_set))
    trial_records.save_decision(host, Decision(trial=flat_trial(known_good=good), todo=todo))
    # Not the kernel: an entry that lacks it is not even in the menu of systemd-boot.
    (entry,) = (each for each in menu_of(host).entries if each.id == older.entry)
    initrd = menu_path_to_host_path(host, entry.initrds[0])
    assert isinstance(initrd, str)
    pin.work(host)
    host.path(initrd).unlink()
    host.path(kept_parts.boot_files(host, good.fingerprint).initrds[0]).unlink()
    trial_records.save_decision(
        host, Decision(trial=flat_trial(known_good=good), todo=(Repair(good),))
    )
    with pytest.raises(BootStoreError, match=f"the host's own again, with «{own}»"):
        pin.work(host)
    found = resolve_next_boot_entry(menu_of(host))
    assert isinstance(found, ResolvedEntry)
    assert (found.entry.id, menu_of(host).known_good) == (own, "")


@pytest.mark.parametrize("phase", [phase for phase in Phase if phase is not Phase.STEADY])
def test_host_default_is_restored_only_if_steady_and_known_good_has_not_failed(
    node: Node, phase: Phase
) -> None:
    good = pinned(node)
    lose_kernel(node, good)
    assert "host's own again" not in repair(
        node, flat_trial(known_good=good, pinned=True, phase=phase)
    )
    failed = Failure(fingerprint=good.fingerprint, release="6", why="worse", at="t", reasons=())
    repair(node, flat_trial(known_good=good, pinned=True, condemned=(failed,)))
    assert reached(node) == KNOWN_GOOD


def test_known_good_stays_default_if_its_kernel_is_damaged_but_present(node: Node) -> None:
    good = pinned(node)
    lose_kernel(node, good)
    node.write(f"/boot/trialboot/{good.fingerprint}/vmlinuz", "damaged")
    assert "host's own again" not in repair(node, flat_trial(known_good=good, pinned=True))
    assert reached(node) == KNOWN_GOOD


def test_host_default_is_not_restored_if_it_is_also_unbootable(node: Node) -> None:
    good = pinned(node)
    lose_kernel(node, good)
    (node.root / f"boot/initrd.img-{NEW}").unlink()
    told = repair(node, flat_trial(known_good=good, pinned=True))
    assert f"names a file that is gone, and stays: «{SIMPLE}» cannot boot: /initrd.img" in told
    assert reached(node) == KNOWN_GOOD
    node.write(f"/boot/initrd.img-{NEW}", "initrd")
    node.mkconfig.host_default = "1st"
    menu = node.host.read_text("/boot/grub/grub.cfg").replace(
        "host_default='0'", "host_default='1st'"
    )
    node.write("/boot/grub/grub.cfg", menu)
    assert "digit" in repair(node, flat_trial(known_good=good, pinned=True))
    assert reached(node) == KNOWN_GOOD


def test_hard_linked_initrds_become_copies_once_dracut_is_installed(node: Node) -> None:
    wanted = keep(node)
    perform(node, wanted)
    kept = node.root / "boot/trialboot" / wanted.boot_set.fingerprint / "initrd.img"
    host_file = node.root / "boot/initrd.img-6.1.0-56-amd64"
    work(node, ForgetOnce())
    assert kept.samefile(host_file)
    node.write("/usr/sbin/dracut", "")
    pin.work(node.host)
    host_file.write_text("what dracut wrote in place")
    boot_sets.verify_kept_boot_set(node.host, wanted.boot_set.fingerprint)
    kept.unlink()
    kept.hardlink_to(host_file)
    pin.work(node.host)  # damaged by now: left alone
    assert kept.samefile(host_file)


def test_cleanup_after_trial_preserves_one_shot_not_set_by_trialboot(node: Node) -> None:
    wanted = keep(node)
    work(node, wanted, PinKnownGood(wanted.boot_set))
    EnvironmentBlock(node.host).set(EntryId(OLD))
    work(node, ForgetOnce(spent=True))
    assert reached(node) == OLD


@pytest.mark.parametrize("seen", [True, False])
def test_foreign_one_shot_set_after_snapshot_is_not_overwritten(
    node: Node, capsys: pytest.CaptureFixture[str], *, seen: bool
) -> None:
    """A one-shot that the snapshot has seen was decided on."""
    once = BootSetWithEntry(entry=EntryId(OLD), boot_set=node.boot_set()) if seen else None
    records.save(node.host, next_and_past_boot_records.NEXT_BOOT, replace(NEXT_BOOT, once=once))
    wanted = BootSetWithEntry(entry=EntryId(SIMPLE), boot_set=node.boot_set(NEW))
    trial = flat_trial(phase=Phase.ARMED, known_good=pinned(node), candidate=wanted)
    EnvironmentBlock(node.host).set(EntryId(OLD))
    trial_records.save_decision(node.host, Decision(trial=trial, todo=(BootOnce(wanted.entry),)))
    for _ in range(2):
        pin.work(node.host)
        assert reached(node) == (SIMPLE if seen else OLD)
    assert ("somebody has set" in capsys.readouterr().err) is not seen


# --- where reboots need leave -------------------------------------------------------------------


def test_arming_in_a_fleet_leaves_candidate_waiting_instead_of_setting_one_shot(
    tmp_path: Path,
) -> None:
    node = armed_node(tmp_path)
    EnvironmentBlock(node.host).set(EntryId(OLD))  # whatever was to be booted once before
    trial = node.arm(seen=True)
    assert trial.candidate is not None
    fingerprint = trial.candidate.boot_set.fingerprint
    assert node.waiting() == OneShotAwaitingTurn(entry=EntryId(SIMPLE), fingerprint=fingerprint)
    assert node.boots() == KNOWN_GOOD


def test_node_without_fleet_sets_one_shot_immediately(tmp_path: Path) -> None:
    node = armed_node(tmp_path)
    node.arm(seen=True)
    node.arm(seen=False)
    assert node.waiting() is None
    assert node.boots() == SIMPLE


@pytest.mark.parametrize(
    ("todo", "phase"),
    [
        ([ForgetOnce()], Phase.STEADY),
        ([ForgetOnce()], Phase.ARMED),
        ([ForgetOnce(spent=True)], Phase.STEADY),
        ([Unpin()], Phase.STEADY),
        ([], Phase.CONDEMNED),
    ],
)
def test_record_of_waiting_candidate_is_deleted_when_trial_is_cancelled_or_ends(
    tmp_path: Path, todo: list[Action], phase: Phase
) -> None:
    node = armed_node(tmp_path)
    trial = flat_replace(node.arm(seen=True), phase=phase)
    secure = (
        [SecureRollback(trial.known_good)] if phase is Phase.CONDEMNED and trial.known_good else []
    )
    trial_records.save_decision(node.host, Decision(trial=trial, todo=(*todo, *secure)))
    pin.work(node.host)
    assert node.waiting() is None


def test_undeletable_record_of_waiting_candidate_does_not_block_rollback(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    node = armed_node(tmp_path)
    trial = flat_replace(node.arm(seen=True), phase=Phase.CONDEMNED)
    assert trial.known_good is not None
    trial_records.save_decision(
        node.host, Decision(trial=trial, todo=(SecureRollback(trial.known_good),))
    )
    with refused_below(tmp_path / "var", 30):
        pin.work(node.host)
    assert "waiting.json cannot be deleted: Read-only file system" in capsys.readouterr().err
    assert node.boots() == KNOWN_GOOD


@pytest.mark.parametrize("folder", ["/boot/trialboot", "/usr/lib/trialboot/kept"])
def test_unlistable_boot_store_does_not_block_clearing_one_shot(node: Node, folder: str) -> None:
    trial = flat_trial(known_good=pinned(node), pinned=True)
    Grub(node.host).boot_once(EntryId(SIMPLE))
    trial_records.save_decision(node.host, Decision(trial=trial, todo=(ForgetOnce(),)))
    with failing_once(node.root, set(), at=folder) as failure:
        pin.work(node.host)
    assert failure.what == f"os.scandir {folder}"
    assert reached(node) == KNOWN_GOOD


def test_failure_to_clear_used_one_shot_is_only_logged(
    node: Node, capsys: pytest.CaptureFixture[str]
) -> None:
    block = node.root / "boot/grub/grubenv"
    block.unlink(missing_ok=True)
    block.symlink_to("/etc/passwd")
    pin.perform_action(node.host, Grub(node.host), ForgetOnce(spent=True), {})
    assert "something is left of the one-shot: " in capsys.readouterr().err


def test_pin_worker_stops_at_first_action_meant_for_another_worker(node: Node) -> None:
    work(node, ForgetOnce(), UpdateNode(WISH), BootOnce(EntryId(OLD)))
    assert reached(node) == SIMPLE


def test_worker_deletes_unreferenced_boot_sets_from_boot_store(node: Node) -> None:
    old = keep(node)
    boot_sets.keep_boot_set(node.host, old.boot_set, node.sources())
    good, candidate, stranger = (
        replace(node.boot_set("6.12.117-amd64"), modules=name) for name in ("g", "c", "s")
    )
    for boot_set in (good, candidate, stranger):
        boot_sets.keep_boot_set(node.host, boot_set, node.sources("6.12.117-amd64"))
    trial = flat_trial(
        phase=Phase.ARMED,
        known_good=good,
        previous=old.boot_set,
        candidate=BootSetWithEntry(entry=EntryId(SIMPLE), boot_set=candidate),
    )
    trial_records.save_decision(node.host, Decision(trial=trial, todo=(ForgetOnce(),)))
    pin.work(node.host)
    needed = {boot_set.fingerprint for boot_set in (good, old.boot_set, candidate)}
    assert set(boot_sets.list_kept_fingerprints(node.host)) == needed


def test_worker_does_not_modify_decision_record(node: Node) -> None:
    wanted = keep(node)
    decide(node, wanted)
    before = trial_records.load_or_recover_decision(node.host)
    pin.work(node.host)
    assert trial_records.load_or_recover_decision(node.host) == before


@pytest.mark.parametrize(
    ("record", "why"), [(None, "there is no record of what to do"), ("{", "decision.json")]
)
def test_boot_store_is_not_pruned_if_decision_record_is_missing_or_corrupt(
    node: Node, record: str | None, why: str
) -> None:
    """It may be of a version that this worker does not know: the daemon still runs the other."""
    work(node, keep(node))
    kept, place = (
        boot_sets.list_kept_fingerprints(node.host),
        node.root / "var/lib/trialboot/decision.json",
    )
    place.unlink()
    if record is not None:
        place.write_text(record)
    with pytest.raises(StoreError, match=why):
        pin.work(node.host)
    assert boot_sets.list_kept_fingerprints(node.host) == kept
    assert place.exists() is (record is not None)


def test_failed_keep_action_stops_worker_before_boot_loader_is_changed(node: Node) -> None:
    other = replace(node.boot_set(), kernel="0" * 64)
    decide(node, Keep(other, EntryId(OLD)), PinKnownGood(other), BootOnce(EntryId(SIMPLE)))
    with pytest.raises(BootStoreError):
        pin.work(node.host)
    assert not (node.root / "boot/grub/grubenv").exists()
    assert node.mkconfig.ran == []


def test_hash_cache_stays_valid_after_boot_set_is_stored(node: Node) -> None:
    wanted = keep_with_modules(node)
    before: dict[str, str] = {}
    hash_tree(node.root / TREE, cache=before, endings=MODULE_ENDINGS)
    hash_cache.save(node.host, before)
    work(node, wanted)
    after: dict[str, str] = {}
    hash_tree(node.root / TREE, cache=after, endings=MODULE_ENDINGS)
    assert before != after
    assert after.items() <= hash_cache.load(node.host).items()


def test_keep_action_succeeds_even_if_hash_cache_is_unwritable(node: Node) -> None:
    (node.root / "var/lib/trialboot/content-cache.json/x").mkdir(parents=True)
    work(node, keep(node))
    assert boot_sets.list_kept_fingerprints(node.host) == (node.boot_set().fingerprint,)


def test_uninstall_removes_apt_protection_even_if_loader_restore_fails(
    node: Node,
) -> None:
    (node.root / APT).mkdir(parents=True)
    wanted = keep(node)
    work(node, wanted, PinKnownGood(wanted.boot_set))
    assert (node.root / PROTECTED).exists()
    grubenv = node.root / "boot/grub/grubenv"
    grubenv.rename(node.root / "elsewhere")
    grubenv.symlink_to(node.root / "elsewhere")
    with pytest.raises(LoaderError, match="is a link"):
        uninstall.work(node.host)
    assert not (node.root / PROTECTED).exists()


def test_uninstall_on_never_armed_host_succeeds_with_unparsable_menu(
    node: Node, capfd: pytest.CaptureFixture[str]
) -> None:
    node.write("/boot/grub/grub.cfg", "no menu at all {")
    uninstall.work(node.host)
    assert capfd.readouterr() == ("", "")


def test_uninstall_restores_host_default_and_removes_known_good_entry(node: Node) -> None:
    wanted = keep(node)
    work(node, wanted, PinKnownGood(wanted.boot_set), BootOnce(EntryId(OLD)))
    for _ in range(2):
        uninstall.work(node.host)
        assert reached(node) == SIMPLE
        assert Grub(node.host).state().known_good == ""


def test_reinstall_pins_the_earlier_known_good_again(node: Node) -> None:
    """What was condemned may be what the host boots by itself meanwhile."""
    wanted = keep(node)
    work(node, wanted, PinKnownGood(wanted.boot_set))
    node.write(f"/{TREE}/modules.dep", "")
    trial = flat_trial(phase=Phase.RECOVERED, known_good=wanted.boot_set, pinned=True)
    rest = UpdateNode(WISH)
    trial_records.save_decision(node.host, Decision(trial=trial, todo=(rest,)))
    for _ in range(2):
        uninstall.work(node.host)
        assert reached(node) == SIMPLE
    assert trial_records.read_decision(node.host) == Decision(
        trial=trial, todo=(Repair(wanted.boot_set), rest)
    )
    pin.work(node.host)  # as the daemon starts it before its first snapshot
    assert reached(node) == KNOWN_GOOD


def test_uninstall_leaves_decision_record_unchanged_if_nothing_is_pinned(node: Node) -> None:
    record = Decision(trial=flat_trial(known_good=keep(node).boot_set))
    trial_records.save_decision(node.host, record)
    uninstall.work(node.host)
    assert trial_records.read_decision(node.host) == record


def test_uninstall_preserves_one_shot_not_set_by_trialboot(node: Node) -> None:
    wanted = keep(node)
    work(node, wanted, PinKnownGood(wanted.boot_set))
    decide(node)
    Grub(node.host).boot_once(EntryId(OLD))  # as grub-reboot does
    uninstall.work(node.host)
    assert reached(node) == OLD
    assert Grub(node.host).state().known_good == ""


@pytest.mark.parametrize("make", [controlled_fedora, controlled_systemd_boot])
def test_uninstall_changes_no_file_on_unarmed_bls_or_systemd_boot_host(
    tmp_path: Path, make: Callable[[Path], BootHost]
) -> None:
    host = make(tmp_path).host
    before = {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    uninstall.work(host)
    after = {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    assert after == before
    assert menu_of(host).known_good == ""


def test_uki_is_stored_in_boot_store_as_separate_kernel_and_initrd_files(tmp_path: Path) -> None:
    made = controlled_systemd_boot(tmp_path)
    image = image_parts(
        linux=b"kernel", initrd=b"initrd" * 999, cmdline=b"root=UUID=a ro\0", osrel=b"ID=debian\n"
    )
    place = made.write("/boot/efi/EFI/Linux/a+3.efi", image)
    wanted = BootSet(
        release="7.0",
        kernel=hashlib.sha256(b"kernel").hexdigest(),
        initrd=hashlib.sha256(b"initrd" * 999).hexdigest(),
        modules="",
        firmware=hash_file_tree(hash_tree(tmp_path / "lib/firmware")),
        command_line="root=UUID=a ro",
    )
    loader = SystemdBoot(made.host)
    for action in (Keep(wanted, EntryId("a.efi")), PinKnownGood(wanted)):
        pin.perform_action(made.host, loader, action, {})
    kept = tmp_path / "boot/efi/trialboot" / wanted.fingerprint
    assert (kept / "vmlinuz").read_bytes() == b"kernel"
    assert (kept / "initrd.img").read_bytes() == b"initrd" * 999
    assert not (tmp_path / "var/lib/trialboot/unpacked").exists()
    menu = loader.state()
    assert (menu.known_good, menu.default_spec) == (wanted.fingerprint, KNOWN_GOOD)
    ours = next(entry for entry in menu.entries if entry.id == KNOWN_GOOD)
    assert ours.arguments.startswith("root=UUID=a ro trialboot.boot=")
    (kept / "vmlinuz").unlink()
    with pytest.raises(BootStoreError, match="install its kernel's package again"):  # the modules
        pin.perform_action(made.host, loader, Repair(wanted), {})
    assert (kept / "vmlinuz").read_bytes() == b"kernel"
    assert not (tmp_path / "var/lib/trialboot/unpacked").exists()
    other = replace(wanted, release="7.2")
    secure = f"{EFIVARS}/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
    made.write(secure, b"\6\0\0\0\1")
    with pytest.raises(BootStoreError, match="Secure Boot is on"):
        pin.perform_action(made.host, loader, Keep(other, EntryId("a.efi")), {})
    made.write(secure, b"\6\0\0\0\0")
    place.write_bytes(image[:-1024])
    cut = replace(wanted, release="7.1")
    with pytest.raises(BootStoreError):
        pin.perform_action(made.host, loader, Keep(cut, EntryId("a.efi")), {})
    assert not (tmp_path / "var/lib/trialboot/unpacked").exists()


def test_multiple_initrds_are_kept_and_booted_in_order(node: Node) -> None:
    text = node.host.read_text("/boot/grub/grub.cfg")
    node.write("/boot/grub/grub.cfg", text.replace("initrd\t", "initrd\t/microcode.img "))
    files = [
        node.write("/boot/microcode.img", "microcode"),
        node.root / "boot/initrd.img-6.1.0-56-amd64",
    ]
    both = combine_initrd_hashes([file_sha256(file) for file in files])
    boot_set = replace(node.boot_set(), initrd=both)
    perform(node, Keep(boot_set, EntryId(OLD)))
    kept = kept_parts.boot_files(node.host, boot_set.fingerprint)
    assert [Path(path).name for path in kept.initrds] == [
        "initrd-1.img",
        "initrd-2.img",
        "firmware.cpio",
    ]
    for path, file in zip(kept.initrds, files, strict=False):
        assert node.host.path(path).samefile(file)
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)
    node.host.path(kept.initrds[0]).unlink()
    perform(node, Keep(boot_set, EntryId(OLD)))
    node.host.path(kept.initrds[1]).unlink()
    with pytest.raises(BootStoreError, match="install its kernel's package again"):  # the modules
        perform(node, Repair(boot_set))
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)
    Grub(node.host).install(kept)
    assert Grub(node.host).state().known_good == boot_set.fingerprint
