"""Bad firmware for the only uplink, with Linux's e100, Debian's packages and default settings.

Once the node is armed, nobody changes anything but by apt and reboot. A guest cannot apply
microcode, so the story only compares what trialboot and iucode_tool find in the initrd.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.vm import real_driver, stories
from tests.vm.machine import Hardware
from tests.vm.node import Node, Say
from tests.vm.real_driver import FILE, SEEN_IN_INITRD

pytestmark = [pytest.mark.vm, pytest.mark.long]

PACKAGED = f"/lib/firmware/{FILE}"
KERNEL_SAYS = f'Firmware "{FILE}" has wrong size 500'
LEFT_BEHIND = "gets the known-good's version instead"


@pytest.fixture
def node(package: Path, tmp_path: Path, say: Say) -> Iterator[Node]:
    """An armed node that runs its known-good."""
    hardware = Hardware(card="i82551")
    with Node(real_driver.build(), tmp_path / "node", say, hardware=hardware) as made:
        made.poll_seconds = 5
        made.boot()
        made.arm(package, 'mode = "armed"\n')
        stories.wait_accepted(made, made.good)
        yield made


def test_bad_firmware_is_named_left_behind_and_replaced(node: Node) -> None:
    good = node.sha256(PACKAGED)
    _roll_back_bad_firmware(node, good)
    _keep_kernel_despite_bad_package(node, good)
    _keep_mended_firmware(node, good)
    assert (node.starts_of(node.good), node.starts_of(node.newer)) == (3, 3)
    assert len(node.trial()["condemned"]) == 1


def _roll_back_bad_firmware(node: Node, good: str) -> None:
    stories.upgrade(node, "/srv/repo/firmware-misc-nonfree_*bad_all.deb")
    _wait_for_one_shot(node, f"/boot/vmlinuz-{node.good}")
    trial = stories.reboot_into_trial(node, node.good)
    node.wait_release(node.good, trial, timeout=1200)
    stories.recover(node)
    assert KERNEL_SAYS in _screen(node, "why")
    assert not node.trial()["condemned"][0].get("in_doubt")
    _assert_runs_with(node, good)


def _keep_kernel_despite_bad_package(node: Node, good: str) -> None:
    stories.upgrade(node, f"linux-image-{node.newer} intel-microcode")
    _wait_for_one_shot(node, "/boot/trialboot/")
    assert LEFT_BEHIND in _screen(node, "next")
    listed = node.exec(f"iucode_tool -s 0x106a5 -l -tr /boot/initrd.img-{node.newer}").stdout
    (revision,) = re.findall(r"rev (0x\w+)", listed)
    kernel, microcode = node.record("/run/trialboot/outlook.json")["parts"]
    assert kernel.startswith(f"kernel {node.newer} ")
    assert microcode == f"microcode 06-1a-05 {int(revision, 16):#x}"

    stories.reboot_into_trial(node)
    stories.wait_accepted(node)
    _assert_runs_with(node, good)
    assert LEFT_BEHIND in _screen(node, "status")
    assert node.sha256(PACKAGED) != good
    assert PACKAGED not in node.exec("dpkg --verify firmware-misc-nonfree", check=False).stdout

    node.say("an ordinary reboot on probation")
    _wait_for_one_shot(node, "/boot/trialboot/")
    node.reboot_into(node.newer)
    node.wait_sound()
    assert node.state()["phase"] == "steady"
    _assert_runs_with(node, good)


def _keep_mended_firmware(node: Node, good: str) -> None:
    stories.upgrade(node, "firmware-misc-nonfree")
    _wait_for_one_shot(node, f"/boot/vmlinuz-{node.newer}")
    mended, candidate = node.sha256(PACKAGED), node.trial()["candidate"]["boot_set"]
    assert mended != good
    stories.reboot_into_trial(node)
    stories.wait_accepted(node)
    assert node.trial()["known_good"] == candidate
    _assert_runs_with(node, mended)
    assert LEFT_BEHIND not in _screen(node, "status")
    assert node.wait_until(lambda: "candidate" not in node.read("/boot/grub/grub.cfg"), 120)


def _wait_for_one_shot(node: Node, kernel: str) -> None:
    node.wait_state(f"a one-shot for {kernel}", lambda _: node.once_kernel().startswith(kernel))


def _assert_runs_with(node: Node, firmware: str) -> None:
    """Check the initrd's file, and that the driver took the one that it loaded later."""
    assert node.sha256(SEEN_IN_INITRD) == firmware
    log = node.exec("dmesg").stdout
    assert f"direct-loading firmware {FILE}" in log
    assert KERNEL_SAYS not in log
    assert node.read("/sys/class/net/eth0/operstate") == "up\n"


def _screen(node: Node, command: str) -> str:
    return " ".join(node.show(command).split())
