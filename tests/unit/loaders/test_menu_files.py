"""What the next boot is on hosts of every layout, from the files of their boot loaders."""

import shutil

import pytest

from tests.unit.answers import known, why_not
from tests.unit.boot_hosts import (
    EFIVARS,
    FEDORA_NEW,
    FEDORA_OLD,
    MACHINE,
    NEW,
    OLD,
    SPLIT,
    BootHost,
    fedora,
    image_parts,
    separate_boot,
    split_packages,
    systemd_boot,
    with_dracut,
    without_copy,
)
from tests.unit.loaders.host_folder import PLAIN
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.menu import ResolvedEntry, resolve_next_boot_entry, resolve_wanted_entry
from trialboot.core.menus.systemd_boot import LOADER_VENDOR
from trialboot.loaders.detection import can_trialboot_write_loader, loader_for_menu
from trialboot.loaders.menu_files import menu_path_to_host_path, read_menu

FEDORA_LINE = "root=/dev/mapper/fedora-root ro rhgb quiet skew_tick=1"
LINE = 'root=/dev/sda2 ro "dyndbg=file x.c +p" quiet panic=10'
ESP_LINE = f"root=UUID=a ro systemd.machine_id={MACHINE}"


def menu_of(host):
    return known(read_menu(host.host))


def chosen(answer):
    assert isinstance(answer, ResolvedEntry), answer
    return answer.entry


def why(host):
    """Return why the next boot is not known."""
    menu = read_menu(host.host)
    answer = menu if isinstance(menu, Unknown) else resolve_next_boot_entry(menu)
    assert isinstance(answer, Unknown), answer
    return answer.why


DEBIAN = (f"/boot/vmlinuz-{NEW}", f"/boot/initrd.img-{NEW}")
FEDORA = (f"/boot/vmlinuz-{FEDORA_NEW}", f"/boot/initramfs-{FEDORA_NEW}.img")
ON_ESP = tuple(f"/boot/efi/{MACHINE}/{NEW}/{name}" for name in ("linux", f"initrd.img-{NEW}"))
INITRD = f"/boot/initrd.img-{SPLIT}"


@pytest.mark.parametrize(
    ("make", "loader", "files", "line"),
    [
        (separate_boot, "grub", DEBIAN, LINE),
        (with_dracut, "grub", DEBIAN, LINE),
        (fedora, "grub-bls", FEDORA, FEDORA_LINE),
        (systemd_boot, "systemd-boot", ON_ESP, ESP_LINE),
        (split_packages, "grub", (f"/boot/vmlinuz-{SPLIT}", INITRD), LINE),
        (without_copy, "grub", (f"/usr/lib/modules/{SPLIT}/vmlinuz", INITRD), LINE),
    ],
)
def test_next_boot_entry_is_resolved_in_every_boot_layout(tmp_path, make, loader, files, line):
    host = make(tmp_path)
    menu = menu_of(host)
    assert menu.loader == loader
    for entry in (chosen(resolve_next_boot_entry(menu)), chosen(resolve_wanted_entry(menu))):
        assert tuple(menu_path_to_host_path(host.host, path) for path in entry.files) == files
        assert entry.arguments == line


REST = "set default=1\nblscfg\n"
STUB = "search --fs-uuid --set=dev A\nset prefix=($dev)/grub2\nconfigfile $prefix/grub.cfg\n"


@pytest.mark.parametrize(
    ("firmware", "on_esp", "release"),
    [
        (True, REST, FEDORA_OLD),
        (True, STUB, FEDORA_NEW),
        (True, "", FEDORA_NEW),
        (False, REST, FEDORA_NEW),
    ],
)
def test_full_grub_cfg_on_esp_is_used_only_under_uefi(
    tmp_path,
    firmware,
    on_esp,
    release,
):
    """An operator of RHEL 8 has run `grub2-mkconfig -o /boot/grub2/grub.cfg`."""
    host = fedora(tmp_path)
    host.write("/etc/keep")
    if on_esp:
        host.write("/boot/efi/EFI/redhat/grub.cfg", on_esp)
    target = "efi/EFI/redhat" if on_esp else "grub2"
    (tmp_path / "etc/grub2-efi.cfg").symlink_to(f"../boot/{target}/grub.cfg")
    if firmware:
        (tmp_path / "sys/firmware/efi").mkdir(parents=True)
    assert chosen(resolve_next_boot_entry(menu_of(host))).id == f"{MACHINE}-{release}"


