"""The imitated play, and the person who reboots on Fridays."""

from dataclasses import replace

from tests.fleet.agenda import DAY, HOUR
from tests.fleet.apt import DRAINING_PLAY, NEW
from tests.fleet.drawing import K3S, MixedLayout
from tests.fleet.faults import Fault
from tests.fleet.mixed_world import MixedWorld
from tests.fleet.package_worlds import PackageLayout, PackageWorld
from tests.fleet.true_site import FRIDAYS
from tests.fleet.worlds import Bug

LAYOUT = PackageLayout(nodes=3, servers=1, rebooter=DRAINING_PLAY, fault=None, has_libc=False)


def after_days(days, folder, **changes):
    world = PackageWorld(replace(LAYOUT, **changes), folder)
    world.publish_packages()
    world.agenda.run_for(days * DAY)
    return world


def list_steps(world):
    steps = [(name, text.split()[0]) for _, name, text in world.log]
    return [one for one in steps if one[1] in {"installs", "reboots"}]


def test_play_installs_and_reboots_one_node_after_the_other_and_the_server_last(tmp_path):
    world = after_days(2, tmp_path)
    order = [(f"worker-{n}", step) for n in (2, 3, 1) for step in ("installs", "reboots")]
    assert list_steps(world) == order
    assert all(host.is_in_service for host in world.hosts)


def test_play_stops_at_a_broken_node_and_leaves_it_cordoned(tmp_path):
    world = after_days(2, tmp_path, fault=Fault.NO_FORWARDING, acts_at_once=True)
    found = [(world.installed[x][world.culprit] == NEW, x.is_drained) for x in world.hosts]
    assert found == [(False, False), (True, True), (False, False)]
    assert world.play_run.stopped_by


def test_play_leaves_a_package_that_breaks_an_application_on_one_node(tmp_path):
    world = after_days(3, tmp_path, fault=Fault.APPS_CRASH, acts_at_once=True)
    assert sum(world.installed[x][world.culprit] == NEW for x in world.hosts) == 1
    assert not any(host.is_drained for host in world.hosts)


def test_play_rolls_back_a_server_that_the_next_one_waits_for(tmp_path):
    layout = MixedLayout(
        nodes=3,
        servers=3,
        rebooter=DRAINING_PLAY,
        has_apt=False,
        has_storage=True,
        setup=replace(K3S, cni="cilium"),
        bug=Bug(Fault.STORAGE_AGENT),
        period=30 * DAY,
    )
    world = MixedWorld(layout, tmp_path)
    while "has failed its soak" not in world.trace():
        assert world.agenda.seconds < 2 * DAY
        world.agenda.run_for(HOUR / 6)
    world.agenda.run_for(HOUR)
    assert "reboots into kernel 0" in world.trace()


def test_person_reboots_only_on_fridays_from_nine_to_five(tmp_path):
    world = PackageWorld(replace(LAYOUT, rebooter=FRIDAYS, has_libc=True), tmp_path)
    world.agenda.run_for(2 * DAY)
    world.publish_packages()
    moments = []
    world.on_boot = lambda _: moments.append(world.agenda.now())
    world.agenda.run_for(7 * DAY)
    assert [(f"{one:%a}", 9 <= one.hour < 17) for one in moments] == [("Fri", True)] * 3
    assert all(host.is_in_service for host in world.hosts)
