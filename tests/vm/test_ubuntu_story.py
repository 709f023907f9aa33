"""Menus of Ubuntu: cloud images, whose GRUB first starts a kernel without its initrd, and ZFS."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from tests.vm import hosts, loaderfiles, stories
from tests.vm.hosts import HOSTS
from tests.vm.image import Image
from tests.vm.matrix import kernel_starts
from tests.vm.node import Node, Say

pytestmark = [pytest.mark.vm, pytest.mark.long]

HOST = HOSTS["ubuntu-forms"]
SETTING = "/etc/default/grub.d/40-force-partuuid.cfg"
SET = f"""\
echo "export GRUB_FORCE_PARTUUID=$(findmnt -n -o PARTUUID /)" > {SETTING}
update-grub
"""
# A disarm leaves the kept boot sets.
BOOT_FILES = "find /boot -path /boot/trialboot -prune -o -type f -exec sha256sum {} + | sort"
ZFS_FORMS = """\
echo "export GRUB_ZFS_DATASET=rpool/ROOT/ubuntu_x1" > /etc/default/grub.d/40-zfs.cfg
update-grub
"""


def starts_since(node: Node, told: int) -> list[str]:
    """Tell which entry each kernel was started by, from a place of the console on."""
    return [start.split()[1] for start in kernel_starts(node.serial()[told:])]


def panic_once(node: Node) -> None:
    """Let the candidate panic before userspace, and see the known-good come back."""
    stories.repair_cni(node)
    # Before userspace forgets that GRUB has tried.
    stories.spoil_start(node, "local-fs.target", '/bin/sh -c "echo c > /proc/sysrq-trigger"')
    stories.upgrade(node)
    told = len(node.serial())
    node.reboot_into(node.good, timeout=600)
    assert starts_since(node, told) == ["candidate", "known-good"]
    node.say("GRUB has started the candidate once, and then the known-good")
    node.wait_phase("recovered")
    assert loaderfiles.pending(node) == {}


def retry_without_panic(node: Node) -> str:
    """Try the candidate again, without a panic, until it is blessed; return its command line."""
    node.exec("systemctl disable spoiler.service")
    node.trialboot("retry")
    node.wait_armed()
    stories.reboot_into_trial(node)
    on_trial = node.command_line()
    stories.wait_blessed(node)
    loaderfiles.assert_default_is_whole(node, node.newer)
    assert loaderfiles.pending(node) == {}
    node.reboot_into(node.newer)
    assert "trialboot.boot=" in node.command_line()
    return on_trial


def test_host_without_initrd_rolls_back_after_panic_and_blesses_fixed_retry(
    fresh: Node, package: Path
) -> None:
    """The menu would repeat a failed one-shot, but has forgotten by then which one it was."""
    fresh.exec(SET, timeout=300)
    fresh.reboot()
    assert "panic=-1" in fresh.command_line()
    fresh.say("the kernel has come up without an initrd")
    fresh.set_up(package)
    assert fresh.known_good_entry()["INITRDS"] == ""
    panic_once(fresh)
    assert "panic=-1" in retry_without_panic(fresh)
    fresh.say("blessed, and the known-good entry boots without an initrd")


def test_zfs_style_grub_menu_supports_trials_and_is_restored_on_disarm(
    fresh: Node, package: Path
) -> None:
    fresh.exec(ZFS_FORMS, timeout=300)
    fresh.reboot()
    assert "History for Ubuntu" in fresh.read("/boot/grub/grub.cfg")
    before = fresh.exec(BOOT_FILES).stdout
    fresh.set_up(package)
    stories.disarm(fresh)
    fresh.trialboot("doctor --unset panic")
    assert fresh.exec(BOOT_FILES).stdout.splitlines() == before.splitlines()
    fresh.say("armed and disarmed: /boot is as it was")
    fresh.trialboot("doctor --set panic")
    fresh.trialboot("arm")
    fresh.wait_state("armed again", lambda s: s["pinned"] and s["phase"] == "steady")
    panic_once(fresh)
    retry_without_panic(fresh)
    stories.disarm(fresh)
    fresh.reboot_into(fresh.newer)
    assert "trialboot.boot=" not in fresh.command_line()
    fresh.say("disarmed, and started by the menu's own entry")


def test_host_is_not_armed_while_grub_force_partuuid_causes_initrd_fallback(
    image: Image, package: Path, tmp_path: Path, say: Say
) -> None:
    """The driver of a virtio disk is a module, which is in the initrd."""
    hardware = replace(HOST, nvme=False).hardware()
    with Node(image, tmp_path / "node", say, hosts.disks(HOST, image), hardware) as node:
        node.boot()
        node.exec(SET, timeout=300)
        told = len(node.serial())
        node.reboot()
        assert len(starts_since(node, told)) == 2
        assert "Unable to mount root fs" in node.serial()
        say("started twice: without an initrd it found no root file system")
        node.arm(package)
        state = node.wait_state(
            "what is in the way is told", lambda s: "GRUB_FORCE_PARTUUID" in str(s["next"])
        )
        assert not state["pinned"]
        say(f"trialboot says: {state['next']['unknown']}")
        node.exec(f"rm {SETTING} && update-grub", timeout=300)
        told = len(node.serial())
        node.reboot()
        assert len(starts_since(node, told)) == 1
        node.wait_state("the running kernel is the known-good", lambda s: s["pinned"])
        say("without the setting it starts once, and is armed")
