"""A drain that a disruption budget blocks holds up its own node, and no other."""

from dataclasses import replace

import pytest

from tests.fleet.agenda import DAY, HOUR
from tests.fleet.faults import Fault
from tests.fleet.hosts import Update
from tests.fleet.pods import App, Pod
from tests.fleet.rebooters import Rebooter
from tests.fleet.worlds import Bug, Layout, World


def make_world(nodes: int, servers: int = 0, fault: Fault | None = None) -> World:
    layout = Layout(nodes=nodes, rebooter=Rebooter.KURED, bug=Bug(fault), servers=servers, seed=1)
    world = World(layout)
    world.agenda.run_for(HOUR)
    return world


def protect_last_replica(world: World, host_number: int) -> None:
    """Give a host the only working pod of an application with a budget."""
    host = world.hosts[host_number]
    app = world.scheduler.deploy(App(f"db-{host.name}", has_budget=True), [host], is_local=True)
    app.pods.append(Pod(app))  # it is never scheduled
    world.scheduler.place()


@pytest.mark.parametrize(
    ("nodes", "servers", "blocked", "days"),
    [(6, 0, [0], 1), (8, 0, [0, 1, 2], 1), (6, 3, [0], 3), (4, 3, [3], 3)],
)
def test_nodes_that_cannot_be_drained_do_not_starve_the_others(nodes, servers, blocked, days):
    world = make_world(nodes, servers)
    for number in blocked:
        protect_last_replica(world, number)
    world.release(Update(1), HOUR)
    world.agenda.run_for(days * DAY)
    assert [n for n, host in enumerate(world.hosts) if host.runs.number == 0] == blocked
    assert "cannot evict db" in world.trace()
    assert world.excuses == set()


def test_node_that_cannot_be_drained_does_not_keep_the_turn_for_a_rollback():
    world = make_world(4)
    world.release(Update(1), HOUR)
    world.agenda.run_for(DAY)
    for number in (0, 1, 2):
        protect_last_replica(world, number)
    board = world.api.board
    world.api.board = replace(board, rules=replace(board.rules, recall=("kernel 6.12.1",)))
    for host in world.hosts[:3]:
        host.node.poll()
    world.agenda.run_for(3.5 * HOUR)
    assert [host.runs.number for host in world.hosts] == [1, 1, 1, 0]


def test_rollback_that_a_budget_blocks_waits_for_a_person():
    world = make_world(1, fault=Fault.ONE_APP)
    (host,) = world.hosts
    web = world.scheduler.deploy(App("web", has_budget=True, is_sensitive=True), world.hosts)
    world.scheduler.place()
    world.agenda.run_for(HOUR)
    world.on_boot = lambda _: web.pods.append(Pod(web))
    world.release(Update(1), 0)
    world.agenda.run_for(4 * HOUR)
    assert (host.runs.number, "cannot evict web" in world.trace()) == (1, True)
    assert world.excuses == set()
    world.agenda.run_for(3 * HOUR)
    assert "a person freed a drain from a disruption budget" in world.excuses
    assert "reboots into kernel 0" in world.trace()
