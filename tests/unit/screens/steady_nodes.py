"""Steady nodes with a known-good, from which the stories of the screens start."""

from pathlib import Path

from tests.fakes.folder import write
from tests.unit.loaders.host_folder import UUID
from tests.unit.scenarios.node import NEW, OLD
from tests.unit.screens.life import Life, life
from tests.unit.screens.verdicts import (
    SOUND,
)
from trialboot.core.loaders.grub import format_environment
from trialboot.core.verify.verdict import Verdict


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


def observed_update(root: Path, verdict: Verdict) -> Life:
    """Return an observing node that has booted a new kernel, and got this verdict."""
    node = life(root)
    write(root, "/etc/grub.d/09_trialboot").chmod(0o755)
    node.judge(SOUND)
    node.upgrade(NEW)
    node.observe_changes()
    node.restart()
    node.judge(verdict)
    return node


def rolled_back(root: Path, verdict: Verdict) -> Life:
    """Return an armed node that has recovered from a new kernel with this verdict."""
    node = steady_with_a_known_good(root)
    node.second_trial = True
    node.upgrade(NEW)
    node.observe_changes()
    for each in (verdict, SOUND):
        node.restart()
        node.judge(each)
    return node
