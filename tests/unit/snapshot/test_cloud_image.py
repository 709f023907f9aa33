"""Hosts of Ubuntu's cloud images: what runs, and what would boot, without an initrd."""

import shutil
from pathlib import Path

import pytest

from tests.unit.core.menus.menus import ENTRY, HEADER, WITH, WITHOUT
from tests.unit.snapshot.snapshots import boot_after_all, look, rows, set_of, why
from tests.unit.workers.debian_host import NEW, OLD, Debian, debian
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.menu import NEEDS_INITRD
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.file_tree import HashedFileTree, hash_file_tree


def cloud_host(root: Path, command_line: str) -> Debian:
    host = debian(root)
    menu(host, OLD)
    host.boots(OLD, command_line=f"BOOT_IMAGE=/vmlinuz-{OLD} {command_line}")
    return host


def menu(host: Debian, *releases: str) -> None:
    entries = (ENTRY.replace("/NAME", f"/vmlinuz-{r}").replace("NAME", r) for r in releases)
    text = (HEADER + "".join(entries)).replace("initrd /i", f"initrd /initrd.img-{releases[0]}")
    host.write("/boot/grub/grub.cfg", text)


def test_kernel_upgrade_on_initrdless_host_is_tried_without_initrd(tmp_path: Path) -> None:
    host = cloud_host(tmp_path, WITHOUT)
    before = look(host)
    assert rows(before) == []
    assert set_of(before.running) == set_of(before.wanted)
    host.install_kernel(NEW)
    menu(host, NEW, OLD)
    after = look(host)
    assert isinstance(after.wanted, BootSetWithEntry), after.wanted
    assert after.wanted.boot_set.release == NEW
    assert after.wanted.boot_set.initrd == before.wanted.boot_set.initrd  # type: ignore[union-attr]  # there is none
    assert after.wanted.objections == ()


def test_running_boot_set_is_unknown_if_initrdless_host_fell_back_to_initrd(
    tmp_path: Path,
) -> None:
    found = look(cloud_host(tmp_path, WITH))
    assert why(found.running) == why(found.changes) == NEEDS_INITRD
    assert not isinstance(found.wanted, Unknown)


@pytest.mark.parametrize("loaded", ["nf_tables", "nf_tables bnx2"])
def test_missing_firmware_tree_is_treated_as_empty_unless_a_module_needs_it(
    tmp_path: Path, loaded: str
) -> None:
    """Our own package changes /usr/lib, and only its time tells that no firmware has gone."""
    host = debian(tmp_path)
    shutil.rmtree(tmp_path / "lib/firmware")
    boot_after_all(host)
    host.write("/proc/modules", "".join(f"{name} 1 0 - Live 0x0\n" for name in loaded.split()))
    (tmp_path / "lib/trialboot").mkdir()
    found = look(host)
    assert set_of(found.running).firmware == hash_file_tree(HashedFileTree(files=()))
    # bnx2 asks for firmware, and may have found it.
    assert ("the firmware tree has changed" in found.provisional) == ("bnx2" in loaded)


def test_switch_to_initrdless_boot_is_an_objection_that_names_the_grub_setting(
    tmp_path: Path,
) -> None:
    """The setting of a cloud image came later than the boot that runs."""
    host = debian(tmp_path)
    host.boots(OLD)
    running = look(host).running
    menu(host, OLD)
    after = look(host)
    assert isinstance(after.wanted, BootSetWithEntry), after.wanted
    assert isinstance(running, BootSetWithEntry)
    assert running.boot_set.initrd
    (objection,) = after.wanted.objections
    assert "remove GRUB_FORCE_PARTUUID from the files in /etc/default/grub.d" in objection
