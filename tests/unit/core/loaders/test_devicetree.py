"""Entries that load a device tree, in each kind of menu."""

import pytest

from tests.unit.core.loaders.menus import menu_of as grub_menu
from trialboot.core.architecture import ARCHITECTURES
from trialboot.core.loaders.bls import EntryFile
from trialboot.core.loaders.blscfg import blscfg_entries
from trialboot.core.loaders.systemd_boot import Choices, menu_of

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
def test_grub_loads_the_last_one_whichever_kernel_it_starts(body):
    entry = by_grub(body)
    assert (entry.devicetree, entry.doubt) == ("/dtb-6.1", "")
    assert entry.files[-1] == "/dtb-6.1"


def test_one_that_the_boot_names_is_in_doubt():
    assert "which device tree" in by_grub("linux /l ro\n devicetree /${grub_cpu}.dtb\n").doubt


def test_one_without_a_name_takes_it_back():
    entry = by_grub("devicetree /first\n devicetree\n linux /l ro\n")
    assert (entry.devicetree, entry.doubt) == ("", "")


def test_boot_entries_name_theirs():
    (entry,) = blscfg_entries([EntryFile(name="a.conf", text=FILE)], {})
    assert (entry.devicetree, entry.doubt) == ("/dtb-6.1", "")
    (entry,) = menu_of([EntryFile(name="a.conf", text=FILE)], [], Choices()).entries
    assert (entry.devicetree, entry.doubt) == ("/boot/dtb-6.1", "")


def test_systemd_boot_shows_the_entries_of_its_own_architecture():
    texts = {name: f"linux /l\narchitecture {name}\n" for name in ("x64", "AA64")}
    files = [EntryFile(name=f"{name}.conf", text=text) for name, text in texts.items()]
    shown = menu_of(files, [], Choices(architecture=ARCHITECTURES["aarch64"].efi)).entries
    assert [entry.id for entry in shown] == ["aa64.conf"]
