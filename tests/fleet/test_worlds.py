"""In drawn clusters no more nodes are broken than the budget, and the good kernel arrives."""

from dataclasses import replace

import pytest

from tests.fleet.agenda import DAY, HOUR
from tests.fleet.faults import Fault
from tests.fleet.hosts import Update
from tests.fleet.rebooters import Rebooter
from tests.fleet.worlds import Bug, Layout, World
from trialboot.core.rollout.board import BoardSettings, Budget

KURED, TIMER = Rebooter.KURED, Rebooter.TIMER
HANGS, BREAKS = (Bug(each, only_in_zone=True) for each in (Fault.KILLS, Fault.APPS_CRASH))
LATE_ZONE = Layout(nodes=27, rebooter=KURED, bug=BREAKS, zone=9, zone_lag=2 * DAY, period=4 * DAY)


def after_bad_kernels(layout, kind=World):
    world = kind(layout)
    world.run_bad_kernels()
    return world


def test_law_of_the_bound_finds_a_budget_that_is_too_large():
    world = World(replace(LATE_ZONE, rebooter=TIMER, zone_lag=4 * DAY, period=6 * DAY))
    world.api.board = replace(world.api.board, rules=BoardSettings(budget=Budget(1000)))
    assert [law.partition(":")[0] for law in world.find_broken_laws()] == ["bound"]


def test_zone_with_other_hardware_is_not_lost_after_sixteen_successes():
    assert 1 <= len(set(after_bad_kernels(LATE_ZONE).hit)) <= LATE_ZONE.budget


def test_pool_never_follows_its_dead_first_node():
    layout = Layout(
        nodes=9,
        rebooter=TIMER,
        bug=HANGS,
        zone=4,
        is_zone_a_kind=True,
        zone_lag=DAY,
        period=13 * DAY,
    )
    assert len(after_bad_kernels(layout).hit) == 1


def test_hang_after_twenty_hours_takes_the_workers_but_leaves_the_quorum():
    world = after_bad_kernels(Layout(nodes=6, rebooter=KURED, bug=Bug(after=20 * HOUR)))
    assert (len(world.hit), world.most_servers_dead) == (4, 1)


def test_replaced_nodes_do_not_feed_a_late_hang():
    layout = Layout(
        nodes=12, rebooter=KURED, bug=Bug(after=2 * HOUR), servers=0, replaces=True, period=2 * DAY
    )
    assert 1 <= len(after_bad_kernels(layout).hit) <= 8


def test_kernel_that_fails_each_first_trial_is_stopped():
    class FirstTrialFails(World):
        def shows_bug(self, host):
            return host not in self.hit

    layout = Layout(nodes=6, rebooter=KURED, bug=Bug(Fault.PEERS_SILENT))
    assert len(after_bad_kernels(layout, FirstTrialFails).hit) == 3


@pytest.mark.parametrize("rebooter", [KURED, TIMER])
def test_autoscaler_and_a_node_that_is_long_off_starve_no_rollout(rebooter):
    world = after_bad_kernels(Layout(nodes=8, rebooter=rebooter, bug=Bug()))
    steady = world.hosts[:5]
    if rebooter is TIMER:  # kured's own gate waits for each Node
        world.hang(steady.pop())
    world.agenda.every(4 * HOUR, 0, lambda: world.replace_host(world.hosts[5], world.updates[0]))
    world.release(Update(2), 6 * HOUR)
    world.agenda.run_for(10 * DAY)
    assert {host.proven.number for host in steady} == {2}, world.trace()
