"""A simulated node with a full disk keeps and loses what the daemon does."""

from pathlib import Path

import pytest

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.apt import NEW, OLD
from tests.fleet.bad_packages import BadPackage
from tests.fleet.drawing import MixedLayout
from tests.fleet.faults import Fault
from tests.fleet.full_disks import MemberWithDisk, fill_disk
from tests.fleet.mixed_world import MixedWorld
from tests.fleet.rebooters import Rebooter
from tests.fleet.runs import Variant
from tests.fleet.worlds import Bug
from trialboot.core.status_enums import Phase

LAYOUT = MixedLayout(
    nodes=3,
    servers=0,
    rebooter=Rebooter.TIMER,
    bug=Bug(),
    bad_kernels=0,
    first_kernel=100,
    bad=BadPackage(fault=Fault.NO_FORWARDING, acts_at_once=True),
    bad_night=100,
)


class WorldWithDisks(MixedWorld):
    node_class = MemberWithDisk


@pytest.fixture
def world(tmp_path: Path) -> MixedWorld:
    return WorldWithDisks(LAYOUT, tmp_path)


@pytest.mark.parametrize("is_put_back", [False, True])
def test_stop_outlasts_a_reboot_that_loses_its_record(world: MixedWorld, *, is_put_back) -> None:
    host, other, _ = world.hosts
    assert host.node.ask_for_upgrade({"systemd": NEW})
    fill_disk(world, host, 3 * HOUR)
    world._install(host, {"systemd": NEW})
    world.agenda.run_for(20 * MINUTE)
    assert (host.is_in_service, other.node.list_stopped_versions()) == (False, ("systemd@2",))
    assert not host.node.ask_for_upgrade({"vim": NEW})
    if is_put_back:
        world._install(host, {"systemd": OLD})
    world.reboot(host)
    for _ in range(40):
        world.agenda.run_for(MINUTE)
        assert other.node.list_stopped_versions() == ("systemd@2",)
    assert host.is_in_service is is_put_back
    assert len(host.node._runs.journal) == len(host.node._tracker._results.failures) != is_put_back
    world.agenda.run_for(3 * HOUR)
    assert not host.node.is_disk_full
    assert other.node.list_stopped_versions() == ("systemd@2",)


def test_kernel_is_armed_only_once_there_is_room(world: MixedWorld) -> None:
    host = world.hosts[0]
    fill_disk(world, host, DAY / 8)
    world._publish_kernel()
    world._install(host, world.list_upgradable(host))
    world.agenda.run_for(DAY / 8)
    assert host.node.trial.phase is Phase.STEADY
    world.agenda.run_for(2 * MINUTE)
    assert host.node.trial.phase is Phase.ARMED


@pytest.mark.deep
@pytest.mark.long
def test_version_that_a_node_has_put_back_unrecorded_does_not_count_as_passed() -> None:
    result, _ = Variant(mishaps=("clocks", "disks", "boards")).play_with_trace(7400090)
    assert result.laws == []
