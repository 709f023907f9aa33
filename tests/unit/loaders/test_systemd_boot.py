"""systemd-boot written: its variables, our entry, and what a host had before."""

from dataclasses import replace

import pytest

from tests.fakes.folder import folder_host
from tests.unit.answers import why_not
from tests.unit.boot_hosts import (
    EFIVARS,
    MACHINE,
    NEW,
    OLD,
    controlled_systemd_boot,
    image_parts,
)
from tests.unit.loaders import asked
from tests.unit.loaders.asked import against, protection_of
from tests.unit.loaders.machines import of_systemd_boot
from tests.unit.loaders.systemd_boot_host import NEW_ENTRY, install, variable
from trialboot.core.errors import LoaderError
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.menus.menu import (
    BOOT_WORD,
    KNOWN_GOOD,
    resolve_next_boot_entry,
    resolve_wanted_entry,
)
from trialboot.core.menus.systemd_boot import LOADER_VENDOR, OURS
from trialboot.core.status_enums import ProtectionLevel
from trialboot.core.trial.actions import Unpin
from trialboot.loaders.menu_files import kept_boot_sets_dir
from trialboot.loaders.systemd_boot import SystemdBoot
from trialboot.workers import pin, uninstall
from trialboot.writers.boot_store import boot_sets as boot_store
from trialboot.writers.boot_store import file_layout

OLD_ENTRY = f"{MACHINE}-{OLD}.conf"
NOTE = "boot/trialboot/known-good.sh"


def boots(host):
    return asked.boots(SystemdBoot(host.host))


@pytest.mark.parametrize("folder", ["/boot", "/efi", "/boot/efi"])
def test_known_good_entry_is_installed_on_boot_partition_as_default(tmp_path, folder):
    host = controlled_systemd_boot(tmp_path, folder)
    loader = install(host, folder)
    loader.make_default(KNOWN_GOOD)
    print_of = of_systemd_boot(host, folder).boot_set.fingerprint
    kept = f"{folder}/trialboot/{print_of}"
    entry = boots(host)
    assert (entry.id, entry.kernel) == (KNOWN_GOOD, f"{kept}/vmlinuz")
    assert entry.initrds == (f"{kept}/initrd.img", f"{kept}/firmware.cpio")
    words = (
        f"trialboot.boot={print_of} trialboot.firmware={file_layout.kept_firmware_path(print_of)}"
    )
    assert entry.arguments == f"root=UUID=a ro panic=10 {words}"
    assert variable(host, "LoaderEntryDefault") == OURS
    assert loader.state().known_good == print_of
    text = (tmp_path / f"{folder}/loader/entries/{OURS}".lstrip("/")).read_text()
    assert f"linux /trialboot/{print_of}/vmlinuz\n" in text


def test_preferred_entry_is_overridden_by_pin_and_restored_on_removal(tmp_path):
    """systemd-boot 260 boots it before the default, again and again."""
    host = controlled_systemd_boot(tmp_path, LoaderEntryPreferred=NEW_ENTRY)
    host.write(f"{EFIVARS}/LoaderFeatures-{LOADER_VENDOR}", b"\7\0\0\0\xff\x3f\x08" + bytes(5))
    assert boots(host).id == NEW_ENTRY
    loader = install(host)
    for _ in range(2):
        loader.make_default(KNOWN_GOOD)
        assert boots(host).id == KNOWN_GOOD
    wanted = resolve_wanted_entry(loader.state())
    assert wanted.entry.id == NEW_ENTRY
    host.write(
        f"{EFIVARS}/LoaderEntryPreferred-{LOADER_VENDOR}",
        b"\7\0\0\0" + f"{OLD_ENTRY}\0".encode("utf-16-le"),
    )
    assert boots(host).id == OLD_ENTRY
    loader.make_default(KNOWN_GOOD)
    assert boots(host).id == KNOWN_GOOD
    for _ in range(2):
        loader.remove()
        assert variable(host, "LoaderEntryPreferred") == OLD_ENTRY


def test_preferred_entry_is_not_restored_if_operator_has_unset_it(tmp_path):
    host = controlled_systemd_boot(
        tmp_path, LoaderEntryDefault=OLD_ENTRY, LoaderEntryPreferred=NEW_ENTRY
    )
    features(0x83FFF)(host)
    loader = install(host)
    loader.make_default(KNOWN_GOOD)
    unset("LoaderEntryPreferred")(host)
    loader.make_default(KNOWN_GOOD)
    loader.remove()
    assert variable(host, "LoaderEntryPreferred") == ""
    assert variable(host, "LoaderEntryDefault") == OLD_ENTRY


