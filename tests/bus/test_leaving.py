"""A real daemon that is disarmed keeps failed firmware out, and does nothing else."""

import pytest

from tests.bus.cluster_member import Member, member
from tests.bus.states_before_upgrade import STATES, describe, reboot, run
from tests.tour.node import BAD_FIRMWARE

pytestmark = [pytest.mark.bus, pytest.mark.usefixtures("member_environment")]


def is_given_back(node: Member) -> bool:
    return "trialboot" not in node.next_load().kernel and not node.state()["pinned"]


def test_disarm_during_a_rollback_keeps_the_known_good_until_it_is_forced() -> None:
    with member() as node:
        for step in STATES["in-bad-trial"].steps:
            step(node)
        node.start_daemon()
        node.wait(240)
        assert describe(node) >= {"condemned", "cordoned"}
        run("disarm")(node)
        reboot(node)
        node.wait(240)
        assert node.firmware != BAD_FIRMWARE
        assert describe(node) >= {"steady", "sound", "no-cordoned"}
        assert not node.server.nodes[node.name]["metadata"].get("labels")
        assert node.state()["may_reboot"]["holds"].keys() == {"held_back"}

        ended, screen = node.trialboot("retry")
        assert ended
        assert "would boot without a trial" in " ".join(screen.split())

        node.remove("/boot/trialboot/known-good.sh")
        node.menu(node.running_release())
        node.wait(120)
        assert "trialboot" in node.next_load().kernel, "the pin is not repaired"

        run("disarm --force")(node)
        assert is_given_back(node)
