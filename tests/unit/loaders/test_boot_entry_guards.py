"""Unusual hosts whose loader reads boot entries: Fedora's GRUB, and systemd-boot."""

import errno
from dataclasses import replace

import pytest

from tests.fakes.folder import write
from tests.unit.boot_hosts import EFIVARS, FEDORA_NEW, FEDORA_OLD, BootHost, block
from tests.unit.loaders.asked import against, protection_of
from tests.unit.loaders.bls_host import environment
from tests.unit.loaders.disk import make_too_large, make_unreadable
from tests.unit.loaders.efi_host import Firmware
from tests.unit.loaders.host_folder import refused_below
from tests.unit.loaders.machines import fedora, systemd_boot
from tests.unit.loaders.systemd_boot_host import variable
from trialboot.core.errors import LoaderError
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.menus.systemd_boot import ENTRY_PREFERRED, LOADER_VENDOR, OURS
from trialboot.loaders.copied_kernel_arguments import (
    collect_inherited_argument_warnings,
    strip_inherited_arguments,
)

BEFORE = "boot/efi/trialboot/systemd-boot-before.json"


def variable_file(root, name):
    return root / EFIVARS.lstrip("/") / f"{name}-{LOADER_VENDOR}"


def mount(root, line):
    with (root / "proc/self/mountinfo").open("a") as mounts:
        mounts.write(f"99 22 0:99 / {line}\n")


# --- Fedora's GRUB ------------------------------------------------------------------------------


def test_fallback_variable_is_deleted_after_grub_has_cleared_the_one_shot(tmp_path):
    loader = fedora(tmp_path).loader
    write(tmp_path, "/boot/grub2/grubenv", block(next_entry="", fallback=KNOWN_GOOD))
    loader.clear_one_shot()
    assert "fallback" not in environment(loader.host)


def test_protection_notes_contain_no_empty_string(tmp_path):
    machine = fedora(tmp_path)
    mount(tmp_path, "/boot rw - ext2 /dev/sda2 rw")
    assert all(protection_of(machine.loader).notes)


def test_clearing_one_shot_fails_if_grubenv_is_on_unmounted_esp(tmp_path):
    loader, link = fedora(tmp_path).loader, tmp_path / "boot/grub2/grubenv"
    link.unlink()
    link.symlink_to("../efi/EFI/fedora/grubenv")
    with pytest.raises(LoaderError, match="its folder is not there"):
        loader.clear_one_shot()


def test_line_break_in_the_command_line_is_refused(tmp_path):
    machine = fedora(tmp_path)
    files = replace(machine.kept(), words=("token=c", '"a=b \nlinux /other"'))
    with pytest.raises(LoaderError, match=r"^versions of GRUB differ.* token=\*\*\* "):
        machine.loader.install(files)


def test_known_good_entry_is_removed_even_if_menu_is_unreadable(tmp_path):
    machine = fedora(tmp_path)
    loader = machine.install()
    make_too_large(tmp_path / "boot/grub2/grub.cfg")
    loader.remove()
    assert not machine.entry.exists()


def test_entry_with_missing_kernel_is_ignored_when_deriving_boot_path_prefix(tmp_path):
    machine = fedora(tmp_path)
    (tmp_path / f"boot/vmlinuz-{FEDORA_NEW}").unlink()
    machine.pin()
    assert machine.boots().kernel.startswith("/trialboot/")


@pytest.mark.parametrize(
    ("kernel", "file"), [("/opt/vmlinuz", "/opt/vmlinuz"), ("/k@/vmlinuz", "/boot/k/vmlinuz")]
)
def test_install_fails_if_grub_path_of_boot_folder_cannot_be_determined(tmp_path, kernel, file):
    machine = fedora(tmp_path)
    loader, files = machine.install(), machine.files
    for release in (FEDORA_OLD, FEDORA_NEW):
        (tmp_path / f"boot/vmlinuz-{release}").unlink()
    mount(tmp_path, "/boot/k rw - zfs pool/k rw")
    write(tmp_path, file)
    write(tmp_path, "/boot/loader/entries/other.conf", f"title other\nlinux {kernel}\n")
    with pytest.raises(LoaderError, match="shows what GRUB calls /boot"):
        loader.install(files)


# --- systemd-boot -------------------------------------------------------------------------------


def test_default_entry_is_not_backed_up_if_host_had_none(tmp_path):
    machine = systemd_boot(tmp_path)
    machine.pin()
    assert not (tmp_path / BEFORE).exists()
    assert variable(machine.host, "LoaderEntryPreferred") == ""
    machine.loader.make_default(machine.old)
    machine.loader.make_default(machine.new)
    assert not (tmp_path / BEFORE).exists()


