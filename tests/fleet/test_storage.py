"""No rollout costs a replicated volume its last good replica."""

import pytest

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.faults import Fault
from tests.fleet.hosts import Update
from tests.fleet.rebooters import Rebooter
from tests.fleet.storage import GOOD, Volume
from tests.fleet.worlds import Bug, Layout, World


def make_world(rebooter, fault=None, replicas=3):
    """Return three nodes with one volume, whose rebuild takes longer than a soak."""

    class WithVolume(World):
        def draw_volumes(self):
            placed = dict.fromkeys(self.hosts[:replicas], (GOOD, 0.0))
            return [Volume("v", replicas, 2 * HOUR, replicas=placed)]

    layout = Layout(nodes=3, rebooter=rebooter, bug=Bug(fault), servers=0, has_storage=True)
    return WithVolume(layout)


def roll_out(world):
    world.release(Update(1), MINUTE)
    world.agenda.run_for(5 * DAY)
    return [host.runs.number for host in world.hosts]


@pytest.mark.parametrize("rebooter", [Rebooter.KURED, Rebooter.TIMER])
def test_canary_rolls_back_a_kernel_that_kills_its_agent(rebooter):
    world = make_world(rebooter, Fault.STORAGE_AGENT)
    assert (roll_out(world), len(set(world.hit))) == ([0] * 3, 1)
    assert "takes the last good replica" not in world.trace()
    assert len(world.storage.volumes[0].list_hosts(GOOD)) == 3


@pytest.mark.parametrize("rebooter", [Rebooter.KURED, Rebooter.TIMER, Rebooter.PLAY])
@pytest.mark.parametrize("replicas", [1, 2, 3])
def test_good_kernel_waits_for_each_rebuild_and_arrives(rebooter, replicas):
    world = make_world(rebooter, replicas=replicas)
    assert (roll_out(world), world.taken_replica) == ([1] * 3, "")


def test_law_of_replicas_finds_nodes_that_cannot_read_their_volumes():
    world = make_world(Rebooter.KURED)
    world.api.read_volumes = lambda _node, **_: ()
    roll_out(world)
    assert "takes the last good replica of v" in world.taken_replica


def test_law_of_repair_finds_an_agent_that_stays_dead():
    world = make_world(Rebooter.KURED, Fault.STORAGE_AGENT)
    world.ignored = ("workload: agent *",)
    roll_out(world)
    assert "the agent of worker-2 stays broken" in world.left_broken
