"""A service that an update kills stops that update, with the real daemon and its workers."""

from collections.abc import Callable, Iterator
from dataclasses import replace

import pytest

from tests.bus.cluster_member import Member, member
from tests.unit.scenarios.node import NEW, OLD
from trialboot.core.sample.network_facts import SystemdServices
from trialboot.records.package_result_records import load_package_failures

pytestmark = [pytest.mark.bus, pytest.mark.usefixtures("member_environment")]

SSH, LINE = "ssh.service", "service: ssh.service"


class Story:
    """A node whose sshd has failed whenever `is_dead` says so."""

    def __init__(self, node: Member) -> None:
        self.node = node
        self.is_dead: Callable[[], bool] = lambda: False
        plain = node._sample  # the simulated host has no systemd to ask
        vars(node)["_sample"] = lambda host: replace(plain(host), services=self._show())
        node.write("/var/lib/dpkg/info/openssh-server.list", f"/lib/systemd/system/{SSH}\n")
        node.install(**{"openssh-server": "1"})
        node.restart()
        node.wait(1200, step=300)

    def _show(self) -> SystemdServices:
        is_dead = self.is_dead()
        return SystemdServices(active=(SSH,) * (not is_dead), failed=(SSH,) * is_dead, stopped=())

    def reboot(self) -> None:
        self.node.restart()
        for _ in range(6):
            self.node.wait(300, step=150)
            if self.node.has_ordered_reboot:
                self.node.restart()

    def install_kernel(self) -> None:
        self.node.install_next()
        self.node.run_apt("apt-get dist-upgrade", {f"linux-image-{NEW}": NEW})
        self.node.wait(600, step=120)

    def die_with_next_boot(self) -> None:
        boot = self.node.boot
        self.is_dead = lambda: self.node.boot != boot

    def show(self, command: str = "status") -> str:
        return self.node.trialboot(command)[1]

    @property
    def suspects(self) -> list[tuple[str, ...]]:
        return [each.suspects for each in load_package_failures(self.node.host) if each.losses]

    @property
    def is_cordoned(self) -> bool:
        return bool(self.node.server.cluster.nodes["a"]["spec"].get("unschedulable"))


@pytest.fixture
def story() -> Iterator[Story]:
    with member() as node:
        yield Story(node)


def test_kernel_that_kills_sshd_is_rolled_back_until_that_is_accepted(story: Story) -> None:
    node = story.node
    assert LINE in story.show("contract")
    story.is_dead = lambda: node.running_release() == NEW
    story.install_kernel()
    story.reboot()
    assert (node.running_release(), story.suspects) == (OLD, [])
    assert f"trialboot accept '{LINE}'" in story.show()
    assert node.trialboot(f"accept {LINE}")[0] == 0
    story.reboot()
    assert node.running_release() == NEW


def test_failure_that_the_known_good_has_too_stops_no_kernel(story: Story) -> None:
    story.install_kernel()
    story.die_with_next_boot()
    story.reboot()
    assert (story.node.running_release(), story.is_cordoned) == (OLD, False)
    story.reboot()
    assert story.node.running_release() == NEW
    assert LINE in story.show()


@pytest.mark.parametrize("needs_boot", [False, True])
def test_sshd_that_dies_with_its_package_stops_that_version_alone(story, needs_boot) -> None:
    story.is_dead = lambda: not needs_boot and story.node.packages["openssh-server"] == "2"
    story.node.install(**{"openssh-server": "2", "vim": "2"})
    if needs_boot:
        story.die_with_next_boot()
        story.reboot()
    story.node.wait(1800, step=300)
    assert (story.suspects, story.is_cordoned) == ([("openssh-server@2",)], False)
    assert "openssh-server@2" in story.node.server.board["node.a"]


def test_sshd_that_fails_at_rest_is_named_and_stops_nothing(story: Story) -> None:
    story.is_dead = lambda: True
    story.node.wait(1400, step=700)
    assert f"{SSH} has failed" in story.show()
    story.node.install(**{"openssh-server": "2"})
    story.install_kernel()
    story.reboot()
    assert (story.node.running_release(), story.suspects) == (NEW, [])
