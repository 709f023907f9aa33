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
from tests.vm.real_driver import FILE, PACKAGE, SEEN_IN_INITRD

pytestmark = [pytest.mark.vm, pytest.mark.long]

PACKAGED = f"/lib/firmware/{FILE}"
KERNEL_SAYS = f'Firmware "{FILE}" has wrong size'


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
    _assert_runs_with(node, good)
    _roll_back_firmware_alone(node, good)
    _roll_back_firmware_with_kernel(node, good)
    _keep_kernel_despite_bad_package(node, good)
    _keep_fixed_firmware(node, good)
    assert (node.starts_of(node.good), node.starts_of(node.newer)) == (4, 4)


def _roll_back_firmware_alone(node: Node, good: str) -> None:
    """Install a bad file that the host's own initrd does not get."""
    initrd = f"/boot/initrd.img-{node.good}"
    before = node.sha256(initrd)
    stories.upgrade(node, f"/srv/repo/{PACKAGE}_*+1bad_all.deb")
    _wait_for_one_shot(node, "/boot/trialboot/")
    _fail_trial(node, node.good, f"{KERNEL_SAYS} 500")
    stories.recover(node)
    assert not node.trial()["condemned"][0].get("in_doubt")
    assert node.sha256(initrd) == before
    _assert_runs_with(node, good)
    node.say("the firmware alone is rolled back, and no initrd was rebuilt")


def _roll_back_firmware_with_kernel(node: Node, good: str) -> None:
    """Install another bad file in one run with a good kernel, whose new initrd has that file."""
    firmware = f"/srv/repo/{PACKAGE}_*+2bad_all.deb"
    stories.upgrade(node, f"{firmware} linux-image-{node.newer} intel-microcode")
    _wait_for_one_shot(node, f"/boot/vmlinuz-{node.newer}")
    _fail_trial(node, node.newer, f"{KERNEL_SAYS} 400")
    _assert_runs_with(node, good)
    node.say("the firmware is rolled back together with the kernel")


def _fail_trial(node: Node, release: str, cause: str) -> None:
    """Reboot into a trial, and wait until the node has rolled it back for this cause."""
    trial = stories.reboot_into_trial(node, release)
    assert node.sha256(SEEN_IN_INITRD) == node.sha256(PACKAGED)
    node.wait_release(node.good, trial, timeout=1200)
    node.say("the node has rebooted by itself")
    node.wait_sound()
    assert cause in _screen(node, "why")


def _keep_kernel_despite_bad_package(node: Node, good: str) -> None:
    node.wait_armed()
    _wait_for_one_shot(node, "/boot/trialboot/")
    assert _is_held_back(node)
    node.show("next")
    listed = node.exec(f"iucode_tool -s 0x106a5 -l -tr /boot/initrd.img-{node.newer}").stdout
    (revision,) = re.findall(r"rev (0x\w+)", listed)
    kernel, microcode = node.record("/run/trialboot/outlook.json")["parts"]
    assert kernel.startswith(f"kernel {node.newer} ")
    assert microcode == f"microcode 06-1a-05 {int(revision, 16):#x}"

    stories.reboot_into_trial(node)
    stories.wait_accepted(node)
    _assert_runs_with(node, good)
    assert _is_held_back(node)
    assert FILE in _screen(node, "status")
    assert node.sha256(PACKAGED) != good
    assert PACKAGED not in node.exec(f"dpkg --verify {PACKAGE}", check=False).stdout

    node.say("an ordinary reboot on probation")
    _wait_for_one_shot(node, "/boot/trialboot/")
    node.reboot_into(node.newer)
    node.wait_sound()
    assert node.state()["phase"] == "steady"
    _assert_runs_with(node, good)


def _keep_fixed_firmware(node: Node, good: str) -> None:
    stories.upgrade(node, PACKAGE)
    fixed, candidate = node.sha256(PACKAGED), node.trial()["candidate"]["boot_set"]
    node.exec("trialboot may-reboot --wait 10m", timeout=660)
    assert fixed != good
    stories.reboot_into_trial(node)
    stories.wait_accepted(node)
    assert node.trial()["known_good"] == candidate
    _assert_runs_with(node, fixed)
    assert not _is_held_back(node)


def _wait_for_one_shot(node: Node, kernel: str) -> None:
    node.wait_state(f"a one-shot for {kernel}", lambda _: node.once_kernel().startswith(kernel))


def _assert_runs_with(node: Node, firmware: str) -> None:
    """Check that the driver loaded this file in the initrd, and none after that."""
    assert node.sha256(SEEN_IN_INITRD) == firmware
    log = node.exec("dmesg").stdout
    in_initrd, _, later = log.partition("EXT4-fs")
    assert f"direct-loading firmware {FILE}" in in_initrd
    assert FILE not in later
    assert KERNEL_SAYS not in log
    assert node.read("/sys/class/net/eth0/operstate") == "up\n"


def _is_held_back(node: Node) -> bool:
    state = node.wait_state("the next boot is known", lambda state: state["next"])
    return any(path.endswith(FILE) for path in state["next"]["held_firmware"])


def _screen(node: Node, command: str) -> str:
    return " ".join(node.show(command).split())
