"""Entries that load a device tree, in each kind of menu."""

import pytest

from tests.unit.core.menus.menus import menu_of as grub_menu
from trialboot.core.architecture import ARCHITECTURES
from trialboot.core.menus.bls import EntryFile
from trialboot.core.menus.blscfg import build_blscfg_entries
from trialboot.core.menus.systemd_boot import EntrySelectionSettings, build_menu

FILE = "title a\nlinux /l\ninitrd /i\ndevicetree /dtb-6.1\noptions ro\n"


def by_grub(body):
    (entry,) = grub_menu(f"menuentry 'a' {{\n{body}}}\n").entries
    return entry


@pytest.mark.parametrize(
    "body",
    [
        "linux /l ro\n initrd /i\n devicetree /dtb-6.1\n",
        "devicetree /first\n devicetree (${root})/dtb-6.1\n linux /l ro\n",
    ],
)
def test_last_devicetree_command_wins_wherever_linux_command_is(body):
    entry = by_grub(body)
    assert (entry.devicetree, entry.uncertainty) == ("/dtb-6.1", "")
    assert entry.files[-1] == "/dtb-6.1"


def test_devicetree_path_with_boot_time_variable_is_marked_uncertain():
    assert (
        "which device tree" in by_grub("linux /l ro\n devicetree /${grub_cpu}.dtb\n").uncertainty
    )


def test_devicetree_command_without_argument_clears_device_tree():
    entry = by_grub("devicetree /first\n devicetree\n linux /l ro\n")
    assert (entry.devicetree, entry.uncertainty) == ("", "")


def test_devicetree_key_of_bls_entry_is_parsed():
    (entry,) = build_blscfg_entries([EntryFile(name="a.conf", text=FILE)], {})
    assert (entry.devicetree, entry.uncertainty) == ("/dtb-6.1", "")
    (entry,) = build_menu(
        [EntryFile(name="a.conf", text=FILE)], [], EntrySelectionSettings()
    ).entries
    assert (entry.devicetree, entry.uncertainty) == ("/boot/dtb-6.1", "")


def test_systemd_boot_menu_omits_entries_of_other_architectures():
    texts = {name: f"linux /l\narchitecture {name}\n" for name in ("x64", "AA64")}
    files = [EntryFile(name=f"{name}.conf", text=text) for name, text in texts.items()]
    shown = build_menu(
        files, [], EntrySelectionSettings(architecture=ARCHITECTURES["aarch64"].efi)
    ).entries
    assert [entry.id for entry in shown] == ["aa64.conf"]
