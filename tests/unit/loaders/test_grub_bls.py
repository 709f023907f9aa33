"""GRUB with boot entries (Fedora, RHEL) written: its environment block, and a file of ours."""

from dataclasses import replace

import pytest

from tests.unit.boot_hosts import FEDORA_NEW, controlled_fedora
from tests.unit.loaders.asked import against, protection_of
from tests.unit.loaders.bls_host import NEW, OLD, environment, install
from tests.unit.loaders.machines import of_fedora
from trialboot.core.errors import LoaderError
from trialboot.core.menus.blscfg import parse_entry_fields
from trialboot.core.menus.menu import KNOWN_GOOD, resolve_wanted_entry
from trialboot.core.status_enums import ProtectionLevel
from trialboot.loaders.grub_bls import GrubBls

ENTRY = "boot/loader/entries/trialboot-known-good.conf"


def boots(host):
    return of_fedora(host).boots()


def test_known_good_is_installed_as_bls_entry_and_saved_default(tmp_path):
    host = controlled_fedora(tmp_path, saved_entry=NEW)
    loader = install(host)
    loader.make_default(KNOWN_GOOD)
    kept = of_fedora(host).boot_set
    print_of = kept.fingerprint
    entry = boots(host)
    assert (entry.id, entry.kernel) == (KNOWN_GOOD, f"/trialboot/{print_of}/vmlinuz")
    assert entry.initrds == (
        f"/trialboot/{print_of}/initrd.img",
        f"/trialboot/{print_of}/firmware.cpio",
    )
    words = f"trialboot.boot={print_of} trialboot.firmware="
    assert entry.arguments.startswith(f"{kept.command_line} {words}")
    assert loader.state().known_good == print_of
    assert environment(host) == {
        "saved_entry": KNOWN_GOOD,
        "boot_success": "1",
        "trialboot_admin_saved": NEW,
    }
    wanted = resolve_wanted_entry(loader.state())
    assert wanted.entry.id == NEW


@pytest.mark.parametrize("length", range(16))
def test_known_good_entry_avoids_line_lengths_that_grub_2_14_misreads(tmp_path, length):
    host = controlled_fedora(tmp_path, saved_entry=NEW)
    kept = of_fedora(host).kept()
    longer = replace(kept, words=(f"a={'b' * length}", *kept.words))
    GrubBls(host.host).install(longer)
    entry = dict(parse_entry_fields((tmp_path / ENTRY).read_text()))
    assert len(f"linux {entry['linux']} {entry['options']}\n") % 16
    assert entry["options"].split() == longer.command_line.split()


BTRFS = "23 22 8:2 / / rw - btrfs /dev/sda2 rw\n24 23 8:1 / /boot/efi rw - vfat /dev/sda1 rw\n"


def test_grubenv_symlinked_to_esp_is_written_through_link(tmp_path):
    host = controlled_fedora(tmp_path, saved_entry=OLD)
    block = tmp_path / "boot/grub2/grubenv"
    real = tmp_path / "boot/efi/EFI/fedora/grubenv"
    real.parent.mkdir(parents=True)
    block.rename(real)
    block.symlink_to("../efi/EFI/fedora/grubenv")
    loader = install(host)
    loader.make_default(KNOWN_GOOD)
    assert block.is_symlink()
    assert environment(host, "boot/efi/EFI/fedora/grubenv") == environment(host)
    assert boots(host).id == KNOWN_GOOD
    host.write("/proc/self/mountinfo", BTRFS)
    assert against(loader, OLD) == ()


def test_grubenv_writability_depends_on_filesystem_of_symlink_target(tmp_path):
    host = controlled_fedora(tmp_path)
    host.write("/proc/self/mountinfo", BTRFS)
    loader = GrubBls(host.host)
    assert "on btrfs" in against(loader, OLD)[0]
    block = tmp_path / "boot/grub2/grubenv"
    block.unlink()
    block.symlink_to("/boot/efi/EFI/fedora/grubenv")
    assert against(loader, OLD) == ()


