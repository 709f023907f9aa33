"""The real daemon and workers stop a bad package although the disk takes no record."""

from pathlib import Path

import pytest

from tests.bus.cluster_member import Member, member
from tests.bus.states_before_upgrade import describe
from trialboot.core.daemon_paths import STATE
from trialboot.host.unstored_records import MAY_STAY_UNSTORED, list_unstored

pytestmark = [pytest.mark.bus, pytest.mark.usefixtures("member_environment")]


def fill_disk(node: Member) -> list[Path]:
    """Let no record be written any more: a folder stands where each draft would."""
    files = {*node.host.path(STATE).glob("*.json"), *map(node.host.path, MAY_STAY_UNSTORED)}
    drafts = [file.with_name(f".{file.name}.draft") for file in files]
    for draft in drafts:
        draft.mkdir()
    return drafts


def change_systemd_without_notes(node: Member, version: str, *faults: str) -> None:
    node.packages["systemd"], node.faults = version, list(faults)
    node.write_packages()
    status = node.host.path("/var/lib/dpkg/status")
    status.rename(status.with_suffix(".new")).rename(status)


def is_stopped(node: Member) -> bool:
    return (
        '"systemd@2"' in node.server.board["node.a"] and "failure" in node.server.board["node.a"]
    )


def test_failure_is_reported_and_outlasts_a_reboot_with_a_full_disk() -> None:
    with member() as node:
        node.offered = {"systemd": "2"}
        assert node.trialboot("may-upgrade")[0] == 0
        drafts = fill_disk(node)
        change_systemd_without_notes(node, "2", "no forwarding")
        node.wait(180)
        node.start_daemon()
        node.wait(60)
        assert describe(node) >= {"worse", "failure", "cordoned"}
        assert is_stopped(node)
        assert "make room" in node.trialboot("status")[1]
        assert "the disk accepts no record" in node.trialboot("may-reboot")[1]

        node.packages["systemd"], node.faults = "1", []
        node.write_packages()
        node.restart()
        node.wait(240)
        assert describe(node) >= {"sound", "no-cordoned"}
        assert is_stopped(node)

        for draft in drafts:
            draft.rmdir()
        node.wait(120)
        assert (list_unstored(node.host), node.state()["trouble"]) == ((), [])
        assert is_stopped(node)
        assert "may be installed and booted again: systemd@2" in node.trialboot("retry")[1]
        node.wait(60)
        assert "systemd@2" not in node.server.board.get("node.a", "")
