"""A kernel that passes its trial and panics later, on a UEFI machine whose pstore saves panics."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from tests.vm import atrest, loaderfiles, stories
from tests.vm.hosts import BASE
from tests.vm.image import Image
from tests.vm.node import Node, Say, kept_disk

pytestmark = [pytest.mark.vm, pytest.mark.long]

UEFI = replace(BASE, firmware="uefi")
_PREPARE = f"{stories.GOOD_CNI}systemctl unmask systemd-pstore; systemctl enable systemd-pstore"


@pytest.fixture
def disk(image: Image, package: Path, say: Say) -> Path:
    """A disk on which 7.x has passed its trial, and is on probation."""

    def live(node: Node) -> None:
        atrest.change(node, BASE, _PREPARE)
        node.boot()
        node.assert_runs(node.newer)
        stories.wait_accepted(node)
        _wait_guarded(node, abrupt_ends=0)

    begin = stories.armed_disk(image, package, say)
    return kept_disk("probation", image, package, say, live, host=UEFI, begin=begin)


@pytest.fixture
def node(image: Image, disk: Path, tmp_path: Path, say: Say) -> Iterator[Node]:
    with Node(image, tmp_path / "node", say, disk, UEFI.hardware()) as made:
        yield made


@pytest.fixture
def panics_early(image: Image, disk: Path, tmp_path: Path, say: Say) -> Iterator[Node]:
    """The same node, where 7.x panics in its initrd from now on."""
    with Node(image, tmp_path / "node", say, disk, UEFI.hardware("panic-early")) as made:
        yield made


def test_blessed_kernel_is_rolled_back_after_two_panics_but_not_after_power_cut(
    node: Node,
) -> None:
    node.boot()
    node.assert_runs(node.newer)
    _wait_guarded(node, abrupt_ends=0)
    rows = json.loads(node.trialboot("doctor --json", check=False))["rows"]
    assert any("saved by pstore (efi" in row["found"] for row in rows), rows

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
    why = " ".join(node.show("why").split())
    assert f"{node.newer} has crashed twice" in why
    assert "Kernel panic - not syncing: sysrq triggered crash" in why
    assert node.state()["crashes"]["by_release"] == {node.good: 0, node.newer: 2}
    assert node.show("history").count(f"{node.newer}  panic") == 2
    assert not loaderfiles.pending(node)
    loaderfiles.assert_default_is_whole(node, node.good)


def test_panic_before_trialboot_starts_causes_no_boot_loop(panics_early: Node) -> None:
    node = panics_early
    node.boot()
    for ends in (1, 2):
        node.assert_runs(node.good)
        assert node.starts_of(node.newer) == ends
        _wait_guarded(node, abrupt_ends=ends)
        assert node.state()["wants_reboot"]
        node.reboot_into(node.good)
    state = node.wait_phase("recovered")
    assert [failed["release"] for failed in state["condemned"]] == [node.newer]
    assert state["counters"].get("reboots", 0) == 0
    assert not loaderfiles.pending(node)
    loaderfiles.assert_default_is_whole(node, node.good)
    node.show("why")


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
