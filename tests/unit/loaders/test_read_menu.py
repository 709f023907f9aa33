"""The boot menu as it lies on a host."""

from itertools import pairwise

import pytest

from tests.fakes.folder import folder_host
from tests.unit.answers import known
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.menu import resolve_next_boot_entry
from trialboot.loaders.menu_files import menu_path_to_host_path, read_menu

ASKS = 'if [ "$next_entry" ]; then set default="$next_entry"; else set default=0; fi\n'
MENU = f"load_env\n{ASKS}menuentry 'a' --id a {{\n linux /vmlinuz ro\n}}\n"


def host_with(root, **files):
    (root / "boot/grub").mkdir(parents=True)
    for name, content in files.items():
        (root / "boot/grub" / name.replace("_", ".")).write_text(content, encoding="utf-8")
    return folder_host(root)


def test_read_error_names_file_and_errno(tmp_path):
    host = host_with(tmp_path, grub_cfg=MENU)
    (tmp_path / "boot/grub/grubenv").mkdir()
    assert read_menu(host) == Unknown("/boot/grub/grubenv: Is a directory (errno 21)")
    (tmp_path / "boot/grub/grubenv").rmdir()
    (tmp_path / "boot/grub/grub.cfg").unlink()
    (tmp_path / "boot/grub/grub.cfg").mkdir()
    assert read_menu(host) == Unknown("/boot/grub/grub.cfg: Is a directory (errno 21)")


CUSTOM = """\
if [ -f  ${config_directory}/custom.cfg ]; then
  source ${config_directory}/custom.cfg
elif [ -z "${config_directory}" -a -f  $prefix/custom.cfg ]; then
  source $prefix/custom.cfg
fi
"""


def test_default_set_in_custom_cfg_takes_effect(tmp_path):
    menu = read_menu(host_with(tmp_path, grub_cfg=MENU + CUSTOM, custom_cfg="set default=1\n"))
    assert menu.default_spec == "1"


SUSE = 'if [ -f "/.snapshots/x.cfg" ]; then\n  source "/.snapshots/x.cfg"\nfi\n'


def test_entries_from_sourced_file_outside_boot_are_read(tmp_path):
    host = host_with(tmp_path, grub_cfg=MENU + SUSE)
    for entries in (["a"], ["a", "b"]):
        menu = known(read_menu(host))
        assert [entry.id for entry in menu.entries] == entries
        (tmp_path / ".snapshots").mkdir(exist_ok=True)
        (tmp_path / ".snapshots/x.cfg").write_text("menuentry b {\n true\n}\n", encoding="utf-8")


# As grub2-snapper-plugin writes them.
SNAPSHOT = """
  if [ -f "/.snapshots/{0}/snapshot/boot/grub2/grub.cfg" ]; then
    snapshot_found=true
    saved_subvol=$btrfs_subvol
    menuentry  " SLES15-SP6 (6.4.0,2024-05-0{0})" "/.snapshots/{0}/snapshot" "@/.snapshots/{0}" {{
        btrfs_subvol="$3"
        extra_cmdline="rootflags=subvol=$3"
        export extra_cmdline
        configfile "$2/boot/grub2/grub.cfg"
        btrfs_subvol=$saved_subvol
    }}
  fi
"""


def test_many_snapper_snapshot_files_are_read_without_changing_default(tmp_path):
    host = host_with(tmp_path, grub_cfg=MENU + SUSE)
    names = [f"/.snapshots/{number}/grub-snapshot.cfg" for number in range(60)]
    lines = "".join(f'if [ -f "{n}" ]; then\n  source "{n}"\nfi\n' for n in names)
    for number, name in enumerate(names):
        place = tmp_path / name[1:]
        place.parent.mkdir(parents=True)
        place.write_text(SNAPSHOT.format(number), encoding="utf-8")
    (tmp_path / ".snapshots/x.cfg").write_text(
        f'if [ -z "$extra_cmdline" ]; then\n  submenu "Start from a snapshot" {{\n{lines}'
        '    if [ x$snapshot_found != xtrue ]; then\n      submenu "Not Found" { true; }\n'
        "    fi\n  }\nfi\n",
        encoding="utf-8",
    )
    menu = known(read_menu(host))
    assert len(menu.entries) == 61
    answer = resolve_next_boot_entry(menu)
    assert answer.entry.id == "a"


