"""Applications shaped like real ones: crashes, sidecars, runners, seals and scale to zero."""

from dataclasses import replace

import pytest

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.faults import Fault
from tests.fleet.hosts import Update
from tests.fleet.pods import App
from tests.fleet.rebooters import Rebooter
from tests.fleet.worlds import Bug, Layout, World
from trialboot.core.rollout.board import BoardSettings, Budget
from trialboot.core.rollout.board_entries import Proven


def make_world(nodes, fault, app, hosts, *, is_alone=False, is_local=True):
    """Return a cluster with kured, in which an application has long run on the first hosts."""

    class WithApplication(World):
        def deploy_applications(self):
            if not is_alone:
                super().deploy_applications()
            self.scheduler.deploy(app, self.hosts[:hosts], is_local=is_local)

    return WithApplication(Layout(nodes=nodes, rebooter=Rebooter.KURED, bug=Bug(fault), servers=0))


def roll_out(world, seconds, **bug):
    """Release the next kernel; return how many hosts run it after some time."""
    world.release(Update(1, **bug), HOUR)
    world.agenda.run_for(seconds)
    return sum(host.runs.number for host in world.hosts)


def count_rollbacks(world):
    return world.trace().count("reboots into kernel 0")


@pytest.mark.parametrize("minutes", [17, 47])
def test_kernel_that_kills_an_application_now_and_then_is_rolled_back(minutes):
    world = make_world(6, Fault.NOW_AND_THEN, App("jvm", has_volume=True, is_sensitive=True), 6)
    assert roll_out(world, 2 * DAY, kills_every=minutes * MINUTE) == 0
    assert count_rollbacks(world)


@pytest.mark.parametrize("code", [0, 137])
def test_application_that_has_always_ended_now_and_then_causes_no_rollback(code):
    app = App("leaks", exit_period=40 * MINUTE, exit_code=code)
    world = make_world(3, None, app, 1, is_local=False)
    assert (roll_out(world, DAY), count_rollbacks(world)) == (3, 0)
    assert "unwell" not in world.trace()


@pytest.mark.parametrize("owner", ["StatefulSet", "Cluster"])
def test_new_sidecar_does_not_hide_a_bad_kernel(owner):
    app = App("db", has_volume=True, is_sensitive=True, owner=owner, has_sidecar=True)
    world = make_world(3, Fault.ONE_APP, app, 1)
    roll_out(world, DAY)
    assert (world.hosts[0].runs.number, world.left_broken) == (0, "")
    assert count_rollbacks(world)


def test_application_that_was_scaled_to_zero_is_remembered():
    app = App("keda", is_sensitive=True)
    world = make_world(1, Fault.ONE_APP, app, 1, is_local=False)
    world.scheduler.scale(app, 0)
    world.agenda.run_for(DAY)
    assert roll_out(world, 4 * HOUR) == 1
    world.scheduler.scale(app, 1)
    world.agenda.run_for(4 * HOUR)
    assert count_rollbacks(world)


@pytest.mark.parametrize(
    ("fault", "updated", "loaded"), [(None, 4, True), (Fault.APPS_CRASH, 0, False)]
)
def test_runners_are_the_load_of_their_nodes(fault, updated, loaded):
    app = App("runner", owner="EphemeralRunner", is_task=True)
    world = make_world(4, fault, app, 4, is_alone=True)
    assert roll_out(world, DAY) == updated
    assert any(isinstance(e, Proven) and not e.idle for e in world.api.board.reports) is loaded


def test_cluster_without_applications_is_updated_and_reports_no_load():
    world = make_world(4, None, App("none"), 0, is_alone=True)
    assert roll_out(world, 6 * HOUR) == 4
    assert {each.idle for each in world.api.board.reports} == {True}


@pytest.mark.parametrize("ignored", [(), ("application: ns/vault",)])
def test_sealed_application_causes_a_rollback_unless_it_is_ignored(ignored):
    world = make_world(3, None, App("vault", has_volume=True, needs_person=True), 3)
    world.ignored = ignored
    is_smooth = (roll_out(world, DAY), count_rollbacks(world)) == (3, 0)
    assert is_smooth is bool(ignored)


def test_law_of_repair_finds_an_application_that_stays_broken():
    world = make_world(2, Fault.ONE_APP, App("db", is_sensitive=True), 1)
    world.ignored = ("application: *",)
    roll_out(world, DAY)
    assert world.left_broken == "db stays broken on worker-1; other alerts: none"


@pytest.mark.parametrize("is_limited", [True, False])
def test_kernel_that_kills_one_node_each_night_stops_at_twice_the_budget(is_limited):
    bug = Bug(after=2 * HOUR)
    world = World(
        Layout(nodes=3, rebooter=Rebooter.TIMER, bug=bug, replaces=True, period=14 * DAY)
    )
    if not is_limited:
        world.api.board = replace(world.api.board, rules=BoardSettings(budget=Budget(100)))
    world.run_bad_kernels()
    assert (len(world.lost[1]) == 4, not world.find_broken_law_of_losses()) == (is_limited,) * 2


def test_node_that_never_rebooted_has_seen_the_crashes_of_its_applications():
    world = make_world(2, None, App("leaks", exit_period=50 * MINUTE), 1)
    world.agenda.run_for(HOUR)
    seen = world.hosts[0].node.work.usual.applications
    assert [one.is_steady for one in seen if one.name == "ns/leaks"] == [False]