def test_grubenv_symlink_loop_is_refused(tmp_path):
    host = controlled_fedora(tmp_path)
    block = tmp_path / "boot/grub2/grubenv"
    block.unlink()
    block.symlink_to("grubenv")
    with pytest.raises(LoaderError):
        GrubBls(host.host).clear_one_shot()


def test_entry_paths_have_boot_prefix_without_separate_boot_partition(tmp_path):
    host = controlled_fedora(tmp_path)
    for file in (tmp_path / "boot/loader/entries").iterdir():
        file.write_text(file.read_text().replace(" /vmlinuz", " /boot/vmlinuz"))
        file.write_text(file.read_text().replace(" /initramfs", " /boot/initramfs"))
    install(host).make_default(KNOWN_GOOD)
    assert boots(host).kernel.startswith("/boot/trialboot/")


# --- refusals -----------------------------------------------------------------------------------


def test_make_default_is_refused_unless_grub_cfg_uses_saved_entry(tmp_path):
    host = controlled_fedora(tmp_path)
    menu = tmp_path / "boot/grub2/grub.cfg"
    menu.write_text(menu.read_text().replace('default="${saved_entry}"', 'default="0"'))
    loader = install(host)
    before = environment(host)
    with pytest.raises(LoaderError, match="GRUB_DEFAULT is «0», not saved"):
        loader.make_default(KNOWN_GOOD)
    assert environment(host) == before


def test_install_is_undone_if_known_good_is_shadowed_by_entry_with_same_id(tmp_path):
    """Somebody has an entry with our id in the menu, before those of loader/entries."""
    machine = of_fedora(controlled_fedora(tmp_path))
    words = f"token=a trialboot.boot={machine.boot_set.fingerprint}"
    copy = f"menuentry a --id {KNOWN_GOOD} {{\n linux /vmlinuz-{FEDORA_NEW} {words}\n}}\n"
    menu = tmp_path / "boot/grub2/grub.cfg"
    menu.write_text(menu.read_text().replace("insmod blscfg\n", f"{copy}insmod blscfg\n"))
    masked = words.replace("token=a", r"token=\*\*\*")
    with pytest.raises(LoaderError, match=f"GRUB would hand over «{masked}», not «root="):
        machine.install()
    assert not (tmp_path / ENTRY).exists()


# --- protection ---------------------------------------------------------------------------------


def test_protection_report_warns_that_loader_is_untested_on_fedora_and_rhel(tmp_path):
    found = protection_of(GrubBls(controlled_fedora(tmp_path).host))
    assert found.level is ProtectionLevel.USERSPACE_ONLY
    assert "not on Fedora, RHEL or Amazon Linux" in found.notes[0]


def on_a_raid(host):
    host.write("/sys/devices/sda/sda2/md/level", "raid1\n")


def without_mounts(host):
    (host.root / "proc/self/mountinfo").unlink()
    (host.root / "proc/cmdline").unlink()


def on_btrfs(host):
    mounts = host.root / "proc/self/mountinfo"
    mounts.write_text(mounts.read_text().replace("/boot rw - ext4", "/boot rw - btrfs"))


@pytest.mark.parametrize(
    ("spoil", "why"),
    [(on_a_raid, "through md"), (on_btrfs, "on btrfs"), (without_mounts, "not known")],
)
def test_one_shot_is_refused_if_grub_cannot_write_grubenv(tmp_path, spoil, why):
    host = controlled_fedora(tmp_path)
    loader = GrubBls(host.host)
    assert against(loader, NEW) == ()
    spoil(host)
    assert protection_of(loader).level is ProtectionLevel.NONE
    assert why in against(loader, NEW)[0]
    with pytest.raises(LoaderError, match=why):
        loader.boot_once(NEW)
    assert "next_entry" not in str(environment(host))
