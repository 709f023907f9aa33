"""Two nodes of one cluster get the same bad update: only one of them ever boots it.

Both are hosts that people have: all on RAID1 with a BIOS, and a menu in Ubuntu's forms.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from tests.fakes import pki
from tests.vm import loaderfiles, stories
from tests.vm.hosts import HOSTS
from tests.vm.image import KUBELET_CLIENT, Image, client_pem
from tests.vm.node import Node, Say, steady_disk

pytestmark = [pytest.mark.vm, pytest.mark.long]

RENTED, UBUNTU = HOSTS["mdraid"], HOSTS["ubuntu-forms"]
SECOND = "node-b"


@pytest.fixture
def nodes(image: Image, package: Path, tmp_path: Path, say: Say) -> Iterator[tuple[Node, Node]]:
    """Two nodes with one API server and its board. Both run 6.12, their known-good."""
    rented, ubuntu = _both(lambda host: steady_disk(image, package, say, host), RENTED, UBUNTU)
    identity = pki.copy_authority(image.pki.folder, tmp_path / "pki")
    identity.issue_node(SECOND)
    with (
        Node(image, tmp_path / "a", say, rented, RENTED.hardware()) as first,
        Node(
            image, tmp_path / "b", say, ubuntu, UBUNTU.hardware(), name=SECOND, api=first.api
        ) as second,
    ):
        first.api.add_board({"soak": "0"})
        for node in (first, second):
            node.start()  # not in a thread: QEMU ends with the one that has started it
        _both(Node.wait_agent, first, second)
        second.write(KUBELET_CLIENT, client_pem(identity), 0o600)
        yield first, second


def _both(do: Callable[[Any], Any], *those: Any) -> list[Any]:
    """Do the same for all of them at once, and fail where one of them does."""
    with ThreadPoolExecutor(len(those)) as pool:
        return list(pool.map(do, those))


def _said(node: Node) -> dict[str, Any]:
    """What a node says on the board; empty if nothing."""
    said: dict[str, Any] = json.loads(node.api.board.get(f"node.{node.name}", "{}"))
    return said


def _wait_said(node: Node, word: str) -> None:
    """Wait until this is one of the things that a node says: what failed stays there."""

    def says() -> bool:
        entry = _said(node)
        return any(each.get("is") == word for each in (entry, *entry.get("earlier", ())))

    node.wait_cluster(f"«{word}» on the board", says)


def test_bad_update_is_never_booted_on_second_node(nodes: tuple[Node, Node]) -> None:
    """S16: the first fails and goes back; the second stays, and both follow a newer package."""
    first, second = nodes
    good, bad = first.good, first.newer
    _both(lambda node: node.exec("systemctl start trialboot-fleet.service"), *nodes)
    _both(stories.upgrade, *nodes)
    assert not loaderfiles.pending(first), "it waits for a reboot with permission"

    stories.fail_and_go_back(first)
    _wait_said(first, "worse")
    first.say(f"the board has it: {_said(first)['why']}")

    second.reboot_into(good)
    second.say(f"{SECOND} was rebooted by its administrator: {good} is up")
    assert f"Linux version {bad}" not in second.serial()
    assert "node-a" in second.serial(), "the console says why"
    second.wait_state(
        "it is judged, and has asked again",
        lambda s: s["verdict"] and (s["fleet"] or {}).get("answer") == "failed",
    )
    assert second.state()["phase"] == "armed"
    assert not second.state()["condemned"]
    second.show("fleet")
    assert "node-a" in second.trialboot("next")

    _both(_get_a_newer_package, *nodes)
    for node in nodes:
        node.reboot_into(good)
        node.wait_state(
            "the newer package is blessed", lambda s: s["phase"] == "steady" and not s["trouble"]
        )
        _wait_said(node, "sound")
        node.say(f"{node.name} has proven the newer package")
    for node in nodes:
        stories.end_probation(node)
        loaderfiles.assert_default_is_whole(node, good)
        assert not loaderfiles.pending(node)
    assert not second.events("TrialFailed")


def _get_a_newer_package(node: Node) -> None:
    """Replace the bad kernel by an update that this CNI can live with."""
    installed = f"dpkg-query -W -f '${{Package}} ' 'linux-*-{node.newer}'"
    node.apt(f"purge $({installed})")
    stories.upgrade(node, "firmware-toynic=1.1")
