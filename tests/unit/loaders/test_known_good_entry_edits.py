"""The known-good's entry is changed by others: it is told, and written again."""

import pytest

from tests.unit.loaders.efi_host import arm, uefi_node
from tests.unit.loaders.host_folder import SIMPLE
from tests.unit.loaders.machines import MAKERS, debian, fedora, of_debian, systemd_boot
from tests.unit.loaders.own_block_host import on_raid
from trialboot.core.errors import LoaderError
from trialboot.loaders import known_good_entry_edits
from trialboot.loaders.known_good_file import KNOWN_GOOD_FILE


def edits(machine):
    return known_good_entry_edits.find_foreign_edits_to_known_good(
        machine.host, machine.loader.state(), machine.files
    )


def change(file, before, after):
    text = file.read_text()
    assert before in text
    file.write_text(text.replace(before, after, 1))


def armed(make, root):
    machine = make(root)
    machine.pin()
    assert edits(machine) == ()
    return machine


@pytest.mark.parametrize("make", MAKERS)
@pytest.mark.parametrize(
    ("before", "after", "told"),
    [
        (" panic=10", " panic=10 mem=64M", "adds «mem=64M»"),
        (" panic=10", "", "lacks «panic=10»"),
        ("/vmlinuz", "/manifest.json", "starts /"),
        ("/initrd.img", "/firmware.cpio", "loads /"),
    ],
)
def test_edited_known_good_entry_is_reported_and_restored(tmp_path, make, before, after, told):
    machine = armed(make, tmp_path)
    written = machine.entry.read_text()
    for _ in range(2):  # a tool that does it again and again
        change(machine.entry, before, after)
        (edit,) = edits(machine)
        assert edit.startswith(f"its boot entry now {told}")
        machine.install()
        assert (edits(machine), machine.entry.read_text()) == ((), written)


def uefi_on_btrfs(root):
    """The menu's paths begin at the subvolume, and the one-shot is not in GRUB's own block."""
    node, _ = uefi_node(root)
    arm(node)
    file = root / "boot/grub/grub.cfg"
    file.write_text(
        file.read_text().replace("\t/", "\t/@rootfs/boot/").replace(" /t", " /@rootfs/boot/t")
    )
    return of_debian(node)


def raid(root):
    """The one-shot is in a block of ours on another partition."""
    node, grub = on_raid(root)
    grub.boot_once(SIMPLE)
    return of_debian(node)


@pytest.mark.parametrize("make", [uefi_on_btrfs, raid])
def test_edits_to_known_good_entry_are_detected_on_btrfs_and_raid(tmp_path, make):
    machine = make(tmp_path)
    assert edits(machine) == ()
    change(machine.entry, " panic=10 trialboot", " panic=10 mem=64M trialboot")
    assert edits(machine) == ("its boot entry now adds «mem=64M»",)


@pytest.mark.parametrize("make", MAKERS)
def test_whitespace_and_comment_changes_are_not_reported_as_edits(tmp_path, make):
    machine = armed(make, tmp_path)
    change(machine.entry, " panic=10", "   panic=10")
    change(machine.entry, "linux", "# by hand\nlinux")
    assert edits(machine) == ()


@pytest.mark.parametrize(
    ("make", "line", "told"),
    [
        (debian, "chainloader /x\n\tlinux", "has «chainloader /x»"),
        (debian, "chainloader token=x\n\tlinux", "has «chainloader token=***»"),
        (debian, "initrd /x\n\tinitrd /y\n\tlinux", "is not understood: it names more than one"),
        (debian, "devicetree /x\n\tlinux", "loads the device tree /x"),
        (fedora, "devicetree /x\nlinux", "loads the device tree /x"),
        (systemd_boot, "devicetree /x\nlinux", "loads the device tree /boot/efi/x"),
    ],
)
def test_line_added_to_known_good_entry_is_reported_and_removed(tmp_path, make, line, told):
    machine = armed(make, tmp_path)
    if make is debian:
        change(machine.entry, "linux\t/trialboot", f"{line}\t/trialboot")
    else:
        change(machine.entry, "linux", line)
    assert edits(machine)[0].startswith(f"its boot entry now {told}")
    machine.install()
    assert edits(machine) == ()


COPY = """\
menuentry 'mine' $menuentry_id_option 'trialboot-known-good' {
	linux /vmlinuz-6.12.117-amd64 ro
}
"""


def test_entry_that_shadows_known_good_is_reported_and_removed(tmp_path):
    machine = armed(debian, tmp_path)
    change(machine.entry, "menuentry 'trialboot", f"{COPY}menuentry 'trialboot")
    assert edits(machine)[0] == "its boot entry now starts /vmlinuz-6.12.117-amd64"
    machine.install()
    assert edits(machine) == ()


def test_install_fails_if_grub_mkconfig_emits_duplicate_known_good_id(tmp_path):
    machine = debian(tmp_path, spoil=("menuentry 'trialboot", f"{COPY}menuentry 'trialboot"))
    before = (tmp_path / "boot/grub/grub.cfg").read_bytes()
    with pytest.raises(
        LoaderError, match="not as it was kept, its boot entry now starts /vmlinuz"
    ):
        machine.install()
    assert (tmp_path / "boot/grub/grub.cfg").read_bytes() == before


@pytest.mark.parametrize(
    ("before", "after", "told"),
    [
        (" panic=10", " panic=10 mem=64M", "now adds «mem=64M»"),
        ("/vmlinuz", "/other", "now names other files"),
        ("KERNEL=", "KERNEL='", "no longer describes the known-good"),
        ("KERNEL=", "DEVICETREE='a\nKERNEL=", "no longer describes the known-good"),
        ("KERNEL=", "THING=", "no longer describes the known-good"),
        ("KERNEL=", ". /etc/mine\nKERNEL=", "now has «. /etc/mine»"),
        ("KERNEL=", "export token=x\nKERNEL=", "now has «export token=***»"),
    ],
)
def test_edited_known_good_sh_is_reported_and_restored(tmp_path, before, after, told):
    machine = armed(debian, tmp_path)
    written = machine.host.path(KNOWN_GOOD_FILE).read_text()
    change(machine.host.path(KNOWN_GOOD_FILE), before, after)
    assert edits(machine) == (f"{KNOWN_GOOD_FILE} {told}",)
    machine.install()
    assert (edits(machine), machine.host.path(KNOWN_GOOD_FILE).read_text()) == ((), written)


def test_missing_boot_store_file_is_not_reported_as_edit(tmp_path):
    machine = armed(debian, tmp_path)
    machine.host.path(machine.files.kernel).unlink()
    assert edits(machine) == ()


def test_no_edits_are_reported_if_menu_has_no_known_good_entry(tmp_path):
    machine = debian(tmp_path)
    machine.kept()
    assert edits(machine) == ()
