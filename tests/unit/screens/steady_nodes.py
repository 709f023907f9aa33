"""Steady nodes with a known-good, from which the stories of the screens start."""

from dataclasses import replace
from pathlib import Path

from tests.fakes.folder import write
from tests.unit.core.trial.faults import worse_by
from tests.unit.loaders.host_folder import UUID
from tests.unit.scenarios.node import ICE, NEW, OLD
from tests.unit.screens.life import Life, life
from tests.unit.screens.verdicts import (
    SOUND,
)
from trialboot.core.menus.grub import format_environment
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.verdict import Verdict
from trialboot.writers import doctor_setting_files


def steady_with_a_known_good(root: Path) -> Life:
    node = life(root)
    node.judge(SOUND)
    node.arm()
    node.judge(SOUND)
    return node


def set_up_as_in_the_readme(root: Path) -> Life:
    """Install and arm a host that has its distribution's kernel arguments."""
    node = life(root, arguments="")
    node.judge(SOUND)
    doctor_setting_files.write_drop_in(node.host, DoctorSetting.PANIC)
    node.menu(OLD)
    node.observe_changes()
    node.arm()
    node.judge(SOUND)
    return node


def steady_after_the_readme(root: Path) -> Life:
    """The node was set up as in the README, and rebooted once."""
    node = set_up_as_in_the_readme(root)
    node.restart()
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
    node = set_up_as_in_the_readme(root)
    node.second_trial = True
    node.upgrade(NEW)
    node.observe_changes()
    for each in (verdict, SOUND):
        node.restart()
        node.judge(each)
    return node


def armed_with_the_rest_of_a_failed_update(root: Path) -> Life:
    """One run of apt has brought a kernel and firmware, and the NIC was lost in their trial."""
    node = set_up_as_in_the_readme(root)
    node.second_trial = True
    node.install_firmware({ICE: "bad ice"})
    node.upgrade(NEW)
    node.observe_changes()
    for each in (replace(worse_by("link eth0 (ice) is gone"), in_doubt=False), SOUND):
        node.restart()
        node.judge(each)
    return node
