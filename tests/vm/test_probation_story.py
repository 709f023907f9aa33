"""A kernel that passes its trial and panics later, on a UEFI machine whose pstore saves panics."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.vm import loaderfiles, stories
from tests.vm.image import Image
from tests.vm.machine import Hardware
from tests.vm.node import Node, Say, steady_disk

pytestmark = [pytest.mark.vm, pytest.mark.long]


@pytest.fixture
def server(image: Image, package: Path, tmp_path: Path, say: Say) -> Iterator[Node]:
    """The armed disk of the other stories, running with UEFI."""
    disk = steady_disk(image, package, say)
    with Node(image, tmp_path / "node", say, disk, Hardware(firmware="uefi")) as node:
        stories.boot_known_good(node)
        yield node


def test_blessed_kernel_survives_power_cut_and_is_rolled_back_after_two_panics(
    server: Node,
) -> None:
    node = server
    node.exec("systemctl unmask systemd-pstore.service && systemctl enable systemd-pstore.service")
    stories.repair_cni(node)
    stories.upgrade(node)
    stories.reboot_into_trial(node)
    stories.wait_accepted(node)
    _wait_guarded(node, abrupt_ends=0)
    assert "pstore (efi" in node.trialboot("doctor", check=False)

    node.say("the power is cut")
    node.exec("sync")
    node.kill()
    node.boot()
    node.assert_runs(node.newer)
    _wait_guarded(node, abrupt_ends=1)
    assert not node.state()["probation"]["holds_fleet"]

    _panic(node)
    _wait_guarded(node, abrupt_ends=2)
    assert "has crashed once" in node.state()["probation"]["holds_fleet"]
    node.wait_cluster("an Event about the crash", lambda: node.events("Crashed"))

    stories.fall_back(node, _panic(node))
    stories.recover(node)
    why = node.show("why")
    assert f"{node.newer} has crashed twice" in why
    assert "Kernel panic - not syncing: sysrq triggered crash" in why
    assert node.state()["crashes"]["by_release"] == {node.good: 0, node.newer: 2}
    assert node.show("history").count(f"{node.newer}  panic") == 2
    assert not loaderfiles.pending(node)
    loaderfiles.assert_default_is_whole(node, node.good)


def _wait_guarded(node: Node, *, abrupt_ends: int) -> None:
    """Wait until a one-shot leads to the new kernel, with the old one as the default behind it."""
    boot = node.boot_id()
    node.wait_state(
        f"the guard is set, after {abrupt_ends} abrupt ends",
        lambda state: (
            state["boot"] == boot
            and (state["probation"] or {}).get("guarded")
            and state["probation"]["abrupt_ends"] == abrupt_ends
            and state["may_reboot"]["answer"]
            and node.once_kernel() == f"/boot/vmlinuz-{node.newer}"
        ),
    )
    assert node.default_release() == node.good
    assert not node.state()["condemned"]
    node.say(f"{node.newer} is on probation, with {node.good} behind it")


def _panic(node: Node) -> str:
    """Make the kernel panic, and return the id of the boot after it, which runs the new kernel."""
    node.say("the kernel panics")
    boot = node.boot_id()
    node.exec(f"sync; systemd-run --no-block sh -c 'sleep 2; {stories.PANIC}'")
    return node.wait_release(node.newer, boot)
