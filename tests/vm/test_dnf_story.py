"""Debian with dnf and boot entries: one machine, from the installation of the rpm on.

The steps depend on each other, which saves boots. The first known-good is 6.1, the initrd of 7.x
panics, and 6.12 is the good upgrade. Only 6.12 has the driver that needs firmware.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.system import rpms
from tests.system.packages import STARTED_BY_BOOT
from tests.vm import dnf_host, stories
from tests.vm.dnf_host import DnfNode
from tests.vm.node import Say
from tests.vm.releases import NEXT, OLD, USUAL
from tests.vm.stories import TOYNIC_FIRMWARE

pytestmark = [pytest.mark.vm, pytest.mark.long]

UNITS = " ".join(sorted(STARTED_BY_BOOT))


def test_dnf_host_survives_power_cuts_a_panic_and_bad_firmware(tmp_path: Path, say: Say) -> None:
    with DnfNode(dnf_host.build(), tmp_path / "node", say) as node:
        arm_and_cut_power(node, rpms.our_package())
        install_kernel_that_panics(node)
        cut_power_and_survive_panic(node)
        upgrade_offline(node)
        try_good_kernel(node)
        install_bad_firmware(node)
        run_dnf_on_known_good(node)


def arm_and_cut_power(node: DnfNode, package: Path) -> None:
    """Install under `disable *`, arm, and cut the power while XFS has that only in its log."""
    node.boot()
    node.set_up(package)
    node.kill()
    node.say("the power is cut")
    stories.boot_known_good(node)
    assert node.default_release() == node.image.kernels[OLD]
    assert set(node.exec(f"systemctl is-enabled {UNITS}").stdout.split()) == {"enabled"}
    node.exec("systemctl is-active trialboot-metrics.socket")
    assert_no_unit_failed(node)


def install_kernel_that_panics(node: DnfNode) -> None:
    """Install a kernel with dnf 5: it does not become the default."""
    node.dnf(f"dnf5 install {kernel_package(node.image.kernels[NEXT])}")
    assert node.default_release() == node.image.kernels[OLD]


def cut_power_and_survive_panic(node: DnfNode) -> None:
    """Cut the power seconds after the candidate is armed: it is still tried exactly once."""
    old, bad = node.image.kernels[OLD], node.image.kernels[NEXT]
    node.wait_armed()
    assert node.wait_until(lambda: node.once_release() == bad, 480)
    node.kill()
    node.say("armed; the power is cut")
    node.boot()
    node.assert_runs(old)
    assert "trialboot.boot=" in node.command_line()
    assert "Kernel panic" in node.serial()
    stories.recover(node)
    assert [failed["release"] for failed in node.state()["condemned"]] == [bad]
    assert (node.starts_of(bad), node.default_release(), node.once_release()) == (1, old, "")


def upgrade_offline(node: DnfNode) -> None:
    """Install a kernel in a boot without the daemon: it does not become the default."""
    old, new = node.image.kernels[OLD], node.image.kernels[USUAL]
    node.dnf(f"dnf5 remove {kernel_package(node.image.kernels[NEXT])}")
    node.write("/var/lib/offline-update", kernel_package(new))
    node.exec("ln -s /var/lib/offline-update /system-update")
    node.begin_reboot()
    # The agent also answers in the boot of the update, where the file is empty for a moment.
    another_boot = "grep -vxFf /proc/sys/kernel/random/boot_id /var/log/offline-update-boot"
    assert node.wait_until(lambda: node.exec(another_boot).stdout, 600)
    node.say("the offline update is over")
    assert node.exists(f"/boot/vmlinuz-{new}")
    assert (node.release(), node.starts_of(new), node.default_release()) == (old, 0, old)


def try_good_kernel(node: DnfNode) -> None:
    """Reboot into the armed kernel: it is blessed, and becomes the default."""
    new = node.image.kernels[USUAL]
    assert node.wait_until(lambda: node.once_release() == new, 480)
    stories.reboot_into_trial(node, new)
    stories.wait_blessed(node, new)
    assert (node.starts_of(new), node.default_release(), node.once_release()) == (1, new, "")
    node.wait_uncordoned()
    assert_no_unit_failed(node)


def install_bad_firmware(node: DnfNode) -> None:
    """Upgrade firmware with dnf 4: the link is lost, and the known-good loads the old file."""
    release = node.image.kernels[USUAL]
    assert node.read(TOYNIC_FIRMWARE).startswith("GOOD 1.0")
    node.dnf("dnf upgrade linux-firmware-2.0")
    assert node.wait_until(node.once_release, 480) == release
    stories.fall_back(node, stories.reboot_into_trial(node, release))
    stories.recover(node)
    assert node.read(TOYNIC_FIRMWARE).startswith("GOOD 1.0")
    reasons = [reason for failed in node.trial()["condemned"] for reason in failed["reasons"]]
    assert any("link toynic0" in reason for reason in reasons), reasons
    assert (node.default_release(), node.once_release()) == (release, "")


def run_dnf_on_known_good(node: DnfNode) -> None:
    """Install firmware, with a new file, in a boot that began with the kept firmware."""
    node.dnf("dnf5 upgrade linux-firmware-3.0")
    assert node.read("/lib/firmware/toynic/nic.bin") == "GOOD 3.0\n"
    node.exec("rpm --verify linux-firmware trialboot --noconfig")
    node.wait_armed()
    assert node.wait_until(node.once_release, 480) == node.image.kernels[USUAL]
    assert_no_unit_failed(node)


def kernel_package(release: str) -> str:
    return f"kernel-core-{release.replace('+', '-').partition('-')[0]}"


def assert_no_unit_failed(node: DnfNode) -> None:
    """Check the units that a boot starts. Workers may time out under emulation, and run again."""
    assert not node.exec(f"systemctl list-units --failed --no-legend {UNITS}").stdout
