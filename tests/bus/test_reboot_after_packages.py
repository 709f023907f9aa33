"""A shutdown two seconds after a package run, on a member of a cluster with a board."""

from collections.abc import Iterator

import pytest

from tests.bus.cluster_member import Member, member
from tests.unit.scenarios.node import ICE, NEW
from trialboot.core.status_enums import Phase
from trialboot.records import trial_records

pytestmark = [pytest.mark.bus, pytest.mark.usefixtures("member_environment")]


@pytest.fixture
def node() -> Iterator[Member]:
    with member() as made:
        made.wait(1200, step=300)
        made.install_next()
        made.run_apt("apt-get dist-upgrade", {f"linux-image-{NEW}": NEW})
        made.wait(2)
        made.restart()
        yield made


def install_firmware_on_probation(node: Member) -> None:
    node.wait(600, step=120)
    node.wait(86400, step=21600)
    node.install_firmware({ICE: "ice 1.3.41.0"})
    node.make_initrd(NEW, content="ice 1.3.41.0")
    node.run_apt("apt-get dist-upgrade", {"linux-firmware": "2"})


def test_kernel_is_tried_with_a_cordon_and_its_package_run_is_in_the_journal(node: Member) -> None:
    assert node.running_release() == NEW
    assert node.server.cluster.nodes[node.name]["spec"]["unschedulable"]
    node.wait_until("the blessing", lambda state: state["known_good"]["release"] == NEW)
    (run,) = node.state()["transactions"]
    assert (run["state"], run["changed"], run["command"]) == ("closed", 1, "apt-get dist-upgrade")


def test_firmware_on_probation_is_tried(node: Member) -> None:
    install_firmware_on_probation(node)
    node.restart()
    assert (node.running_release(), node.firmware) == (NEW, "ice 1.3.41.0")


def test_without_a_daemon_the_present_known_good_boots_and_nothing_counts(node: Member) -> None:
    install_firmware_on_probation(node)
    before = node.firmware
    node.power.close()
    node.restart()
    assert (node.running_release(), node.firmware) == (NEW, before)
    node.wait(300, step=100)
    trial = trial_records.read_trial(node.host)
    assert (trial.phase, trial.condemned, trial.lost) == (Phase.ARMED, (), None)
    assert trial.probation
    assert (trial.probation.abrupt_ends, trial.wants_reboot) == (0, "")
    assert "damaged" not in node._journal.read_text()
