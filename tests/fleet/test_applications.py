"""Ordinary clusters: single pods, pools, bad releases, few servers, and a kernel each week."""

from functools import partial

import pytest

from tests.fleet.agenda import DAY, HOUR, MINUTE, WEEK
from tests.fleet.faults import Fault
from tests.fleet.hosts import Update
from tests.fleet.pods import CRASHES, App
from tests.fleet.rebooters import SUNDAY, Rebooter
from tests.fleet.worlds import Bug, Layout, World

KURED, WINDOW = Rebooter.KURED, Rebooter.KURED_WINDOW


def make_world(nodes, fault=None, rebooter=KURED, servers=0, **more):
    return World(Layout(nodes=nodes, rebooter=rebooter, bug=Bug(fault), servers=servers, **more))


def roll_out(world, seconds):
    """Release the next kernel; return the kernel of each host after some time."""
    world.release(Update(len(world.updates)), HOUR)
    world.agenda.run_for(seconds)
    return [host.runs.number for host in world.hosts]


def list_rollbacks(world):
    return [name for _, name, text in world.log if text == "reboots into kernel 0"]


@pytest.mark.parametrize("fault", [Fault.ONE_APP, Fault.VOLUMES])
def test_kernel_that_breaks_one_application_on_each_node_is_rolled_back(fault):
    world = make_world(6, fault)
    database = App("db", has_volume=True, is_sensitive=True)
    world.scheduler.deploy(database, world.hosts, is_local=True)
    world.scheduler.place()
    world.agenda.run_for(HOUR)
    assert (roll_out(world, 2 * DAY), world.most_broken) == ([0] * 6, 1)


def test_evicted_pods_do_not_land_on_the_other_node_with_the_bad_kernel():
    world = make_world(4, Fault.APPS_CRASH)
    roll_out(world, DAY)
    broken, empty = (host.name for host in world.hit[:2])
    assert (list_rollbacks(world)[:2], world.most_broken) == ([empty, broken], 1)


def test_drain_that_a_broken_replica_blocks_does_not_keep_the_rollback_waiting():
    world = make_world(2, Fault.ONE_APP)
    world.scheduler.deploy(App("web", has_budget=True, is_sensitive=True), world.hosts)
    world.scheduler.place()
    roll_out(world, 5 * HOUR)
    assert "cannot evict web" in world.trace()
    assert (list_rollbacks(world)[:1], world.excuses) == ([world.hit[0].name], set())


def test_bad_releases_in_each_soak_cause_no_reboot():
    world = make_world(3)
    add = partial(world.scheduler.add_broken_pod, trouble=CRASHES)
    world.on_boot = lambda _: world.agenda.after(
        10 * MINUTE, lambda: [*map(add, world.scheduler.apps[:3])]
    )
    assert (roll_out(world, DAY), list_rollbacks(world)) == ([1] * 3, [])


def test_outage_that_nodes_without_the_kernel_share_causes_no_reboot():
    world = make_world(3, rebooter=Rebooter.PLAY)
    web = world.scheduler.deploy(App("web"), world.hosts)
    world.scheduler.place()
    world.agenda.run_for(HOUR)
    world.on_trial = lambda _: world.scheduler.set_trouble(web, CRASHES)
    assert (roll_out(world, DAY), list_rollbacks(world)) == ([1] * 3, [])
    assert '"broken"' in world.trace()


@pytest.mark.parametrize("days", [1, 9])
@pytest.mark.parametrize(("uptime", "resets"), [(10 * MINUTE, 2), (2 * HOUR, 3)])
def test_host_that_hangs_is_soon_back_however_late_it_is_found(days, uptime, resets):
    world = World(Layout(nodes=1, rebooter=Rebooter.TIMER, bug=Bug(after=uptime), servers=1))
    roll_out(world, days * DAY)
    for _ in range(7):
        world.run_day_with_resets()
    assert (world.most_resets, world.hosts[0].runs.number) == (resets, 0)


def test_three_servers_need_two_windows():
    world = make_world(3, rebooter=WINDOW, servers=3)
    assert [roll_out(world, 2 * WEEK) for _ in range(3)] == [[n] * 3 for n in (1, 2, 3)]


def test_two_empty_servers_do_not_keep_the_third_out_of_the_window():
    world = make_world(3, rebooter=WINDOW, servers=3)
    for host in world.hosts[:2]:
        world.drain(host)
    for host in world.hosts[:2]:
        world.uncordon(host)
    world.updates.append(Update(1))
    for host, pause in zip(world.hosts, (WEEK, SUNDAY - HOUR / 2, 0), strict=True):
        world.install(host)
        world.agenda.run_for(pause)
    world.agenda.run_for(DAY)
    assert [host.runs.number for host in world.hosts] == [1] * 3


@pytest.mark.parametrize(("nodes", "servers", "behind"), [(3, 1, 1), (3, 3, 2)])
def test_servers_keep_up_with_a_kernel_in_each_window(nodes, servers, behind):
    world = make_world(nodes, rebooter=WINDOW, servers=servers)
    assert max(week - min(roll_out(world, WEEK)) for week in range(1, 11)) == behind
