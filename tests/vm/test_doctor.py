"""Doctor on a booted machine: what it finds, and the line that it prints for a watchdog."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from tests.vm import stories
from tests.vm.image import Image
from tests.vm.machine import Hardware
from tests.vm.node import Node, Say, steady_disk

pytestmark = pytest.mark.vm


def doctor(node: Node) -> dict[str, Any]:
    """Ask doctor; give the state of each row, the level, and how each was found."""
    found: dict[str, Any] = json.loads(node.trialboot("doctor --json"))
    for row in found["rows"]:
        node.say(f"  {row['state']}: {row['subject']}: {row['found']}")
    return {"level": found["level"], **{row["subject"]: row["state"] for row in found["rows"]}}


def test_panic_is_unset_and_set_without_a_trial(node: Node) -> None:
    stories.boot_known_good(node)
    found = doctor(node)
    assert found["level"] == "panic-only"  # this machine has no watchdog
    fine = (
        *("boot loader", "one-shot", "known-good", "known-good entry", "default", "menu"),
        *("panic= of this boot", "panic= of the next boot", "daemon", "autoremove", "kexec"),
    )
    assert {name: found[name] for name in fine} == dict.fromkeys(fine, "fine")
    assert found["hardware watchdog"] == "lowers the protection"
    node.trialboot("doctor --unset panic")
    node.trialboot("arm")
    assert doctor(node)["panic= of the next boot"] == "lowers the protection"
    node.trialboot("doctor --set panic")
    assert doctor(node)["panic= of the next boot"] == "fine"
    assert json.loads(node.trialboot("next --now --json"))["changes"] == []


def test_line_for_a_blacklisted_driver_starts_the_watchdog_now_and_in_the_next_trial(
    image: Image, package: Path, tmp_path: Path, say: Say
) -> None:
    hardware, state = Hardware(watchdog=True), "/sys/class/watchdog/watchdog0/state"
    with Node(image, tmp_path / "node", say, steady_disk(image, package, say), hardware) as node:
        node.boot()
        node.exec("echo blacklist i6300esb >/etc/modprobe.d/ubuntu.conf && modprobe -r i6300esb")
        node.wait_sound()
        told = node.show("arm").splitlines()
        assert not node.exists(state)
        (line,) = (each.strip() for each in told if "modprobe" in each)
        node.exec(line, timeout=900)
        assert node.read(state).strip() == "active"
        stories.upgrade(node, "firmware-toynic=1.1")
        stories.reboot_into_trial(node, node.good)
        assert node.read(state).strip() == "active"
