"""The first days of a rented server with UEFI, RAID1 and two ESPs, in four boots of Debian 13.

It is armed after an update, rolls a bad firmware update back, and then blesses the new kernel.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from tests.vm import image as images
from tests.vm import loaderfiles, stories
from tests.vm.hosts import HOSTS
from tests.vm.image import Image
from tests.vm.matrix import kernel_starts
from tests.vm.node import CONFIG, Node
from tests.vm.releases import TRIXIE
from tests.vm.stories import TOYNIC_FIRMWARE

pytestmark = [pytest.mark.vm, pytest.mark.long]

HOST = HOSTS["rented"]
TIMES = "/etc/trialboot/trialboot.d/10-times.toml"
EARLY_DEADLINE = "/etc/trialboot/trialboot.d/20-early-deadline.toml"
"""A lost link is worse only at the deadline. Healthy boots on a busy machine need a later one."""
LOAD_CARD = """\
set -e
echo toynic > /etc/modules-load.d/toynic.conf
networkctl reload
modprobe toynic
"""


@pytest.fixture(scope="module")
def image() -> Image:
    """Debian 13: its GRUB is like Ubuntu's, and its next kernel has a driver for the card."""
    return images.build(TRIXIE)


def test_update_with_bad_firmware_is_rolled_back_then_blessed_once_fixed(
    fresh: Node, package: Path
) -> None:
    order = loaderfiles.boot_order(fresh)
    update_without_reboot(fresh)
    install_and_arm(fresh, package)
    install_bad_firmware(fresh)
    roll_back(fresh, start_failing_trial(fresh))
    undo_bad_firmware(fresh)
    bless_new_kernel(fresh)
    assert kernel_starts(fresh.serial())[1:] == [
        f"{fresh.newer} candidate",
        f"{fresh.good} known-good",
        f"{fresh.newer} candidate",
    ]
    assert loaderfiles.boot_order(fresh) == order
    assert not fresh.exec("find /boot/efi -iname '*trial*'").stdout


def update_without_reboot(node: Node) -> None:
    """Load the card's driver, then install newer firmware and a new kernel."""
    node.write("/etc/systemd/network/50-toynic.network", stories.TOYNIC_NETWORK)
    node.exec(LOAD_CARD)
    assert node.read(TOYNIC_FIRMWARE).strip() == "GOOD 1.0"
    stories.repair_cni(node)
    node.install("firmware-toynic=1.1")
    node.install(f"linux-image-{node.newer} toynic-modules-{node.newer}")
    node.say(f"{node.good} runs; firmware 1.1 and {node.newer} wait for a reboot")


def install_and_arm(node: Node, package: Path) -> None:
    """Install and arm trialboot; the first reboot becomes a trial with a fallback."""
    node.write(TIMES, CONFIG[CONFIG.index("[verify]") :])
    node.install_trialboot(package)
    node.trialboot("arm")
    state = wait_armed(node)
    assert state["known_good"]["release"] == node.good
    assert node.record("/var/lib/trialboot/ran.json")["provisional"]
    assert state["next"]["protection"]["level"] == HOST.level
    assert "efibootmgr" not in node.trialboot("doctor --json")
    node.say(f"{node.good} is the provisional known-good")


def install_bad_firmware(node: Node) -> None:
    before = node.state()
    node.install("firmware-toynic=2.0")
    state = wait_armed(node, other_than=before["candidate"]["fingerprint"])
    assert state["known_good"] == before["known_good"]
    assert "toynic/nic.bin" in {change["subject"] for change in state["next"]["changes"]}


def start_failing_trial(node: Node) -> str:
    """Reboot into the trial in which the card refuses its firmware; return the boot's id."""
    node.write(EARLY_DEADLINE, "[verify]\ndeadline_seconds = 60\n")
    trial = stories.reboot_into_trial(node)
    node.exec(f"systemd-run --remain-after-exit -p 'ExecStop=rm {EARLY_DEADLINE}' true")
    assert 'the firmware does not answer ("BROKEN 2.0")' in node.exec("dmesg").stdout
    # It requires boot-complete.target, and would fail if that waited for the verdict.
    node.exec("systemctl start grub2-common.service", timeout=300)
    assert loaderfiles.pending(node) == {}
    node.wait_cluster("a cordon during the trial", node.ownership)
    return trial


def roll_back(node: Node, trial: str) -> None:
    """Wait for the rollback: the card gets the firmware that was installed at the arming."""
    stories.fall_back(node, trial)
    assert node.read(TOYNIC_FIRMWARE).strip() == "GOOD 1.1"
    stories.recover(node)
    assert "toynic0" in stories.reasons(node)[0]
    node.exec("modprobe -r toynic && modprobe toynic")
    assert node.read(TOYNIC_FIRMWARE).strip() == "GOOD 1.1", "also for a driver that loads late"
    assert node.state()["counters"]["reboots"] == 1
    assert loaderfiles.pending(node) == {}
    loaderfiles.assert_default_is_whole(node, node.good)


def undo_bad_firmware(node: Node) -> None:
    node.install("--allow-downgrades firmware-toynic=1.1")
    assert not node.exec("dpkg --verify firmware-toynic").stdout
    wait_armed(node)


def bless_new_kernel(node: Node) -> None:
    """Try the new kernel with good firmware; on probation the old one stays the default."""
    stories.reboot_into_trial(node)
    assert node.read(TOYNIC_FIRMWARE).strip() == "GOOD 1.1"
    stories.wait_accepted(node)
    node.wait_state(
        "the probation is guarded",
        lambda state: (state["probation"] or {}).get("guarded") and state["may_reboot"]["answer"],
    )
    assert_one_shot_is_on_a_raid_member(node)
    assert not node.is_cordoned()
    assert (node.condition()["status"], node.condition()["reason"]) == ("True", "BootProven")
    assert not node.exec("systemctl --failed --no-legend").stdout


def wait_armed(node: Node, other_than: str = "") -> dict[str, Any]:
    """Wait until a reboot would try the new kernel, with another fingerprint if one is named."""
    state = node.wait_state(
        "the next boot is a trial",
        lambda state: (
            state["phase"] == "armed"
            and state["candidate"]["fingerprint"] != other_than
            and state["may_reboot"]["answer"]
        ),
    )
    assert state["candidate"]["release"] == node.newer
    assert_one_shot_is_on_a_raid_member(node)
    node.say(f"armed: {state['next']['sentence']}")
    return state


def assert_one_shot_is_on_a_raid_member(node: Node) -> None:
    """Check that a member of /boot's array has the only one-shot, before the old kernel."""
    (member,) = loaderfiles.pending(node)
    assert member in {"/dev/vda2", "/dev/vdb2"}
    assert node.default_release() == node.good