def test_unpin_fails_while_esp_is_unmounted_and_succeeds_later(tmp_path):
    """What the variable held before ours lies there, and so does our entry, the first of all."""
    host = controlled_systemd_boot(tmp_path, LoaderEntryDefault=OLD_ENTRY)
    before = {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    loader = install(host)
    loader.make_default(KNOWN_GOOD)
    esp, elsewhere = tmp_path / "boot/efi", tmp_path / "elsewhere"
    esp.rename(elsewhere)
    with pytest.raises(LoaderError, match="is its partition mounted"):
        pin.perform_action(host.host, loader, Unpin(), {})
    elsewhere.rename(esp)
    pin.perform_action(host.host, loader, Unpin(), {})
    boot_store.delete_boot_set(host.host, of_systemd_boot(host).boot_set.fingerprint)
    assert {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()} == before


def test_uninstall_removes_efi_variables_while_esp_is_unmounted(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    loader = install(host)
    loader.make_default(KNOWN_GOOD)
    loader.boot_once(NEW_ENTRY)
    (tmp_path / "boot/efi").rename(tmp_path / "elsewhere")
    (tmp_path / "boot/efi").mkdir()
    uninstall.work(host.host)
    left = {path.name.partition("-")[0] for path in (tmp_path / EFIVARS.lstrip("/")).iterdir()}
    assert left == {"BootOrder", "LoaderInfo", "LoaderFeatures"}


def test_removal_restores_saved_default_and_last_booted_entry(tmp_path):
    host = controlled_systemd_boot(
        tmp_path, LoaderEntryDefault="@saved", LoaderEntryLastBooted=OLD_ENTRY
    )
    loader = install(host)
    loader.make_default(KNOWN_GOOD)
    # systemd-boot deletes it at the next start: a default is set that is not @saved.
    (tmp_path / f"{EFIVARS}/LoaderEntryLastBooted-{LOADER_VENDOR}".lstrip("/")).unlink()
    wanted = resolve_wanted_entry(loader.state())
    assert wanted.entry.id == OLD_ENTRY
    loader.remove()
    assert variable(host, "LoaderEntryLastBooted") == OLD_ENTRY
    assert variable(host, "LoaderEntryDefault") == "@saved"


def test_known_good_overrides_default_pattern_in_loader_conf(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    worn = f"{MACHINE}-{NEW}+0-3.conf"
    entries = tmp_path / "boot/efi/loader/entries"
    (entries / f"{MACHINE}-{NEW}.conf").rename(entries / worn)
    host.write("/boot/efi/loader/loader.conf", f"default {MACHINE}-6.12*\n")
    assert boots(host).name == worn
    loader = install(host)
    loader.make_default(KNOWN_GOOD)
    assert boots(host).id == KNOWN_GOOD
    assert "no tries left" in against(loader, NEW_ENTRY)[0]


@pytest.mark.parametrize(
    ("version", "names"),
    [("257.9-1~deb13u1", f"{MACHINE}-{NEW}*.conf"), ("249.11-0ubuntu3.12", "")],
)
def test_one_shot_still_selects_entry_after_its_boot_counter_changes(tmp_path, version, names):
    """systemd-boot 249 follows no patterns."""
    host = controlled_systemd_boot(tmp_path)
    host.efi(LoaderInfo=f"systemd-boot {version}")
    file = tmp_path / f"boot/efi/loader/entries/{NEW_ENTRY}"
    for tries in ("+3", "+2-1"):
        file = file.rename(file.with_name(f"{MACHINE}-{NEW}{tries}.conf"))
        SystemdBoot(host.host).boot_once(NEW_ENTRY)
        assert variable(host, "LoaderEntryOneShot") == (names or file.name)
        assert boots(host).id == NEW_ENTRY


def test_one_shot_is_refused_if_menu_is_configured_to_wait_for_keypress(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    host.write("/boot/efi/loader/loader.conf", "timeout menu-force\n")
    loader = SystemdBoot(host.host)
    assert against(loader, NEW_ENTRY) == (
        "loader.conf says timeout menu-force: the menu waits for a key",
    )
    with pytest.raises(LoaderError, match="waits for a key"):
        loader.boot_once(NEW_ENTRY)
    host.efi(LoaderConfigTimeout="5")
    loader.boot_once(NEW_ENTRY)
    assert boots(host).id == NEW_ENTRY


def test_known_good_boots_after_efi_variables_are_lost(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    install(host).make_default(KNOWN_GOOD)
    for name in ("LoaderEntryDefault", "LoaderInfo"):
        (tmp_path / f"{EFIVARS}/{name}-{LOADER_VENDOR}".lstrip("/")).unlink()
    assert boots(host).id == KNOWN_GOOD


# --- refusals -----------------------------------------------------------------------------------


def test_non_utf8_bytes_in_cmdline_are_preserved(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    machine = of_systemd_boot(host)
    odd = replace(machine.boot_set, command_line="root=UUID=a x=\udcff")
    replace(machine, boot_set=odd).install()
    assert b"x=\xff trialboot.boot=" in (tmp_path / f"boot/efi/loader/entries/{OURS}").read_bytes()


def test_install_is_undone_if_another_entry_shadows_known_good(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    loader, kept = install(host), of_systemd_boot(host).boot_set
    other = replace(kept, initrd="", command_line="ro")
    kernel = f"/boot/efi/trialboot/{other.fingerprint}/vmlinuz"
    host.write(kernel, "kernel")
    host.write("/boot/efi/trialboot/x", "kernel")
    twin = host.write(f"/boot/efi/loader/entries/{KNOWN_GOOD}+3.conf", "linux /trialboot/x\n")
    words = (f"{BOOT_WORD}={other.fingerprint}",)
    with pytest.raises(LoaderError, match="left unchanged"):
        loader.install(KeptBootFiles(boot_set=other, kernel=kernel, words=words))
    twin.unlink()
    assert loader.state().known_good == kept.fingerprint


def test_efi_variable_access_failure_raises_loader_error(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    (tmp_path / f"{EFIVARS}/LoaderEntryOneShot-{LOADER_VENDOR}".lstrip("/")).mkdir()
    loader = SystemdBoot(host.host)
    for act in (lambda: loader.boot_once(OLD_ENTRY), loader.clear_one_shot):
        with pytest.raises(LoaderError, match="LoaderEntryOneShot"):
            act()


def test_corrupt_backup_of_efi_variables_blocks_pinning_and_removal(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    install(host).make_default(KNOWN_GOOD)
    host.write("/boot/efi/trialboot/systemd-boot-before.json", "{}")
    with pytest.raises(LoaderError, match="not what trialboot wrote"):
        SystemdBoot(host.host).make_default(KNOWN_GOOD)
    with pytest.raises(LoaderError, match="not what trialboot wrote"):
        SystemdBoot(host.host).remove()
    assert variable(host, "LoaderEntryDefault") == OURS


def test_install_is_refused_if_esp_path_is_on_root_filesystem(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    host.write("/proc/self/mountinfo", "22 1 8:2 / / rw - ext4 /dev/sda2 rw\n")
    with pytest.raises(LoaderError, match="not a mounted partition"):
        install(host)


@pytest.mark.parametrize("mounted", ["", "40 22 8:3 / /boot rw - ext4 /dev/sda3 rw\n"])
def test_leftover_grub_bls_entries_in_boot_are_ignored(tmp_path, mounted):
    """GRUB's boot entries on a host that has changed to systemd-boot."""
    host = controlled_systemd_boot(tmp_path)
    text = (tmp_path / "proc/self/mountinfo").read_text()
    host.write("/proc/self/mountinfo", text + mounted)
    host.write("/boot/vmlinuz", "kernel")
    host.write("/boot/loader/entries/left.conf", "linux /vmlinuz\nsort-key a\n")
    host.write("/boot/loader/loader.conf", "default left*\n")
    assert kept_boot_sets_dir(host.host) == "/boot/efi/trialboot"
    assert boots(host).id == NEW_ENTRY
    host.write("/proc/self/mountinfo", f"22 1 8:2 / / rw - ext4 /dev/sda2 rw\n{mounted}")
    assert "is its partition (the ESP) mounted?" in why_not(
        resolve_next_boot_entry(SystemdBoot(host.host).state())
    )


def test_mounted_esp_is_rejected_if_loader_was_started_from_another_esp(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    loader = install(host)
    loader.make_default(KNOWN_GOOD)
    host.write(
        "/run/udev/data/b8:1", "E:ID_PART_ENTRY_UUID=03020100-0504-0706-0809-0a0b0c0d0e0f\n"
    )
    host.efi(LoaderDevicePartUUID="03020100-0504-0706-0809-0A0B0C0D0E0F")
    assert boots(host).id == KNOWN_GOOD
    host.efi(LoaderDevicePartUUID="aaaaaaaa-0504-0706-0809-0a0b0c0d0e0f")
    assert "is its partition (the ESP) mounted?" in why_not(
        resolve_next_boot_entry(loader.state())
    )
    why = "started from the partition aaaaaaaa-0504-0706-0809-0a0b0c0d0e0f, which is not mounted"
    assert why in against(loader, NEW_ENTRY)[0]
    with pytest.raises(LoaderError, match=why):
        install(host)
    loader.remove()
    assert not (tmp_path / f"boot/efi/loader/entries/{OURS}").exists()
    assert variable(host, "LoaderEntryDefault") == ""


# --- protection ---------------------------------------------------------------------------------


def unset(name):
    return lambda host: (host.root / f"{EFIVARS}/{name}-{LOADER_VENDOR}".lstrip("/")).unlink()


def features(bits):
    raw = b"\7\0\0\0" + bits.to_bytes(8, "little")
    return lambda host: host.write(f"{EFIVARS}/LoaderFeatures-{LOADER_VENDOR}", raw)


def mounts(old, new):
    def change(host):
        text = (host.root / "proc/self/mountinfo").read_text()
        assert old in text
        host.write("/proc/self/mountinfo", text.replace(old, new))

    return change


@pytest.mark.parametrize(
    ("spoil", "why"),
    [
        (unset("LoaderInfo"), "not by UEFI"),
        (unset("LoaderFeatures"), "not known: LoaderFeatures"),
        (features(0b0100), "support LoaderEntryOneShot"),
        (features(0b1000), "support LoaderEntryDefault"),
        (mounts("efivarfs rw", "efivarfs ro"), "mounted read-only"),
        (mounts(EFIVARS, "/x"), "is not mounted"),
        (mounts("vfat", "ext4"), "not a mounted partition"),
    ],
)
def test_protection_is_none_if_one_shot_cannot_be_used(tmp_path, spoil, why):
    host = controlled_systemd_boot(tmp_path)
    loader = SystemdBoot(host.host)
    assert against(loader, NEW_ENTRY) == ()
    assert protection_of(loader).level is not ProtectionLevel.NONE
    spoil(host)
    assert why in " ".join(against(loader, NEW_ENTRY))
    found = protection_of(loader)
    assert found.level is ProtectionLevel.NONE
    assert why in found.reasons[0]


def test_missing_mountinfo_is_reported_as_unknown(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    (tmp_path / "proc/self/mountinfo").unlink()
    reasons = " ".join(protection_of(SystemdBoot(host.host)).reasons)
    assert "may be written is not known" in reasons
    assert "the file system of /boot/efi is not known" in reasons


def test_panic_and_watchdog_settings_determine_protection_level(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    entry = f"/boot/efi/loader/entries/{MACHINE}-{NEW}.conf"
    text = (tmp_path / entry.lstrip("/")).read_text()
    host.write(entry, text.replace(" ro ", " ro panic=10 "))
    host.write("/sys/class/watchdog/watchdog0/identity", "iTCO_wdt\n")
    found = protection_of(SystemdBoot(folder_host(tmp_path, call=lambda *_: 30_000_000)))
    early = "the initrd starts no watchdog: an early hang needs a manual reset"
    assert (found.level, found.reasons) == (ProtectionLevel.PANIC_ONLY, (early,))
    assert "a manual choice of the known-good" in found.notes[0]


# --- unified images -----------------------------------------------------------------------------


def test_uki_can_be_booted_once_unless_secure_boot_is_on(tmp_path):
    host = controlled_systemd_boot(tmp_path)
    image = image_parts(
        linux=b"kernel", initrd=b"initrd", cmdline=b"root=UUID=a ro\0", osrel=b"ID=debian\n"
    )
    host.write("/boot/efi/EFI/Linux/debian-7+3.efi", image)
    loader = SystemdBoot(host.host)
    loader.boot_once("debian-7.efi")
    assert variable(host, "LoaderEntryOneShot") == "debian-7*.efi"
    assert boots(host).arguments == "root=UUID=a ro"
    secure = f"{EFIVARS}/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
    host.write(secure, b"\6\0\0\0\0")
    assert against(loader, "debian-7.efi") == ()
    host.write(secure, b"\6\0\0\0\1")
    assert "verified as a whole" in against(loader, "debian-7.efi")[0]
