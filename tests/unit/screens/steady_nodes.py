"""Steady nodes with a known-good, from which the stories of the screens start."""

from pathlib import Path

from tests.unit.loaders.host_folder import UUID
from tests.unit.scenarios.node import NEW, OLD
from tests.unit.screens.life import Life, life
from tests.unit.screens.verdicts import (
    SOUND,
)
from trialboot.core.loaders.grub import format_environment


def steady_with_a_known_good(root: Path) -> Life:
    node = life(root)
    node.judge(SOUND)
    node.arm()
    node.judge(SOUND)
    return node


def steady_with_somebodys_one_shot(root: Path) -> Life:
    """Somebody ran grub-reboot for the host's own entry of the kernel that runs."""
    node = steady_with_a_known_good(root)
    node.install_kernel(NEW)
    node.menu(NEW)
    advanced = f"gnulinux-advanced-{UUID}>gnulinux-{OLD}-advanced-{UUID}"
    values = {"saved_entry": "trialboot-known-good", "next_entry": advanced}
    node.write("/boot/grub/grubenv", format_environment(values))
    node.observe_changes()
    return node