def test_more_than_200_sourced_files_are_refused(tmp_path):
    names = [f"/boot/grub/{number}.cfg" for number in range(220)]
    host = host_with(tmp_path, grub_cfg=f"{MENU}source {names[0]}\n")
    for name, following in pairwise(names):
        (tmp_path / name[1:]).write_text(f"source {following}\n", encoding="utf-8")
    assert read_menu(host) == Unknown("/boot/grub/grub.cfg sources more than 200 files")


def test_sourced_files_over_total_size_limit_are_refused(tmp_path):
    host = host_with(tmp_path, grub_cfg=f"{MENU}source /boot/grub/a\nsource /boot/grub/b\n")
    for name in ("a", "b"):
        (tmp_path / "boot/grub" / name).write_text("#" * 600_000, encoding="utf-8")
    menu = read_menu(host)
    assert isinstance(menu, Unknown)
    assert "what it sources have more than" in menu.why


def test_menu_is_unknown_on_host_with_proxmox_boot_tool(tmp_path):
    host = host_with(tmp_path, grub_cfg=MENU)
    (tmp_path / "etc/kernel").mkdir(parents=True)
    (tmp_path / "etc/kernel/proxmox-boot-uuids").write_text("7B07-0071\n", encoding="utf-8")
    menu = read_menu(host)
    assert isinstance(menu, Unknown)
    assert "proxmox-boot-tool gives GRUB another menu" in menu.why


def on_disk(name, uuid):
    find = f"search --no-floppy --fs-uuid --set=root {uuid}"
    return f"menuentry '{name}' {{\n {find}\n linux /vmlinuz ro\n}}\n"


@pytest.mark.parametrize(("own", "uncertain"), [("", ["b"]), ("1", ["b"]), ("2", ["a"])])
def test_entry_of_another_installation_is_marked_uncertain(tmp_path, own, uncertain):
    host = host_with(tmp_path, grub_cfg=on_disk("a", "1") + on_disk("b", "2"))
    (tmp_path / "proc/self").mkdir(parents=True)
    mounts = "1 0 8:2 / / rw - ext4 /dev/sda2 rw\n"
    (tmp_path / "proc/self/mountinfo").write_text(mounts, encoding="utf-8")
    if own:
        (tmp_path / "run/udev/data").mkdir(parents=True)
        (tmp_path / "run/udev/data/b8:2").write_text(f"E:ID_FS_UUID={own}\n", encoding="utf-8")
    menu = read_menu(host)
    assert [entry.id for entry in menu.entries if entry.uncertainty] == uncertain


@pytest.mark.parametrize(
    ("boot", "kernel"),
    [
        ("", "/vmlinuz"),
        ("2 1 8:2 /boot /boot rw - ext4 /dev/sda2 rw\n", "/vmlinuz"),
        ("2 1 8:3 / /boot rw - ext4 /dev/sda3 rw\n", "/boot/vmlinuz"),
    ],
)
def test_vmlinuz_in_both_root_and_boot_resolves_to_filesystem_that_holds_boot(
    tmp_path, boot, kernel
):
    """Ubuntu leaves an old /vmlinuz behind; an administrator's entry may name it."""
    host = host_with(tmp_path)
    (tmp_path / "proc/self").mkdir(parents=True)
    mounts = f"1 0 8:2 / / rw - ext4 /dev/sda2 rw\n{boot}"
    (tmp_path / "proc/self/mountinfo").write_text(mounts, encoding="utf-8")
    (tmp_path / "boot/vmlinuz").touch()
    (tmp_path / "vmlinuz").touch()
    assert menu_path_to_host_path(host, "/vmlinuz") == kernel
