"""Mishaps reach the nodes as they would in reality, and the laws on them go by the truth."""

from dataclasses import replace

import pytest

from tests.fleet import figures
from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.drawing import MixedLayout
from tests.fleet.mishaps import Occasion, parse_mishaps
from tests.fleet.mixed_world import MixedWorld
from tests.fleet.rebooters import Rebooter
from tests.fleet.runs import Variant
from tests.fleet.worlds import Bug
from trialboot.core.rollout.board_entries import (
    COMPARISON,
    PACKAGES_FAILED,
    ApplicationComparisonReport,
    Failed,
    PackagesFailed,
    Proven,
    Soaking,
)
from trialboot.core.timestamp import add_seconds
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.packages.package_reports import digest_version

LAYOUT = MixedLayout(
    nodes=2,
    servers=0,
    rebooter=Rebooter.TIMER,
    bug=Bug(),
    bad_kernels=0,
    first_kernel=100,
    added_mishaps=("clocks", "boards"),
)
KERNEL = BoardUpdate(parts=("kernel 6.12.1 #1 SMP",), node_group="")


@pytest.fixture
def world(tmp_path):
    return MixedWorld(LAYOUT, tmp_path)


def list_laws(world):
    return [law.partition(":")[0] for law in world.tally.score.list_broken_laws()]


def write(world, kind, **fields):
    world.api.write("worker-1", kind(node="worker-1", at=world.agenda.timestamp(), **fields))


def test_mishaps_leave_the_rest_of_a_world_as_it_is_drawn():
    mishaps = parse_mishaps("boards,clocks")
    assert Variant(mishaps=mishaps).draw(3) == replace(Variant().draw(3), added_mishaps=mishaps)
    with pytest.raises(ValueError, match="no such mishap: clock"):
        parse_mishaps("clock")


def test_step_moves_one_clock_and_the_dates_of_later_pods_but_no_uptime(world):
    host, other = world.hosts
    uptime, now = host.node.read_uptime(), world.agenda.timestamp()
    world.added_mishaps.kinds["clocks"].step([host], -600, has_api=False)
    assert (host.node.read_clock(), host.node.read_uptime()) == (add_seconds(now, -600), uptime)
    assert host.node.read_server_time() == other.node.read_clock() == now
    world.scheduler._start(host.pods[0], is_new=True)
    dates = {pod.bound_at for pod in host.node.read_pods()[0].pods}
    assert max(dates) == host.node.read_clock()


def test_clocks_step_both_ways_and_some_steps_stay(world):
    for _ in range(40):
        world.added_mishaps.aim_at(Occasion.REPAIR, world.hosts[0])
    world.agenda.run_for(13 * HOUR)
    for clock in (world.hosts[0].node.clock, world.api.clock):
        steps = [step for _, step in clock.steps]
        assert min(steps) < 0 < max(steps)
        assert {-step in steps for step in steps} == {True, False}


def test_stop_that_a_restore_has_taken_counts_until_its_node_has_polled(world):
    failed, other = world.hosts
    write(world, PackagesFailed, update=PACKAGES_FAILED, suspects=("systemd@2",))
    world.added_mishaps.kinds["boards"].restore(HOUR)
    assert not world.api.board.entries
    for version in (2, 3, 2):
        world.tally.check_turn(other, {"systemd": version})
    failed.node.poll()  # it has no such failure, and so withdraws it
    world.tally.check_turn(other, {"systemd": 2})
    world.tally.stops_and_soaks.conclude()
    assert list_laws(world) == ["stopped"]
    assert world.tally.score.answers[figures.STOPPED_STARTS.name] == [2]


def test_trial_counts_if_only_a_restore_has_freed_its_kernel(world):
    host = world.hosts[1]
    world._publish_kernel()
    world._install(host, world.list_upgradable(host))
    write(world, Failed, update=KERNEL)
    world.api.restore(())
    world.tally.stops_and_soaks.check_trial(host)
    assert list_laws(world) == ["stopped"]


def test_missing_board_comes_back_as_it_was(world):
    write(world, Proven, update=KERNEL)
    world.hosts[0].node.poll()
    before = world.api.board.entries
    world.added_mishaps.kinds["boards"].take_away(5 * MINUTE)
    assert not world.hosts[0].node.poll().permission.is_granted
    world.agenda.run_for(6 * MINUTE)
    assert (world.api.is_board_missing, world.api.board.entries) == (False, before)


@pytest.mark.parametrize(("minutes", "laws"), [(29, ["soak"]), (30, [])])
@pytest.mark.parametrize("is_kernel", [True, False])
def test_soak_is_measured_in_true_time(world, minutes, laws, is_kernel):
    world.added_mishaps.kinds.clear()
    world.api.clock.step(round(DAY))
    write(world, Soaking, update=KERNEL, boot="a")
    world.tally.stops_and_soaks.note_install(world.hosts[0], {"vim": 2})
    world.agenda.seconds += minutes * MINUTE
    if is_kernel:
        write(world, Proven, update=KERNEL, boot="a")
    else:
        proven = (digest_version("vim@2"),)
        write(world, ApplicationComparisonReport, update=COMPARISON, proven=proven)
    assert list_laws(world) == laws


def test_success_that_a_restore_brings_back_is_no_short_soak(world):
    success = Proven(node="worker-1", at=world.agenda.timestamp(), update=KERNEL, boot="a")
    write(world, Soaking, update=KERNEL, boot="a")
    world.api.restore((success,))
    write(world, Proven, update=KERNEL, boot="a", days=1)
    assert list_laws(world) == []
