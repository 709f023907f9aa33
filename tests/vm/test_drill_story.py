"""A host fails on purpose, and shows that it comes back by itself."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

import pytest

from tests.vm import loaderfiles, stories
from tests.vm.errors import AgentGone
from tests.vm.image import Image
from tests.vm.machine import Hardware
from tests.vm.node import Node, Say, steady_disk
from trialboot.core.trial.state_types import DrillFault

pytestmark = [pytest.mark.vm, pytest.mark.long]


@pytest.mark.parametrize("failure", ["panic", "hang", "network"])
def test_host_returns_to_known_good_after_drill(
    image: Image, package: Path, tmp_path: Path, say: Say, failure: str
) -> None:
    """The kernel panics, all processes stop, or the node has no network and sees that."""
    hardware = Hardware(watchdog=failure == "hang")
    with Node(image, tmp_path / "node", say, steady_disk(image, package, say), hardware) as node:
        left = stories.boot_known_good(node)
        if failure == "hang":
            node.trialboot("arm")  # the disk was armed on a machine without a watchdog
        # Before it reboots, the known-good is checked by hash.
        with suppress(AgentGone):  # the machine may go down before the command has ended
            prepared = node.exec(f"trialboot drill {failure} --yes 2>&1", timeout=900)
            for line in prepared.stdout.splitlines():
                node.say(f"  drill: {line}")
        words = DrillFault(failure).display_name
        node.wait_serial(f"this is a drill: a {words} on purpose", 900)
        node.say(f"the host boots by its own entry, and ends there in a {words}")
        # The drill's boot still answers for a moment after its announcement.
        if failure == "network":
            left = node.wait_reboot(left, 300)
            assert node.wait_until(lambda: not _network_cards(node), 60), "a card has a driver"
        assert node.wait_until(lambda: node.starts_of(node.good) > 2, 900), "no reset followed"
        node.wait_release(node.good, left, timeout=900)
        _assert_survived(node, failure)


def _network_cards(node: Node) -> list[str]:
    """Return the network cards that have a driver."""
    return node.exec("ls -d /sys/class/net/*/device || true").stdout.split()


def _assert_survived(node: Node, failure: str) -> None:
    assert "trialboot.boot=" in node.command_line()
    node.say("back on the known-good's entry")
    boot = node.boot_id()
    state = node.wait_state(
        "this boot is judged", lambda s: s["boot"] == boot and s["verdict"] and s["drilled"]
    )
    assert state["phase"] == "steady"
    assert state["drilled"]["survived"], state["drilled"]
    survives = f"this host survives a {DrillFault(failure).display_name}: back after "
    assert state["drilled"]["text"].startswith(survives)
    assert state["drill"] is None
    assert not state["condemned"]
    assert node.serial().count("this is a drill: ") == 1
    assert not node.exists("/var/lib/trialboot/drill.json")
    loaderfiles.assert_default_is_whole(node, node.good)
    node.wait_uncordoned()
    for command in ("status", "history", "doctor --json"):
        assert "this host survives a" in node.trialboot(command)  # history cuts it
