"""What a bad package costs, with and without a repair, and that its fix is enough."""

from dataclasses import replace

import pytest

from tests.fleet.agenda import DAY, HOUR
from tests.fleet.faults import Fault
from tests.fleet.package_worlds import (
    AT_BOOT,
    AT_ONCE,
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


@pytest.mark.parametrize("fault", AT_BOOT)
def test_kured_stops_within_the_budget_and_goes_on_after_the_fix(tmp_path, fault):
    world = PackageWorld(replace(LAYOUT, fault=fault), tmp_path)
    assert (world.play().laws, bool(world.broken_in_all)) == ([], True)


@pytest.mark.parametrize("rebooter", [Rebooter.KURED, SCRIPT])
@pytest.mark.parametrize("repair", [Repair.DOWNGRADE, Repair.HOLD, Repair.UNDO])
def test_repair_of_one_node_does_not_free_the_next(tmp_path, rebooter, repair):
    layout = replace(LAYOUT, rebooter=rebooter, repair=repair, person_comes=HOUR)
    world = PackageWorld(layout, tmp_path)
    assert (world.play().laws, len(world.broken_in_all)) == ([], 1)


@pytest.mark.parametrize("fault", AT_ONCE)
def test_turns_stop_a_fault_that_acts_at_once(tmp_path, fault):
    layout = replace(LAYOUT, servers=3, fault=fault, acts_at_once=True, repair=Repair.DOWNGRADE)
    world = PackageWorld(replace(layout, has_libc=False), tmp_path)
    assert (world.play().laws, bool(world.broken_in_all)) == ([], True)


def test_fix_arrives_after_two_nodes_have_recovered_with_the_bad_version(tmp_path):
    layout = replace(LAYOUT, fault=Fault.NO_ROUTES, acts_at_once=True, repair=Repair.RESTART)
    world = PackageWorld(replace(layout, has_libc=False, has_second_night=True), tmp_path)
    assert (world.play().laws, len(world.broken_in_all)) == ([], 2)


@pytest.mark.parametrize("acts_at_once", [False, True])
def test_innocent_package_that_fits_the_fault_neither_frees_the_culprit_nor_stops_its_fix(
    tmp_path, acts_at_once
):
    layout = replace(LAYOUT, fault=Fault.NO_FORWARDING, culprit="pam", repair=Repair.UNDO)
    layout = replace(layout, acts_at_once=acts_at_once, has_second_night=True, innocent="systemd")
    result = PackageWorld(layout, tmp_path).play()
    assert (result.laws, any("retry" in note for note in result.notes)) == ([], False)


def test_reboot_does_not_hide_the_fault_of_an_upgrade():
    assert play_package_world(1320060).laws == []


@pytest.mark.parametrize("seed", [1335157, 2300104], ids=["trial", "soak"])
def test_bad_package_does_not_stop_a_good_kernel(seed):
    assert play_package_world(seed).laws == []


def test_soft_lockup_after_an_upgrade_stops_a_good_package_only_for_a_while():
    assert play_package_world(2320087, is_good=True).laws == []


def test_good_package_reaches_twenty_nodes_in_one_morning(tmp_path):
    result = PackageWorld(replace(LAYOUT, nodes=20, fault=None, has_libc=False), tmp_path).play()
    (hours,) = result.figures.values()
    assert (result.laws, hours < 6) == ([], True)


def test_half_of_the_nodes_stay_in_service_if_all_reboot_without_asking(tmp_path):
    world = after_days(2, tmp_path, nodes=6, rebooter=Rebooter.NIGHTLY, fault=Fault.MOUNT)
    assert (world.most_broken, sum(host.is_in_service for host in world.hosts)) == (6, 3)


def test_upgrades_that_ask_nobody_break_all_nodes(tmp_path):
    layout = replace(LAYOUT, servers=3, fault=Fault.GPU, acts_at_once=True, takes_turns=False)
    assert PackageWorld(replace(layout, has_libc=False), tmp_path).play().laws == [
        "budget: 5 broken in all, of 2 allowed",
        "servers: 3 servers broken",
    ]


@pytest.mark.parametrize(("repair", "version"), [(Repair.DOWNGRADE, NEW), (Repair.HOLD, OLD)])
def test_downgraded_package_is_back_the_next_night_unless_it_is_held(tmp_path, repair, version):
    plain = {"nodes": 1, "has_libc": False, "takes_turns": False}
    world = after_days(1.8, tmp_path, fault=Fault.GPU, acts_at_once=True, repair=repair, **plain)
    assert world.installed[world.hosts[0]][world.culprit] == version


def test_timer_runs_between_six_and_seven_and_makes_up_for_a_missed_day(tmp_path):
    world = after_days(0, tmp_path, fault=None, has_libc=False, takes_turns=False)
    off, *others = world.hosts
    world.hang(off)
    world.agenda.run_for(17 * HOUR - 1)
    assert world.agenda.now().hour == 5
    assert {world.installed[host][world.culprit] for host in world.hosts} == {OLD}
    world.agenda.run_for(HOUR + 1)
    assert [host for host in world.hosts if world.installed[host][world.culprit] == NEW] == others
    world._restart(off, off.node.panics())
    world.agenda.run_for(2 * HOUR)
    assert world.installed[off][world.culprit] == NEW
