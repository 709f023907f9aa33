"""With the real daemon and workers, a script can wait for the verdict on a boot or package run."""

import json

import pytest

from tests.bus.cluster_member import Member, member
from trialboot.features.fleet.rules.board.board_memory import BOARD_AWAITED
from trialboot.features.fleet.rules.overview.node_summary import SUMMARY_ANNOTATION

pytestmark = [pytest.mark.bus, pytest.mark.usefixtures("member_environment")]
AWAIT_VERDICT = "status --watch --short --exit-code"


def state_of(node: Member) -> dict:
    return json.loads(node.trialboot("status --json")[1])


@pytest.mark.parametrize("mode", ["armed", "observe"])
def test_script_gets_the_verdict_on_each_package_run_without_a_board(mode: str) -> None:
    with member(mode=mode) as node:
        node.server.cluster.board = None
        node.poll()
        node.wait(BOARD_AWAITED, step=BOARD_AWAITED)
        node.run_apt("apt-get upgrade", {"vim": "2"})
        assert node.trialboot(AWAIT_VERDICT)[0] == 0
        assert state_of(node)["transactions"][-1]["changed"] == 1
        node.faults.append("no forwarding")
        node.run_apt("apt-get upgrade", {"systemd": "2"})
        assert node.trialboot(AWAIT_VERDICT)[0] == 2
        node.faults.clear()
        node.run_apt("apt-get install systemd=1", {"systemd": "1"})
        assert node.trialboot(AWAIT_VERDICT)[0] == 0


def test_verdict_stays_due_through_a_restart_of_the_daemon() -> None:
    with member() as node:
        node.verifies = False
        node.faults.append("no forwarding")
        node.run_apt("apt-get upgrade", {"trialboot": "2"})
        node.wait(10, step=5)
        node.start_daemon()
        node.verifies = True
        assert node.trialboot(AWAIT_VERDICT)[0] == 2


def test_summary_on_the_node_says_that_it_is_being_checked() -> None:
    with member() as node:
        annotations = node.server.nodes["a"]["metadata"]["annotations"]
        assert "checking" not in annotations[SUMMARY_ANNOTATION]
        node.run_apt("apt-get upgrade", {"vim": "2"})
        node.wait(1)
        assert (
            '"checking":true'
            in node.server.nodes["a"]["metadata"]["annotations"][SUMMARY_ANNOTATION]
        )
        node.wait(120)
        assert (
            "checking" not in node.server.nodes["a"]["metadata"]["annotations"][SUMMARY_ANNOTATION]
        )


def test_script_gets_the_verdict_on_a_run_that_has_called_no_hook() -> None:
    with member() as node:
        node.faults.append("no forwarding")
        node.packages["systemd"] = "2"
        node.write_packages()
        node.host.path("/var/lib/dpkg/status").rename(node.host.path("/status"))
        node.host.path("/status").rename(node.host.path("/var/lib/dpkg/status"))
        node.wait(1)
        assert node.trialboot(AWAIT_VERDICT)[0] == 2
