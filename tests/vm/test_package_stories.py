"""The story of the package manager: what may remove a kernel, and what boots nevertheless.

Nothing is simulated: apt, unattended-upgrades and dpkg of Debian 12 on a really booted machine.
Only the third kernel package is a toy, for apt counts names: it spares the kernel that runs and
the newest one, so the known-good of a trial is the one that goes.
"""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.vm import loaderfiles, stories
from tests.vm.disklayout import ROOT_UUID
from tests.vm.node import CONFIG, CONFIGURATION, Node
from tests.vm.releases import OLD

pytestmark = [pytest.mark.vm, pytest.mark.long]

PROTECTION = "/etc/apt/apt.conf.d/02trialboot-known-good"
UNUSED = """\
Unattended-Upgrade::Remove-Unused-Kernel-Packages "true";
Unattended-Upgrade::Remove-Unused-Dependencies "true";
"""
# A trial that is still going on while packages come and go.
LONG_TRIAL = re.sub("(?m)^(minimum_settle_seconds|deadline_seconds) = .*$", r"\1 = 900", CONFIG)
TOY = """\
set -e
mkdir -p /root/toy/DEBIAN
cat > /root/toy/DEBIAN/control <<CONTROL
Package: linux-image-99.0.0-1-toy-amd64
Version: 99.0.0-1
Architecture: all
Maintainer: trialboot tests <root@localhost>
Description: a kernel package that is newer than all others, without a kernel
CONTROL
dpkg-deb -b /root/toy /root/toy.deb
dpkg -i /root/toy.deb
"""


def test_known_good_survives_autoremove_unattended_upgrades_and_purge(
    fresh: Node, package: Path
) -> None:
    """S7: autoremove, unattended-upgrades, and a purge by hand with a reboot straight after it."""
    old = fresh.image.kernels[OLD]
    _boot_by_default(fresh, old)
    fresh.set_up(package)
    assert old.replace(".", "[.]") in fresh.read(PROTECTION)
    _begin_trial(fresh, old)
    _let_apt_want_it_away(fresh)
    _autoremove(fresh, old)
    _unattended_upgrade(fresh, old)
    _purge_and_reboot(fresh, old)
    _assert_whole(fresh, old)


def _boot_by_default(node: Node, release: str) -> None:
    """Make 6.1 what this host's own GRUB configuration boots, and boot it."""
    chosen = f"gnulinux-advanced-{ROOT_UUID}>gnulinux-{release}-advanced-{ROOT_UUID}"
    node.exec(
        f"sed -i 's/^GRUB_DEFAULT=.*/GRUB_DEFAULT=\"{chosen}\"/' /etc/default/grub && update-grub",
        timeout=300,
    )
    node.reboot_into(release)
    node.say(f"{release} is up, by the host's own GRUB_DEFAULT")


def _begin_trial(node: Node, old: str) -> None:
    """Let the host's configuration boot the newer kernel again: a change, so a trial."""
    node.write(CONFIGURATION, LONG_TRIAL)
    node.exec(
        "sed -i 's/^GRUB_DEFAULT=.*/GRUB_DEFAULT=0/' /etc/default/grub && update-grub"
        " && systemctl restart trialbootd",
        timeout=300,
    )
    node.wait_armed()
    assert node.default_release() == old
    stories.reboot_into_trial(node, node.good)
    node.wait_phase("trial")


def _let_apt_want_it_away(node: Node) -> None:
    """No kernel is wanted for itself, and the known-good is neither running nor the newest."""
    # The image keeps all kernels by a file of its own, and has apt read the local repository so.
    node.exec("sed -i /NeverAutoRemove/d /etc/apt/apt.conf.d/90guest")
    node.exec("apt-mark auto '?installed ?name(^linux-image-)'")
    node.exec(TOY + "apt-mark auto linux-image-99.0.0-1-toy-amd64")
    node.say("a kernel that is newer still has come; none is installed for its own sake")


def _unprotected(node: Node, line: str) -> str:
    """Give what a command would do here without what trialboot told apt."""
    aside = "/root/protection"
    node.exec(f"mv {PROTECTION} {aside}")
    said = node.exec(line, timeout=600).stdout
    node.exec(f"mv {aside} {PROTECTION}")
    return said


def _autoremove(node: Node, release: str) -> None:
    kernel = f"linux-image-{release}"
    would = _unprotected(node, "apt-get -s autoremove")
    assert f"Remv {kernel} " in would, would
    node.say(f"without trialboot's configuration autoremove would remove {kernel}")
    did = node.exec("apt-get -y autoremove", timeout=300).stdout
    assert kernel not in did, did
    assert _installed(node, kernel)
    node.say("apt-get autoremove leaves it")


def _unattended_upgrade(node: Node, release: str) -> None:
    kernel = f"linux-image-{release}"
    # Its service only waits for a shutdown.
    node.exec("systemctl mask unattended-upgrades.service")
    node.install("unattended-upgrades")
    node.write("/etc/apt/apt.conf.d/60unused", UNUSED)
    would = _unprotected(node, "unattended-upgrade --dry-run --verbose 2>&1")
    assert re.search(rf"Removing unused kernel packages: .*{re.escape(kernel)}", would), would
    node.say(f"without trialboot's configuration unattended-upgrades would remove {kernel}")
    did = node.exec("unattended-upgrade --verbose 2>&1", timeout=600).stdout
    assert "Removing unused kernel packages" not in did, did
    assert _installed(node, kernel)
    node.say("unattended-upgrade leaves it")


def _purge_and_reboot(node: Node, release: str) -> None:
    """The administrator removes it by name, and reboots before anybody could look at it."""
    node.write(CONFIGURATION, CONFIG)  # for the next boot
    node.apt(f"purge linux-image-{release}")
    left = node.begin_reboot()
    node.say(f"apt-get purge linux-image-{release}, and a reboot at once")
    node.wait_release(release, left)
    assert "trialboot.boot=" in node.command_line()
    node.say(f"{release} is up, from the known-good entry")


def _assert_whole(node: Node, release: str) -> None:
    assert not _installed(node, f"linux-image-{release}")
    assert not node.exists(f"/boot/vmlinuz-{release}")
    node.exec("modprobe wireguard && grep -q ^wireguard /proc/modules")
    tree = f"/lib/modules/{release}"
    assert node.exec(f"dpkg-query -S {tree}/modules.dep", check=False).code
    links = node.exec(f"stat -c %h {tree}/kernel/drivers/net/dummy.ko").stdout.strip()
    assert int(links) > 1
    node.say("its modules are there and load, though no package has them any more")
    state = node.wait_phase("recovered")
    assert state["known_good"]["release"] == release
    loaderfiles.assert_default_is_whole(node, release)
    status = node.show("status --verbose")
    for told in (
        rf"running +{re.escape(release)} ",
        rf"known-good +{re.escape(release)} \([0-9a-f]+\), kept, and the loader's default",
    ):
        assert re.search(told, status), status


def _installed(node: Node, package: str) -> bool:
    words = f"dpkg-query -W -f '${{db:Status-Status}}' {package}"
    return node.exec(words, check=False).stdout.strip() == "installed"
