"""Bad firmware costs a cluster one trial and no kernel, and good firmware always arrives."""

import pytest

from tests.fleet.faults import Fault
from tests.fleet.firmware_worlds import FILE, FirmwareWorld, Package, check_firmware_world
from tests.fleet.rebooters import Rebooter
from tests.fleet.worlds import Bug, Layout


@pytest.mark.parametrize("seed", [6, 10, 19, 20, 102, 125])
def test_drawn_world_with_firmware_keeps_all_laws(seed):
    assert check_firmware_world(seed) == []


def test_twelve_different_machines_get_each_update_and_one_meets_the_bad_file():
    layout = Layout(nodes=12, kinds=12, rebooter=Rebooter.KURED, bug=Bug(Fault.LOST_DRIVER))
    world = FirmwareWorld(layout, Package(FILE, comes_alone=True))
    assert world.find_broken_laws() == []
    assert len(set(world.hit)) == 1
