"""An application fails on a node with a recent kernel and a later package run. Which is blamed?"""

from functools import partial

import pytest

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.apt import NEW, OLD
from tests.fleet.faults import Fault
from tests.fleet.hosts import Update
from tests.fleet.package_worlds import PackageLayout, PackageWorld
from tests.fleet.pods import CRASHES, App
from tests.fleet.rebooters import Rebooter
from tests.fleet.screens import show
from tests.unit.cli.node_in_repair import list_commands
from tests.unit.screens.pointers import Place, find_last_screens
from trialboot.core.rollout.board_entries import Passed

PLUGIN = Place("kubectl trialboot status")


class Story(PackageWorld):
    """Three nodes get a kernel. pam is on no list of vital packages."""

    def __init__(self, folder, fault=None):
        layout = PackageLayout(
            nodes=3, rebooter=Rebooter.KURED, fault=fault, culprit="pam", acts_at_once=bool(fault)
        )
        super().__init__(layout, folder)
        self.first, self.second, _ = self.hosts
        self.blog = self.scheduler.deploy(App("blog", is_sensitive=True), [self.second])
        self.scheduler.place()
        self.agenda.run_for(HOUR)

    def roll_out_kernel(self, days):
        self.release(Update(1), HOUR)
        self.agenda.run_for(days * DAY)
        assert self.kernels == [1, 1, 1]

    @property
    def kernels(self):
        return [host.runs.number for host in self.hosts]

    def move_blog(self, host, seconds):
        (pod,) = self.blog.pods
        pod.home = host
        self.scheduler.evict(pod)
        self.scheduler.place()
        self.agenda.run_for(seconds)

    def install_while_drained(self, host):
        (pod,) = self.blog.pods
        pod.home = None if pod.home is host else pod.home
        self.drain(host)
        self._install(host, {"pam": NEW})
        self.agenda.run_for(10 * MINUTE)
        self.uncordon(host)
        self.agenda.run_for(HOUR)

    @property
    def is_kernel_in_doubt(self):
        successes = [each for each in self.api.board.reports if isinstance(each, Passed)]
        return any(each.is_unhealthy or each.blamed or each.why for each in successes)

    def list_last_screens(self, host):
        commands = ("trialboot status", "trialboot why")
        starts = (PLUGIN, Place(f"kubectl trialboot why {host.name}"))
        starts += tuple(Place(command, host.name) for command in commands)
        return {x for each in starts for x in find_last_screens(each, partial(show, self))}


def assert_screens_lead_to_the_downgrade(story, host):
    why = Place("trialboot why", host.name)
    assert story.list_last_screens(host) == {why}
    assert show(story, PLUGIN).startswith(f"STOPPED: pam@2 failed on {host.name}")
    assert "pam@2" in show(story, Place(f"kubectl trialboot why {host.name}"))
    for screen in (show(story, why), show(story, Place("trialboot status", host.name))):
        assert screen.startswith("ATTENTION: unhealthy since a package run: applications")
        assert ("pam 1 → 2" in screen, "came with" in screen) == (True, True)
    assert list_commands(show(story, why)) == [
        "apt-get install --allow-downgrades --no-remove pam=1"
    ]


@pytest.mark.parametrize("days", [1, 5])
def test_application_that_comes_back_to_an_upgraded_node_blames_only_the_package(tmp_path, days):
    story = Story(tmp_path, Fault.ONE_APP)
    story.roll_out_kernel(days)
    for host in story.hosts:
        story.move_blog(host, HOUR)
    story.install_while_drained(story.first)
    story.move_blog(story.first, 20 * MINUTE)
    for _ in range(2):
        assert (story.is_kernel_in_doubt, story.kernels) == (False, [1, 1, 1])
        assert_screens_lead_to_the_downgrade(story, story.first)
        story.agenda.run_for(3 * HOUR)

    story._install(story.first, {"pam": OLD})
    story.agenda.run_for(2 * MINUTE)
    assert not story.is_kernel_in_doubt
    story.agenda.run_for(20 * MINUTE)
    (hold,) = list_commands(show(story, Place("trialboot why", story.first.name)))
    assert (hold.startswith("apt-mark hold"), story.kernels) == (True, [1, 1, 1])


def test_it_is_enough_that_the_application_has_worked_under_the_kernel_on_another_node(tmp_path):
    story = Story(tmp_path, Fault.ONE_APP)
    story.blog.pods[0].home = story.second
    story.roll_out_kernel(1)
    story.install_while_drained(story.first)
    story.move_blog(story.first, 2 * HOUR)
    assert (story.is_kernel_in_doubt, story.kernels) == (False, [1, 1, 1])
    assert_screens_lead_to_the_downgrade(story, story.first)


def test_package_that_breaks_a_running_pod_casts_no_doubt_on_the_kernel(tmp_path):
    story = Story(tmp_path, Fault.ONE_APP)
    story.roll_out_kernel(5)
    story.move_blog(story.first, DAY)
    story._install(story.first, {"pam": NEW})
    story.agenda.run_for(20 * MINUTE)
    assert not story.is_kernel_in_doubt
    assert_screens_lead_to_the_downgrade(story, story.first)


def test_kernel_stays_a_suspect_without_a_later_package_run(tmp_path):
    story = Story(tmp_path)
    story.move_blog(story.first, HOUR)
    story.install_while_drained(story.first)
    story.move_blog(story.second, HOUR)
    story.roll_out_kernel(1)
    story.first.runs = Update(1, Fault.ONE_APP)
    story.move_blog(story.first, 25 * MINUTE)
    assert story.is_kernel_in_doubt
    for place in story.list_last_screens(story.first):
        assert (place.node, "roll-back" in show(story, place)) == (story.first.name, True)


def test_run_that_the_application_has_passed_does_not_excuse_the_kernel(tmp_path):
    story = Story(tmp_path)
    story.roll_out_kernel(1)
    story.install_while_drained(story.first)
    story.move_blog(story.first, HOUR)
    story.scheduler.set_trouble(story.blog, CRASHES, story.agenda.seconds)
    story.move_blog(story.first, 25 * MINUTE)
    assert (story.is_kernel_in_doubt, story.first.node.list_stopped_versions()) == (True, ())


def test_later_run_does_not_excuse_a_kernel_under_which_the_application_never_worked(tmp_path):
    story = Story(tmp_path)
    story.blog.pods[0].home = story.second
    story.roll_out_kernel(1)
    story.updates.append(Update(2, Fault.ONE_APP))
    story.install(story.first)
    story.agenda.run_for(6 * HOUR)
    story.install_while_drained(story.first)
    assert story.kernels == [2, 1, 1]
    moved_at = story.agenda.seconds
    story.move_blog(story.first, 4 * HOUR)
    assert f"{story.first.name}: reboots into kernel 1" in story.trace(moved_at)
