"""A package that breaks each boot costs no more nodes than the budget, and its fix is enough."""

import pytest

from tests.fleet.agenda import DAY, HOUR
from tests.fleet.package_worlds import (
    FAULTS,
    SCRIPT,
    PackageLayout,
    PackageWorld,
    play_package_world,
)
from tests.fleet.rebooters import Rebooter


@pytest.mark.parametrize("seed", [0, 41])
def test_drawn_world_with_a_package_fault_keeps_all_laws(seed):
    assert play_package_world(seed).laws == []


@pytest.mark.parametrize("fault", FAULTS)
def test_kured_stops_at_the_budget_and_goes_on_after_the_fix(tmp_path, fault):
    world = PackageWorld(PackageLayout(nodes=5, rebooter=Rebooter.KURED, fault=fault), tmp_path)
    assert (world.play().laws, world.most_broken) == ([], 2)


def test_script_that_asks_stops_at_the_budget(tmp_path):
    world = PackageWorld(PackageLayout(nodes=5, rebooter=SCRIPT, fault=FAULTS[0]), tmp_path)
    assert (world.play().laws, world.most_broken) == ([], 2)


def test_half_of_the_nodes_stay_in_service_if_all_reboot_without_asking(tmp_path):
    layout = PackageLayout(nodes=6, rebooter=Rebooter.NIGHTLY, fault=FAULTS[-1])
    world = PackageWorld(layout, tmp_path)
    world.run_packages()
    world.agenda.run_for(DAY)
    assert (world.most_broken, sum(host.is_in_service for host in world.hosts)) == (6, 3)


@pytest.mark.parametrize("late", [0, HOUR])
def test_blackout_cordons_no_healthy_node(tmp_path, late):
    layout = PackageLayout(nodes=4, servers=3, rebooter=Rebooter.KURED, fault=None, blackout=late)
    assert PackageWorld(layout, tmp_path).play().laws == []