def test_grub2_without_bls_is_read_but_reported_as_not_writable(tmp_path):
    """/boot/grub2 without boot entries, as on openSUSE and CentOS 7."""
    host = fedora(tmp_path)
    entry = "menuentry 'One' --id one {\n\tlinux /vmlinuz ro\n}\n"
    host.write("/boot/grub2/grub.cfg", f"set timeout=1\n{entry}")
    menu = menu_of(host)
    assert not can_trialboot_write_loader(menu)
    named = "GRUB in /boot/grub2 without boot entries: its menu is read and not controlled yet"
    assert named in why_not(loader_for_menu(host.host, menu))
    assert loader_for_menu(host.host, Unknown("torn")) == Unknown("torn")
    assert chosen(resolve_next_boot_entry(menu)).id == "one"


@pytest.mark.parametrize("folder", ["/boot", "/efi", "/boot/efi"])
def test_entry_paths_are_relative_to_partition_containing_the_entry(tmp_path, folder):
    host = systemd_boot(tmp_path, folder)
    host.write(f"/boot/loader/entries/{MACHINE}-9.conf", "linux /gone\nsort-key a\n")
    assert (
        chosen(resolve_next_boot_entry(menu_of(host))).kernel == f"{folder}/{MACHINE}/{NEW}/linux"
    )


def test_menu_combines_entries_from_boot_partition_and_esp(tmp_path):
    host = systemd_boot(tmp_path, "/efi")
    host.write("/boot/a/linux", "kernel")
    host.write("/boot/loader/entries/a.conf", "linux /a/linux\nsort-key a\n")
    menu = menu_of(host)
    assert menu.entries[0].kernel == "/boot/a/linux"
    assert len(menu.entries) == 3


def test_partition_reachable_by_two_paths_is_read_once(tmp_path):
    host = systemd_boot(tmp_path, "/boot")
    (tmp_path / "efi").symlink_to("boot")
    assert len(menu_of(host).entries) == 2


def test_efi_variables_select_systemd_boot_default_and_one_shot(tmp_path):
    old, new = f"{MACHINE}-{OLD}.conf", f"{MACHINE}-{NEW}.conf"
    host = systemd_boot(tmp_path, LoaderEntryDefault=old, LoaderEntrySelected=new)
    menu = menu_of(host)
    assert (chosen(resolve_next_boot_entry(menu)).id, menu.booted) == (old, new)
    host.efi(LoaderEntryOneShot=new)
    menu = menu_of(host)
    assert chosen(resolve_next_boot_entry(menu)).id == new
    assert chosen(resolve_wanted_entry(menu)).id == old
    host.efi(LoaderEntryDefault="@saved", LoaderEntryOneShot="", LoaderEntryLastBooted=new)
    assert chosen(resolve_next_boot_entry(menu_of(host))).id == new


def test_invalid_uki_makes_next_boot_unknown_and_is_named_in_reason(tmp_path):
    host = systemd_boot(tmp_path)
    host.write("/boot/efi/EFI/Linux/debian-7.efi", image_parts(osrel=b"ID=debian\n"))
    assert "«debian-7.efi»: this unified kernel image is not understood: it holds no" in why(host)
    host.efi(LoaderEntryDefault=f"{MACHINE}-{OLD}.conf")
    assert chosen(resolve_next_boot_entry(menu_of(host))).id == f"{MACHINE}-{OLD}.conf"


@pytest.mark.parametrize("content", [b"", b"MZ", image_parts(text=b"x"), image_parts(linux=b"k")])
def test_efi_files_hidden_by_systemd_boot_are_omitted_from_menu(tmp_path, content):
    """An image that was copied in part, a memory test, a kernel without a name."""
    host = systemd_boot(tmp_path)
    host.write("/boot/efi/EFI/Linux/memtest.efi", content)
    host.write("/boot/efi/loader/addons/a.efi")
    host.write("/boot/efi/loader/loader.conf", "default memtest*\n")
    assert chosen(resolve_next_boot_entry(menu_of(host))).id == f"{MACHINE}-{NEW}.conf"


def uki(cmdline=b"root=UUID=b ro\0"):
    osrel = b"ID=debian\nVERSION_ID=99\n"
    return image_parts(
        linux=b"kernel", initrd=b"initrd", cmdline=cmdline, osrel=osrel, uname=b"7.0"
    )


def test_a_unified_kernel_image_is_read(tmp_path):
    host = systemd_boot(tmp_path)
    host.write("/boot/efi/EFI/Linux/debian-7.efi", uki())
    host.write("/boot/efi/loader/loader.conf", "default debian-7*\n")
    entry = chosen(resolve_next_boot_entry(menu_of(host)))
    assert (entry.kernel, entry.initrds) == ("/boot/efi/EFI/Linux/debian-7.efi", ())
    assert entry.arguments == "root=UUID=b ro"
    assert entry.image is not None
    assert entry.image.release == "7.0"


