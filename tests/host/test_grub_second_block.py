"""GRUB's emulator boots what we read, also with one-shots in its second environment block."""

import re
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from tests.host.grub_emulator import PRINT, printed_by_grub
from tests.unit.boot_hosts import FEDORA_CFG
from trialboot.core.menus.grub import format_environment
from trialboot.core.menus.menu import Menu, ResolvedEntry, resolve_next_boot_entry
from trialboot.loaders.menu_files import read_menu

_BEGIN, _END = (FEDORA_CFG.index(text) for text in ('if [ "${env_block}" ]', "if [ x"))
HEADER = f"load_env\n{FEDORA_CFG[_BEGIN:_END]}set timeout=0\n"
ENTRIES = "".join(
    f"menuentry {name} --id {name} {{\n linux /{name}\n halt\n}}\n"
    for name in ("one", "two", "three")
)


@pytest.mark.parametrize(
    ("file", "second"),
    [
        ({"saved_entry": "two"}, {"next_entry": "three"}),
        ({"saved_entry": "two"}, {}),
        ({"saved_entry": "two"}, {"saved_entry": "three"}),
        ({"next_entry": "two"}, {"other": "x"}),
        ({"next_entry": "two"}, {"next_entry": ""}),
        ({"saved_entry": "two"}, None),
    ],
)
def test_prediction_with_two_environment_blocks_matches_real_grub(
    tmp_path: Path, file: dict[str, str], second: dict[str, str] | None
) -> None:
    folder, disk = tmp_path / "boot/grub", tmp_path / "dev/sda"
    for place in (folder, disk.parent, tmp_path / "proc/self"):
        place.mkdir(parents=True)
    (folder / "grub.cfg").write_text(HEADER + ENTRIES, encoding="utf-8")
    (folder / "grubenv").write_bytes(format_environment({**file, "env_block": "512+1"}))
    block = bytes(512) if second is None else format_environment(second)[:512]
    disk.write_bytes(bytes(512 * 512) + block + bytes(512 * 512))
    (tmp_path / "proc/self/mountinfo").write_text("1 0 0:25 / / rw - btrfs /dev/sda rw\n")
    menu = read_menu(folder_host(tmp_path))
    assert isinstance(menu, Menu), menu
    answer = resolve_next_boot_entry(menu)
    assert isinstance(answer, ResolvedEntry)
    assert booted(folder, disk) == f"+linux {answer.entry.kernel}"


def booted(folder: Path, disk: Path) -> str:
    """Return what GRUB's default entry prints."""
    menu = folder / "grub.cfg"
    menu.write_text(f"{PRINT}set root=hd0\n{menu.read_text()}", encoding="utf-8")
    devices = folder / "device.map"
    devices.write_text(f"(hd0) {disk}\n", encoding="utf-8")
    return "\n".join(re.findall(r"\+linux /\w+", printed_by_grub(folder, "-m", devices)))
