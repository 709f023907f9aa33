"""A whole GRUB menu on the ESP, where the installer leaves three lines that lead to another one.

Debian's signed GRUB reads EFI/debian/grub.cfg on its ESP. Somebody's tool writes that file with
grub-mkconfig, and kernel updates write /boot/grub/grub.cfg, which GRUB never reads again.
"""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from tests.vm.errors import CommandFailed
from tests.vm.hosts import HOSTS
from tests.vm.node import CONFIGURATION, Node

pytestmark = [pytest.mark.vm, pytest.mark.long]

HOST = HOSTS["grub-signed"]
MENU = "/boot/efi/EFI/debian/grub.cfg"
ROWS = ("boot loader", "one-shot", "default")


def rows(node: Node) -> dict[str, str]:
    """How doctor finds each subject."""
    found = json.loads(node.trialboot("doctor --json", check=False))
    return {row["subject"]: row["state"] for row in found["rows"]}


def test_arm_is_refused_when_grub_reads_separate_menu_on_esp(fresh: Node, package: Path) -> None:
    """S22: next, doctor and arm, before any reboot; then a reboot shows who is right."""
    good, new = fresh.good, fresh.newer
    assert len(fresh.read(MENU).splitlines()) == 3
    fresh.install_trialboot(package)
    before = rows(fresh)
    fresh.say(f"as installed, doctor says: {before}")
    assert before["boot loader"] == "fine"

    fresh.exec(f"grub-mkconfig -o {MENU}", timeout=300)
    fresh.install(f"linux-image-{new}")
    assert new in fresh.read("/boot/grub/grub.cfg")
    assert new not in fresh.read(MENU)
    fresh.say(f"the menu on the ESP has {good} alone; that of /boot/grub begins with {new}")
    told = fresh.trialboot("next --now --exit-code", check=False)
    after = rows(fresh)
    armed = fresh.exec("trialboot arm", check=False)
    for name, words in (("next", told), ("doctor", after), ("arm", armed)):
        fresh.say(f"{name}: {words}")
    fresh.reboot_into(good)
    fresh.say(f"rebooted: {good} runs, by the menu on the ESP")

    assert f"→ {new}" not in told
    assert [name for name in ROWS if after.get(name) != "fine"]
    assert armed.code != 0
    with pytest.raises(CommandFailed):
        fresh.exec(f"grep -x 'mode = \"armed\"' {CONFIGURATION}")