@pytest.mark.parametrize("place", ["EFI/Linux/a.efi.extra.d/a.addon.efi", "loader/addons/a.efi"])
def test_uki_with_addon_makes_next_boot_unknown(tmp_path, place):
    host = systemd_boot(tmp_path)
    host.write("/boot/efi/EFI/Linux/a.efi", uki())
    host.write(f"/boot/efi/{place}")
    host.write("/boot/efi/loader/loader.conf", "default a.efi\n")
    assert "adds to it, which is not read yet" in why(host)


def test_uki_with_oversized_cmdline_is_refused(tmp_path):
    host = systemd_boot(tmp_path)
    host.write("/boot/efi/EFI/Linux/a.efi", uki(b"a" * (64 * 1024 + 1)))
    assert "its .cmdline has more than 65536 bytes" in why(host)


# --- which loader it is -------------------------------------------------------------------------


def test_loaderinfo_variable_decides_between_grub_and_systemd_boot(tmp_path):
    host = systemd_boot(tmp_path)
    host.kernels(OLD, NEW)
    host.write("/boot/grub/grub.cfg", PLAIN)
    assert menu_of(host).loader == "systemd-boot"
    host.efi(LoaderInfo="GRUB 2.12")
    assert menu_of(host).loader == "grub"
    (tmp_path / f"{EFIVARS}/LoaderInfo-{LOADER_VENDOR}".lstrip("/")).unlink()
    assert menu_of(host).loader == "grub"
    (tmp_path / "boot/grub/grub.cfg").unlink()
    assert menu_of(host).loader == "systemd-boot"


def test_loader_is_unknown_if_two_are_installed_and_efivars_is_empty(tmp_path):
    host = systemd_boot(tmp_path)
    for variable in (tmp_path / EFIVARS.lstrip("/")).iterdir():
        variable.unlink()
    assert why(host) == f"{EFIVARS} shows no variable"
    host.write("/boot/grub/grub.cfg", PLAIN)
    assert why(host) == f"GRUB or systemd-boot: {EFIVARS} shows no variable"
    (tmp_path / "boot/efi/loader/loader.conf").unlink()
    assert menu_of(host).loader == "grub"


def test_systemd_boot_is_not_used_as_fallback_if_loaderinfo_names_grub(tmp_path):
    host = systemd_boot(tmp_path)
    host.efi(LoaderInfo="GRUB 2.12")
    assert why(host).startswith("/boot/grub/grub.cfg: No such file")


def test_unsupported_loader_is_named_in_reason(tmp_path):
    host = separate_boot(tmp_path)
    host.efi(LoaderInfo="rEFInd 0.14.2")
    assert why(host) == "the boot loader «rEFInd 0.14.2» is not understood"


def test_reason_lists_searched_paths_if_no_loader_is_found(tmp_path):
    said = why(BootHost(tmp_path))
    for path in ("/boot/grub/grub.cfg", "/boot/grub2/grub.cfg", "/boot/loader/loader.conf"):
        assert path in said


def test_systemd_boot_is_detected_by_loaderinfo_without_loader_conf(tmp_path):
    host = systemd_boot(tmp_path)
    (tmp_path / "boot/efi/loader/loader.conf").unlink()
    assert chosen(resolve_next_boot_entry(menu_of(host))).id == f"{MACHINE}-{NEW}.conf"


# --- limits, and what cannot be read ------------------------------------------------------------


def test_oversized_entry_file_is_refused_with_reason(tmp_path):
    host = systemd_boot(tmp_path)
    place = f"/boot/efi/loader/entries/{MACHINE}-7.conf"
    host.write(place, b"#" * (64 * 1024 + 1))
    assert f"{place} is refused: it has more than 65536 bytes" in why(host)
    fine = fedora(tmp_path / "fedora")
    fine.write(f"/boot/loader/entries/{MACHINE}-7.conf", b"#" * (64 * 1024 + 1))
    assert "is refused" in why(fine)


def test_more_than_1000_entries_are_refused(tmp_path):
    for host in (fedora(tmp_path / "fedora"), systemd_boot(tmp_path / "esp", "/boot")):
        for number in range(1000):
            host.write(f"/boot/loader/entries/{number}.conf")
        assert why(host) == "loader/entries holds more than 1000 entries"


def test_entries_over_total_size_limit_are_refused(tmp_path):
    host = fedora(tmp_path)
    for number in range(65):
        host.write(f"/boot/loader/entries/{number}.conf", b"#" * 64 * 1024)
    assert why(host) == "loader/entries holds more than 4194304 bytes"


