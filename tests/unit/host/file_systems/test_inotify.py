"""Folders are watched."""

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from trialboot.daemon.snapshot_scheduler import WATCHED
from trialboot.host.boot import efi_variables
from trialboot.host.file_systems.file_system_journals import write_environment_block
from trialboot.host.file_systems.inotify import FolderWatch
from trialboot.host.files import write_durably

GRUBENV = "boot/grub/grubenv"


@pytest.fixture
def watch(tmp_path: Path) -> Iterator[FolderWatch]:
    for path in (GRUBENV, "/run/trialboot/x", "/var/lib/dpkg/x", f"{efi_variables.VARIABLES}/x"):
        write(tmp_path, path, "1")
    made = FolderWatch(folder_host(tmp_path), WATCHED)
    yield made
    os.close(made.descriptor)


def test_only_events_of_the_mask_are_reported_and_only_once(tmp_path, watch) -> None:
    new = write(tmp_path, "/var/lib/dpkg/status-new")
    assert not watch.read_changes()
    new.rename(new.with_name("status"))
    assert [watch.read_changes(), watch.read_changes()] == [True, False]


@pytest.mark.parametrize("ignore_own", [False, True])
def test_replacing_a_file_by_its_draft_is_our_own_write(tmp_path, watch, ignore_own) -> None:
    write_durably(tmp_path / GRUBENV, b"2")
    assert watch.read_changes(ignore_own=ignore_own) is not ignore_own


@pytest.mark.parametrize(
    ("output", "is_foreign"), [("grub.cfg.trialboot", False), ("grub.cfg", True)]
)
def test_menu_is_ours_only_if_generated_as_our_draft(tmp_path, watch, output, is_foreign) -> None:
    new = write(tmp_path, f"/boot/grub/{output}.new")
    new.rename(new.with_name(output)).rename(new.with_name("grub.cfg"))
    assert watch.read_changes(ignore_own=True) is is_foreign


def test_write_in_place_is_ours_only_while_it_is_announced(tmp_path, watch) -> None:
    host, inode = folder_host(tmp_path), (tmp_path / GRUBENV).stat().st_ino
    write(tmp_path, "/proc/self/mountinfo", "1 0 8:2 / / rw - xfs /dev/sda2 rw\n")
    efi_variables.write(host, "BootNext", b"12")
    efi_variables.remove(host, "BootNext")
    write_environment_block(host, tmp_path / GRUBENV, b"2", 0o644)
    assert (tmp_path / GRUBENV).stat().st_ino == inode
    assert not watch.read_changes(ignore_own=True)
    write(tmp_path, GRUBENV, "3")
    assert watch.read_changes(ignore_own=True)


@pytest.mark.parametrize("folder", ["boot/grub", "boot", "boot/loader/entries"])
def test_replaced_or_new_folder_is_watched_after_renewal(tmp_path, watch, folder) -> None:
    shutil.rmtree(tmp_path / folder, ignore_errors=True)
    (tmp_path / folder).mkdir(parents=True)
    assert watch.read_changes()
    watch.renew()
    write(tmp_path, f"{folder}/new")
    assert watch.read_changes()
