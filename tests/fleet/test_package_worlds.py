"""What a bad package costs, with and without a repair, and that its fix is enough."""

from dataclasses import replace

import pytest

from tests.fleet.agenda import DAY, HOUR
from tests.fleet.faults import Fault
from tests.fleet.package_worlds import (
    AT_BOOT,
    AT_ONCE,
    CULPRIT,
    NEW,
    OLD,
    PackageLayout,
    PackageWorld,
    Repair,
    play_package_world,
)
from tests.fleet.rebooters import Rebooter
from tests.fleet.true_site import SCRIPT

LAYOUT = PackageLayout(nodes=5, rebooter=Rebooter.KURED, fault=Fault.RUNTIME)


def after_days(days, folder, **changes):
    world = PackageWorld(replace(LAYOUT, **changes), folder)
    world.publish_packages()
    world.agenda.run_for(days * DAY)
    return world


@pytest.mark.parametrize("is_good", [False, True])
@pytest.mark.parametrize("seed", [1, 41])
def test_drawn_world_keeps_all_laws(seed, is_good):
    assert play_package_world(seed, is_good=is_good).laws == []


@pytest.mark.parametrize("fault", [one for one in AT_BOOT if one is not Fault.GPU])
def test_kured_stops_at_the_budget_and_goes_on_after_the_fix(tmp_path, fault):
    world = PackageWorld(replace(LAYOUT, fault=fault), tmp_path)
    assert (world.play().laws, world.most_broken) == ([], 2)


def test_script_that_asks_stops_at_the_budget(tmp_path):
    world = PackageWorld(replace(LAYOUT, rebooter=SCRIPT), tmp_path)
    assert (world.play().laws, world.most_broken) == ([], 2)


def test_half_of_the_nodes_stay_in_service_if_all_reboot_without_asking(tmp_path):
    world = after_days(2, tmp_path, nodes=6, rebooter=Rebooter.NIGHTLY, fault=Fault.MOUNT)
    assert (world.most_broken, sum(host.is_in_service for host in world.hosts)) == (6, 3)


@pytest.mark.parametrize("fault", AT_ONCE)
def test_upgrades_that_ask_nobody_break_all_nodes_until_the_fix(tmp_path, fault):
    layout = replace(LAYOUT, nodes=3, fault=fault, acts_at_once=True, has_libc=False)
    world = PackageWorld(layout, tmp_path)
    assert (world.play().laws, world.most_broken) == ([], 3)


@pytest.mark.parametrize(("repair", "version"), [(Repair.DOWNGRADE, NEW), (Repair.HOLD, OLD)])
def test_downgraded_package_is_back_the_next_night_unless_it_is_held(tmp_path, repair, version):
    world = after_days(
        1.8, tmp_path, nodes=1, fault=Fault.GPU, acts_at_once=True, has_libc=False, repair=repair
    )
    assert world.installed[world.hosts[0]][CULPRIT] == version


def test_timer_runs_between_six_and_seven_and_makes_up_for_a_missed_day(tmp_path):
    world = after_days(0, tmp_path, fault=None, has_libc=False)
    off, *others = world.hosts
    world.hang(off)
    world.agenda.run_for(17 * HOUR - 1)
    assert world.agenda.now().hour == 5
    assert {world.installed[host][CULPRIT] for host in world.hosts} == {OLD}
    world.agenda.run_for(HOUR + 1)
    assert [host for host in world.hosts if world.installed[host][CULPRIT] == NEW] == others
    world._restart(off, off.node.panics())
    world.agenda.run_for(2 * HOUR)
    assert world.installed[off][CULPRIT] == NEW
