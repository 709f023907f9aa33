"""The laws and rows of drawn worlds see what happens in small worlds that are written by hand."""

from dataclasses import replace

import pytest

from tests.fleet import causes, figures, reboot_count
from tests.fleet.agenda import DAY, HOUR
from tests.fleet.apt import LIBC
from tests.fleet.causes import Cause
from tests.fleet.changes import CARD_LEAVES
from tests.fleet.drawing import Change, MixedLayout
from tests.fleet.faults import Fault
from tests.fleet.mixed_world import NEW_DISK, MixedWorld
from tests.fleet.pods import CRASHES
from tests.fleet.rebooters import Rebooter
from tests.fleet.worlds import Bug

LAYOUT = MixedLayout(nodes=2, servers=0, rebooter=Rebooter.KURED, bug=Bug(), bad_kernels=0)


class PlainWorld(MixedWorld):
    """Each host has three applications, which have no troubles of their own."""

    def deploy_applications(self):
        for host in self.hosts:
            self.deploy_usual_load(host)

    def _begin_troubles(self, rollout, within):
        pass


def make_world(folder, **changes):
    return PlainWorld(replace(LAYOUT, **changes), folder)


def read(result, row, part):
    return result.answers[f"{row.name}: {part}"]


def test_card_that_leaves_all_nodes_is_named_and_counted_apart(tmp_path):
    change = Change(2 * HOUR, CARD_LEAVES, is_at_once=False)
    result = make_world(tmp_path, changes=(change,)).play()
    group = "kernels, without a bad package"
    assert result.persons == [f"{group}: {causes.CARD}"]
    assert read(result, figures.NEEDS_PERSON, f"{group}, {causes.CARD}") == [True]
    assert read(result, figures.STANDSTILLS, "1, without a person") == [True]
    assert result.laws == []


POWER, LOCKUP = Cause(causes.ACCIDENT, "power cut"), Cause(causes.ACCIDENT, "lockup")
GATEWAY, RULE = Cause(causes.CHANGE, "a new gateway"), Cause(causes.CHANGE, "a rule is gone")
APP = Cause(causes.APPLICATION, "db")


@pytest.mark.parametrize(
    ("stops", "others", "laws"),
    [
        ((), (POWER,), ["innocent"]),
        ((), (GATEWAY, RULE), ["innocent"]),
        ((APP,), (), ["innocent", "kernel"]),
        ((APP,), (POWER,), ["kernel"]),
        ((), (POWER, LOCKUP), []),
        ((Cause(causes.BAD_PACKAGE),), (), []),
    ],
)
def test_which_causes_of_a_stopped_kernel_break_a_law(tmp_path, stops, others, laws):
    world = make_world(tmp_path, nodes=1)
    world._publish_kernel()
    kernel = world.tally.good.kernels[1]
    kernel.rescue, kernel.stops = frozenset({*stops, *others}), frozenset(stops)
    world.tally.good.conclude()
    assert [one.split(":")[0] for one in world.tally.score.list_broken_laws()] == laws


def test_replacement_of_a_disk_is_a_person_who_is_counted_apart(tmp_path):
    result = make_world(tmp_path, nodes=1, accident="disk dies in the reboot").play()
    assert NEW_DISK in result.notes
    assert read(result, figures.NEEDS_DISK, "kernels") == [True]
    assert "kernels, without a bad package: a new disk" in result.persons


def test_each_reboot_has_a_reason_and_each_vital_night_its_extra_ones(tmp_path):
    world = make_world(tmp_path, nodes=1, rebooter="a script", nights=(("curl",), (LIBC,)))
    (host,) = world.hosts
    world.agenda.run_for(3 * DAY)
    world.reset(host)
    world._publish(("lvm2",))
    world.agenda.run_for(DAY - 5 * HOUR)
    world.reboot_at_rest(host)
    world.agenda.run_for(HOUR)
    world.reboot_at_rest(host)
    reasons = ("KERNEL", "NEW_LIBC", "UNPLANNED", "EXTRA", "UNEXPLAINED")
    assert world.tally.reboots.by_reason == {getattr(reboot_count, one): 1 for one in reasons}
    assert read(world.tally.conclude(), figures.EXTRA_REBOOTS, "a script") == [0, 1]


def test_node_whose_pods_crashed_before_counts_as_broken_once_they_are_repaired(tmp_path):
    world = make_world(tmp_path, nodes=1, first_kernel=5)
    (host,), app = world.hosts, world.scheduler.apps[1]
    app.is_sensitive, world.bad = True, replace(world.bad, fault=Fault.ONE_APP)
    world.scheduler.set_trouble(app, CRASHES)
    world._break(host)
    assert world.broken_in_all == set()
    world.scheduler.set_trouble(app, "")
    assert world.broken_in_all == {host}