@pytest.mark.parametrize(
    ("make", "path"),
    [
        (fedora, "/boot/loader/entries"),
        (systemd_boot, "/boot/efi/loader/entries"),
        (systemd_boot, "/boot/efi/EFI/Linux"),
    ],
)
def test_unreadable_directory_is_not_treated_as_empty(tmp_path, make, path):
    host = make(tmp_path)
    shutil.rmtree(tmp_path / path.lstrip("/"), ignore_errors=True)
    host.write(path, "a file")
    assert why(host) == f"{path}: Not a directory"


def test_unreadable_efivars_is_not_treated_as_absent(tmp_path):
    host = systemd_boot(tmp_path)
    shutil.rmtree(tmp_path / EFIVARS.lstrip("/"))
    host.write(EFIVARS, "a file")
    assert "Not a directory" in why(host)
    (tmp_path / EFIVARS.lstrip("/")).unlink()
    (tmp_path / EFIVARS.lstrip("/")).symlink_to("efivars")
    assert "Too many levels of symbolic links" in why(host)


def test_entry_with_overlong_or_nul_path_is_skipped(tmp_path):
    host = systemd_boot(tmp_path)
    for name, path in (("long", "a" * 5000), ("odd", "a\0b")):
        host.write(f"/boot/efi/loader/entries/{name}.conf", f"linux /{path}\nsort-key a\n")
        assert isinstance(menu_path_to_host_path(host.host, f"/{path}"), Unknown)
    assert chosen(resolve_next_boot_entry(menu_of(host))).id == f"{MACHINE}-{NEW}.conf"


@pytest.mark.parametrize("path", ["/boot/grub/grub.cfg", "/boot/grub/custom.cfg"])
def test_oversized_menu_file_is_refused(tmp_path, path):
    host = separate_boot(tmp_path)
    host.write(path, b"#" * (1024 * 1024 + 1))
    assert "more than 1048576 bytes" in why(host)


def test_oversized_grubenv_is_refused(tmp_path):
    host = separate_boot(tmp_path)
    host.write("/boot/grub/grubenv", b"#" * (64 * 1024 + 1))
    assert "/boot/grub/grubenv is refused" in why(host)


@pytest.mark.parametrize(
    "path", ["/boot/efi/loader/loader.conf", f"{EFIVARS}/LoaderEntryDefault-{LOADER_VENDOR}"]
)
def test_unreadable_loader_setting_is_not_treated_as_absent(tmp_path, path):
    host = systemd_boot(tmp_path)
    place = tmp_path / path.lstrip("/")
    place.unlink(missing_ok=True)
    place.mkdir()
    assert "Is a directory" in why(host)


def test_non_utf16_efi_variable_is_not_treated_as_absent(tmp_path):
    host = systemd_boot(tmp_path)
    host.write(f"{EFIVARS}/LoaderEntryOneShot-{LOADER_VENDOR}", b"\7\0\0\0a")
    assert why(host) == f"{EFIVARS}/LoaderEntryOneShot-{LOADER_VENDOR}: it is not UTF-16"


ZFS = "1 0 0:24 / / rw - zfs rpool/ROOT/x rw\n2 1 0:30 / /boot rw - zfs bpool/BOOT/x rw\n"


@pytest.mark.parametrize(
    ("mounts", "path", "found"),
    [
        ("1 0 0:2 /@ / rw - btrfs a rw\n", "/@/boot/k", "/boot/k"),
        ("1 0 0:2 /@boot /boot rw - btrfs a rw\n", "/@boot/k", "/boot/k"),
        ("1 0 0:2 /@ /srv rw - btrfs a rw\n", "/@/boot/k", None),
        ("1 0 0:2 / / rw - ext4 a rw\n", "/@/boot/k", None),
        ("torn\n", "/@/boot/k", None),
        ("", "/@/boot/k", None),
        ("", "/k", "/boot/k"),
        ("", "/boot/k", "/boot/k"),
        ("", "(hd0)/k", None),
        (ZFS, "/BOOT/x@/k", "/boot/k"),
        (ZFS, "/ROOT/x@/boot/k", "/boot/k"),
        (ZFS, "/BOOT/y@/k", None),
    ],
)
def test_grub_path_is_mapped_to_host_path_through_mount_table(tmp_path, mounts, path, found):
    host = BootHost(tmp_path)
    host.write("/boot/k")
    host.write("/proc/self/mountinfo", mounts)
    answer = menu_path_to_host_path(host.host, path)
    assert isinstance(answer, Unknown) if found is None else answer == found
