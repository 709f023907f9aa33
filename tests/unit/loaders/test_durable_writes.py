"""A write of a loader survives a power cut, is visible to GRUB, and is read back."""

import fcntl
from dataclasses import replace

import pytest

from tests.unit.loaders.disk import Disk, lose_writes
from tests.unit.loaders.efi_host import uefi_node
from tests.unit.loaders.host_folder import OLD, every_cut, install, kept, make_node, pinned
from tests.unit.loaders.machines import MAKERS, fedora, systemd_boot
from tests.unit.loaders.own_block_host import PLAIN, on_raid, raid_node
from trialboot.core.errors import HostError, LoaderError
from trialboot.loaders.entry_checks import write_entry_with_undo_on_error
from trialboot.loaders.grub import Grub
from trialboot.loaders.known_good_file import (
    remove_known_good_file,
    write_known_good_sh_for_package_hook,
)
from trialboot.loaders.one_shots.env_block_on_partition import PartitionCarrier
from trialboot.loaders.one_shots.environment_block import EnvironmentBlock
from trialboot.loaders.one_shots.kexec import KexecCarrier
from trialboot.loaders.one_shots.uefi_boot_next import BootNext
from trialboot.loaders.systemd_boot_files import read_variable

OURS = {"saved_entry": "trialboot-known-good"}


@pytest.fixture
def disk(monkeypatch):
    return Disk(monkeypatch)


def test_each_grubenv_change_is_synced_and_filesystem_journal_is_flushed(tmp_path, disk):
    block, folder = EnvironmentBlock(make_node(tmp_path).host), tmp_path / "boot/grub"
    for change in (lambda: block.write(OURS), lambda: block.set(OLD), block.clear_one_shot):
        change()
        assert disk.is_synced(folder)
        assert disk.is_checkpointed(folder)
    block.restore_host_block()
    assert not (folder / "grubenv").exists()
    assert disk.is_synced(folder)
    assert disk.is_checkpointed(folder)


def test_unchanged_grubenv_is_not_rewritten(tmp_path, disk):
    block = EnvironmentBlock(make_node(tmp_path).host)
    block.write({})
    assert not (tmp_path / "boot/grub/grubenv").exists()
    block.write({"saved_entry": "1", "next_entry": ""})
    disk.syncs = 0
    block.write(block.read_variables())
    block.clear_one_shot()
    block.restore_host_block()
    assert disk.syncs == 0


def test_new_menu_is_synced_and_filesystem_journal_is_flushed(tmp_path, disk):
    node, folder = make_node(tmp_path), tmp_path / "boot/grub"
    (folder / "grub.cfg").chmod(0o400)
    grub = install(node)
    disk.synced_files.clear()
    grub.regenerate_menu_file()
    assert (folder / "grub.cfg").stat().st_ino in disk.synced_files
    assert (folder / "grub.cfg").stat().st_mode & 0o777 == 0o400
    assert disk.is_synced(folder)
    assert disk.is_checkpointed(folder)
    assert disk.is_checkpointed(tmp_path / "boot/trialboot")


def test_filesystem_journal_is_flushed_after_boot_entry_is_written_or_removed(tmp_path, disk):
    machine = fedora(tmp_path)
    loader = machine.install()
    assert disk.is_checkpointed(machine.entry.parent)
    assert disk.was_checkpointed(tmp_path / "boot/trialboot")
    loader.remove()
    assert disk.is_checkpointed(machine.entry.parent)


def test_partition_carrier_env_block_is_written_and_removed_durably(tmp_path, disk):
    node = raid_node(tmp_path)
    block, folder = PartitionCarrier(node.host, PLAIN), tmp_path / "boot/plain/trialboot"
    block.set(OLD)
    assert disk.is_checkpointed(folder)
    other = node.write(f"{PLAIN}/trialboot/other", "")
    block.remove()
    assert disk.is_synced(folder)
    other.unlink()
    for _ in range(2):
        block.remove()
        assert not folder.exists()


def test_bootnext_trial_env_is_deleted_durably(tmp_path, disk):
    carrier = BootNext(uefi_node(tmp_path)[0].host, "/boot/efi")
    carrier.set(OLD)
    carrier.clear_one_shot()
    assert not carrier.has_block()
    assert disk.is_synced(tmp_path / "boot/efi/EFI/trialboot")


def test_new_entry_file_is_deleted_durably_after_an_error(tmp_path, disk):
    with (
        pytest.raises(LoaderError, match="left unchanged"),
        write_entry_with_undo_on_error(tmp_path / "a", b"x"),
    ):
        raise LoaderError("refused")
    assert list(tmp_path.iterdir()) == []
    assert disk.is_synced(tmp_path)


def test_identical_entry_file_is_not_written_even_by_undo_after_error(tmp_path, disk):
    (tmp_path / "a").write_bytes(b"x")
    with (
        pytest.raises(LoaderError, match="left unchanged"),
        write_entry_with_undo_on_error(tmp_path / "a", b"x"),
    ):
        raise LoaderError("refused")
    assert disk.syncs == 0


def test_known_good_sh_is_rewritten_only_if_boot_set_changes(tmp_path, disk):
    node, file = make_node(tmp_path), tmp_path / "boot/trialboot/known-good.sh"
    for boot_set in (node.boot_set(), node.boot_set("6.12.117-amd64")):
        write_known_good_sh_for_package_hook(node.host, boot_set)
        assert boot_set.fingerprint in file.read_text()
        disk.syncs = 0
        write_known_good_sh_for_package_hook(node.host, boot_set)
        assert disk.syncs == 0
    remove_known_good_file(node.host)
    assert not file.parent.exists()