def test_host_default_is_backed_up_even_if_trialboot_folder_is_missing(tmp_path):
    machine = systemd_boot(tmp_path)
    BootHost(tmp_path).efi(LoaderEntryDefault=machine.old)
    machine.entry.write_text(machine.entry.with_name(machine.old).read_text())
    machine.loader.make_default(KNOWN_GOOD)
    assert machine.old in (tmp_path / BEFORE).read_text()
    machine.loader.remove()
    assert not (tmp_path / BEFORE).parent.exists()


def test_removal_restores_preferred_entry_of_host_even_after_pinning_twice(tmp_path):
    machine = systemd_boot(tmp_path)
    features = (0x3FFF | ENTRY_PREFERRED).to_bytes(8, "little")
    variable_file(tmp_path, "LoaderFeatures").write_bytes(b"\7\0\0\0" + features)
    BootHost(tmp_path).efi(LoaderEntryPreferred=machine.old)
    for _ in range(2):
        machine.pin()
    assert variable(machine.host, "LoaderEntryPreferred") == OURS
    machine.loader.remove()
    assert variable(machine.host, "LoaderEntryPreferred") == machine.old


def test_efi_variables_set_by_others_survive_removal_of_known_good_entry(tmp_path):
    machine, names = systemd_boot(tmp_path), ("LoaderEntryLastBooted", "LoaderEntryPreferred")
    BootHost(tmp_path).efi(LoaderEntryLastBooted=machine.old)
    loader = machine.pin()
    BootHost(tmp_path).efi(**dict.fromkeys(names, machine.new))
    loader.remove()
    assert [variable(machine.host, name) for name in names] == 2 * [machine.new]


def test_removing_entry_from_read_only_boot_partition_raises_loader_error(tmp_path):
    loader = systemd_boot(tmp_path).install()
    read_only = refused_below(tmp_path / "boot", errno.EROFS)
    with read_only, pytest.raises(LoaderError, match=f"{OURS}: Read-only"):
        loader.remove()


def test_secure_boot_and_unrelated_entries_do_not_block_one_shot(tmp_path):
    machine = systemd_boot(tmp_path)
    Firmware(tmp_path).put("SecureBoot", b"\1")
    old = machine.entry.with_name(machine.old)
    old.rename(old.with_name(machine.old.replace(".conf", "+0-3.conf")))
    mount(tmp_path, "/mnt ro - iso9660 /dev/sr0 ro")
    assert against(machine.loader, machine.new) == ()


def test_unreadable_loader_info_prevents_a_one_shot(tmp_path):
    machine = systemd_boot(tmp_path)
    menu = machine.loader.state()
    make_unreadable(variable_file(tmp_path, "LoaderInfo"))
    assert (
        "the EFI variables cannot be read"
        in machine.loader.why_cannot_boot_once(menu, machine.new)[0]
    )


@pytest.mark.parametrize("line", ["ro", "ro fips=1"])
@pytest.mark.parametrize("tool", ["dracut", "mkinitramfs"])
def test_one_shot_is_blocked_only_if_fips_and_dracut_are_both_used(tmp_path, line, tool):
    machine = systemd_boot(tmp_path)
    write(tmp_path, "/proc/cmdline", line)
    write(tmp_path, f"/usr/bin/{tool}")
    assert bool(against(machine.loader, machine.new)) is ("fips" in line and tool == "dracut")


@pytest.mark.parametrize("mounts", ["/ rw - vfat", "/boot/efi rw - autofs"])
def test_install_fails_unless_boot_partition_is_mounted_vfat(tmp_path, mounts):
    machine = systemd_boot(tmp_path)
    files = machine.kept()
    write(tmp_path, "/proc/self/mountinfo", f"1 0 8:1 / {mounts} /dev/sda1 rw\n")
    with pytest.raises(LoaderError, match="is not a mounted partition"):
        machine.loader.install(files)


# --- our arguments in other entries -------------------------------------------------------------


def test_cleanup_of_inherited_kernel_arguments_skips_unreadable_files(tmp_path):
    machine = systemd_boot(tmp_path)
    entry = write(tmp_path, "/boot/efi/loader/entries/a.conf", "options trialboot.boot=c386\n")
    make_too_large(entry)
    make_unreadable(tmp_path / "etc/kernel/cmdline")
    write(tmp_path, "/etc/default/grub.d", "not a folder")
    (tmp_path / "boot/efi/EFI/Linux").mkdir(parents=True)
    make_unreadable(variable_file(tmp_path, "LoaderEntryDefault"))
    assert (
        strip_inherited_arguments(machine.host)
        == collect_inherited_argument_warnings(machine.host)
        == ()
    )


def test_known_good_entry_causes_no_inherited_argument_warning(tmp_path):
    machine = systemd_boot(tmp_path)
    machine.install()
    (tmp_path / "boot/efi/EFI/Linux").mkdir(parents=True)
    assert collect_inherited_argument_warnings(machine.host) == ()
