"""Whole nodes that several tests share: two other boot loaders, and armed nodes with GRUB."""

from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import pytest

from tests.fakes import module_files
from tests.unit import boot_hosts
from tests.unit.boot_hosts import FEDORA_NEW, FEDORA_OLD, MACHINE
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import SOUND
from tests.unit.loaders.host_folder import UUID
from tests.unit.scenarios.node import NEW, OLD, Node, furnish, node
from tests.unit.workers.debian_host import ARGUMENTS, NEXT_BOOT
from trialboot.core.menus.grub import format_environment
from trialboot.core.menus.menu import BOOT_WORD, KNOWN_GOOD
from trialboot.core.menus.systemd_boot import LOADER_VENDOR
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import BootSetWithEntry, Failure
from trialboot.readers.hardware.devlink import read_devlink_firmware_versions

TOP: Final = f"gnulinux-simple-{UUID}"


def fedora(root: Path) -> Node:
    """Fedora: entries from /boot/loader/entries, and a saved default."""
    boot_hosts.fedora(root, saved_entry=f"{MACHINE}-{FEDORA_OLD}")
    host = furnish(Node(root, initrd="/boot/initramfs-{}.img"), FEDORA_OLD, FEDORA_NEW)
    host.boots(
        FEDORA_OLD,
        command_line=f"BOOT_IMAGE=(hd0,gpt2)/vmlinuz-{FEDORA_OLD} "
        "root=/dev/mapper/fedora-root ro rhgb quiet skew_tick=1",
    )
    host.look()
    saved = boot_hosts.block(saved_entry=f"{MACHINE}-{FEDORA_NEW}", boot_success="1")
    host.write("/boot/grub2/grubenv", saved)
    return host


def systemd_boot(root: Path) -> Node:
    """Debian with systemd-boot: the newest entry of the ESP, unless a setting says else."""
    selected = f"{MACHINE}-{OLD}.conf"
    boot_hosts.systemd_boot(root, LoaderEntryDefault=selected, LoaderEntrySelected=selected)
    esp = f"/boot/efi/{MACHINE}/{{0}}"
    host = Node(root, image=f"{esp}/linux", initrd=f"{esp}/initrd.img-{{0}}")
    furnish(host, OLD, NEW)
    line = (
        f"initrd=\\{MACHINE}\\{OLD}\\initrd.img-{OLD} root=UUID=a ro systemd.machine_id={MACHINE}"
    )
    host.boots(OLD, command_line=line)
    mounts = (root / "proc/self/mountinfo").read_text(encoding="utf-8")
    host.write("/proc/self/mountinfo", f"{mounts}40 1 8:9 / /boot/efi rw - vfat /dev/sda9 rw\n")
    host.look()
    boot_hosts.BootHost(root).efi(
        LoaderInfo="systemd-boot 257.9-1~deb13u1", LoaderEntrySelected=selected
    )
    (root / f"sys/firmware/efi/efivars/LoaderEntryDefault-{LOADER_VENDOR}").unlink()
    return host


def armed_node(root: Path, once: str = "", **brought: Any) -> tuple[Node, Trial]:
    """Make an armed node that was upgraded since: its known-good is the default of the menu."""
    host = node(root)
    trial = host.prove()
    host.install_next(**brought)
    put_ours_into_the_menu(host, trial, once)
    return host, trial


def put_ours_into_the_menu(host: Node, trial: Trial, once: str = "") -> None:
    """Do what 09_trialboot and the pin worker do: our entry first, and the saved default."""
    assert trial.known_good is not None
    fingerprint = trial.known_good.fingerprint
    ours = (
        "set trialboot_host_default='0'\n"
        f"menuentry 'trialboot: known-good' --id '{KNOWN_GOOD}' {{\n"
        f"\tlinux\t/trialboot/{fingerprint}/vmlinuz {ARGUMENTS} {BOOT_WORD}={fingerprint}\n"
        f"\tinitrd\t/trialboot/{fingerprint}/initrd.img\n}}\n"
    )
    place = host.root / "boot/grub/grub.cfg"
    menu = place.read_text().replace('default="0"', 'default="${saved_entry}"')
    cut = menu.index("menuentry 'Debian")
    host.write("/boot/grub/grub.cfg", menu[:cut] + ours + menu[cut:])
    values = {"saved_entry": KNOWN_GOOD, **({"next_entry": once} if once else {})}
    host.write("/boot/grub/grubenv", format_environment(values))


def armed_for_a_trial(root: Path) -> Node:
    host, trial = armed_node(root, once=TOP)
    host.decide(replace(trial, judged=SOUND))
    return host


def rolled_back_and_still_wanted(root: Path) -> Node:
    """The trial of NEW failed; the node runs its known-good, and packages still want NEW."""
    host, trial = armed_node(root)
    good = trial.known_good
    assert good is not None
    line = f"BOOT_IMAGE=/trialboot/{good.fingerprint}/vmlinuz {ARGUMENTS}"
    host.boots(OLD, boot=NEXT_BOOT, command_line=f"{line} {BOOT_WORD}={good.fingerprint}")
    wanted = host.look().wanted
    assert isinstance(wanted, BootSetWithEntry)
    bad = Failure(
        fingerprint=wanted.boot_set.fingerprint,
        release=NEW,
        why="checks failed: attachments",
        at="2026-01-02T11:00:00Z",
    )
    host.remember(flat_replace(trial, phase=Phase.RECOVERED, condemned=(bad,)))
    return host


MISSING: Final = [name for name in ("depmod",) if not module_files.program(name)]

OWN_DEVICES: Final = read_devlink_firmware_versions()

REQUIREMENTS: Final = [
    pytest.mark.skipif(bool(MISSING), reason="kmod is not installed: no kernel has its indexes"),
    pytest.mark.skipif(OWN_DEVICES != ((), ()), reason=f"devlink of this machine: {OWN_DEVICES}"),
]
