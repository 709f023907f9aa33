"""GRUB itself, with the environment block that we write on a host with boot entries.

Debian's GRUB makes no menu from such entries, and `fallback` takes numbers there, not ids. Here
the menu has both as Fedora's GRUB makes them.
"""

import re
from pathlib import Path

import pytest

from tests.host.grub_emulator import printed_by_grub
from tests.unit.boot_hosts import FEDORA_CFG, FEDORA_NEW, BootHost, controlled_fedora
from tests.unit.loaders.bls_host import NEW, install
from trialboot.core.menus.menu import KNOWN_GOOD, Menu

# A kernel that is there is started. Where it is not, the entry ends, as after the real command.
# The emulator writes no files of its host, and has no disk to search.
COMMANDS = """\
function save_env { true; }
function search { true; }
function linux {
  if [ -s "(host)%s$1" ]; then
    echo "+linux" "$chosen"
    halt
  fi
}
terminal_output console
"""


def menu_of(host: BootHost, menu: Menu) -> str:
    entries = "".join(
        f"menuentry '{entry.title}' --id {entry.id} {{\n linux {entry.kernel}\n}}\n"
        for entry in menu.entries
        if entry.kernel
    )
    ((place,),) = [entry.place for entry in menu.entries if entry.id == KNOWN_GOOD]
    as_number = f'if [ "${{fallback}}" = {KNOWN_GOOD} ]; then\n set fallback={place}\nfi\n'
    boot = host.root / "boot"
    listed = FEDORA_CFG.replace("insmod blscfg\nblscfg\n", entries)
    return f"{COMMANDS % boot}{listed}{as_number}set timeout=0\n"


def booted(host: BootHost, menu: Menu) -> list[str]:
    """Start GRUB on the host's own environment block; give the entries that it has started."""
    folder = host.root / "boot/grub2"
    (folder / "grub.cfg").write_text(menu_of(host, menu), encoding="utf-8")
    return re.findall(r"\+linux (\S+)", printed_by_grub(folder))


@pytest.mark.parametrize("is_there", [True, False])
def test_grub_falls_back_to_known_good_if_candidate_kernel_is_missing(
    tmp_path: Path, *, is_there: bool
) -> None:
    host = controlled_fedora(tmp_path)
    loader = install(host)
    loader.make_default(KNOWN_GOOD)
    loader.boot_once(NEW)
    menu = loader.state()
    if not is_there:
        (tmp_path / f"boot/vmlinuz-{FEDORA_NEW}").unlink()
    assert booted(host, menu) == [NEW if is_there else KNOWN_GOOD]
    loader.clear_one_shot()
    assert booted(host, menu) == [KNOWN_GOOD]