@pytest.mark.parametrize("make", MAKERS)
def test_known_good_sh_is_created_on_install_and_deleted_on_removal(tmp_path, make):
    machine, file = make(tmp_path), tmp_path / "boot/trialboot/known-good.sh"
    loader = machine.install()
    assert machine.boot_set.fingerprint in file.read_text()
    loader.remove()
    assert not file.exists()


def test_power_cut_during_removal_leaves_no_dangling_systemd_boot_default(tmp_path):
    """With a default that names no entry, systemd-boot starts the newest kernel, untried."""
    for cut in every_cut(tmp_path):
        machine = systemd_boot(cut.root)
        loader = machine.pin()
        with cut.power():
            loader.remove()
        default = read_variable(machine.host, "LoaderEntryDefault")
        assert machine.entry.exists() or default != machine.entry.name


# --- reading back -------------------------------------------------------------------------------


def test_silently_dropped_grubenv_write_raises_loader_error(tmp_path, monkeypatch):
    block = EnvironmentBlock(make_node(tmp_path).host)
    block.write({"saved_entry": "1"})
    lose_writes(monkeypatch, "grubenv")
    with pytest.raises(LoaderError, match="does not hold what was written"):
        block.set(OLD)


def test_silently_dropped_write_to_bootnext_trial_env_raises_loader_error(tmp_path, monkeypatch):
    lose_writes(monkeypatch, "trial.env")
    with pytest.raises(LoaderError, match="BootNext does not hold what was written"):
        BootNext(uefi_node(tmp_path)[0].host, "/boot/efi").set(OLD)


def test_clear_one_shot_raises_if_write_is_silently_dropped(tmp_path, monkeypatch):
    _, grub = on_raid(tmp_path)
    grub.boot_once(OLD)
    lose_writes(monkeypatch, "trial.env")
    with pytest.raises(LoaderError, match="is still set to boot once"):
        grub.clear_one_shot()


def test_consuming_kexec_one_shot_raises_if_write_is_silently_dropped(tmp_path, monkeypatch):
    kexec = KexecCarrier(make_node(tmp_path).host)
    kexec.write({"trialboot_once": OLD})
    lose_writes(monkeypatch, "trial.env")
    with pytest.raises(LoaderError, match="still has the one-shot"):
        kexec.consume_one_shot("token")


@pytest.mark.parametrize("make", [fedora, systemd_boot])
def test_silently_dropped_write_of_known_good_entry_raises_loader_error(
    tmp_path, monkeypatch, make
):
    machine = make(tmp_path)
    files = machine.kept()
    with monkeypatch.context() as patch:
        lose_writes(patch, machine.entry.name)
        with pytest.raises(LoaderError, match="the menu has no known-good entry"):
            machine.loader.install(files)
    machine.loader.install(files)
    lose_writes(monkeypatch, machine.entry.name)
    with pytest.raises(LoaderError, match=f"the menu has {machine.boot_set.fingerprint}, not"):
        machine.loader.install(replace(files, boot_set=replace(files.boot_set, modules="new")))


@pytest.mark.parametrize("make", [fedora, systemd_boot])
def test_entry_is_removed_if_kernel_disappears_during_install(tmp_path, disk, make):
    machine = make(tmp_path)
    files = machine.kept()
    disk.after_sync = lambda: machine.host.path(files.kernel).unlink(missing_ok=True)
    with pytest.raises(LoaderError, match="left unchanged"):
        machine.loader.install(files)
    assert not machine.entry.exists()


# --- drafts of grub.cfg -------------------------------------------------------------------------


def test_grub_cfg_is_locked_while_it_is_being_generated(tmp_path):
    node, is_locked = make_node(tmp_path), []

    def try_lock(text, _words):
        with (tmp_path / "run/trialboot/grub.cfg.lock").open() as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                is_locked.append(True)
        return text

    node.mkconfig.change = try_lock
    Grub(node.host).regenerate_menu_file()
    assert is_locked == [True]


def test_failed_mkconfig_leaves_no_temporary_file(tmp_path):
    node = make_node(tmp_path)

    def fail(_text, _words):
        node.write("/boot/grub/grub.cfg.trialboot.new", "half")
        raise HostError("killed")

    node.mkconfig.change = fail
    with pytest.raises(LoaderError, match="killed"):
        Grub(node.host).install(kept(node))
    assert [path.name for path in (tmp_path / "boot/grub").iterdir()] == ["grub.cfg"]


def test_removal_deletes_files_left_by_power_cut(tmp_path):
    node = make_node(tmp_path)
    drafts = ("grub.cfg.trialboot", ".grubenv.draft")
    ours = ("carriers.lost", "own-menu.lost", "own-menu.sha256", "grubenv-before.json")
    for path in (*(f"grub/{name}" for name in drafts), *(f"trialboot/{name}" for name in ours)):
        node.write(f"/boot/{path}", "x")
    Grub(node.host).remove()
    assert [path.name for path in (tmp_path / "boot/grub").iterdir()] == ["grub.cfg"]
    assert not (tmp_path / "boot/trialboot").exists()


def test_grubenv_keeps_its_file_permissions(tmp_path):
    node, file = make_node(tmp_path), tmp_path / "boot/grub/grubenv"
    grub = pinned(node)
    assert file.stat().st_mode & 0o777 == 0o644
    file.chmod(0o600)
    grub.boot_once(OLD)
    assert file.stat().st_mode & 0o777 == 0o600
