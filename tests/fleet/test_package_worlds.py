"""What a bad package costs, with and without a repair, and when its fix is enough."""

from dataclasses import replace

import pytest

from tests.fleet.agenda import DAY, HOUR
from tests.fleet.apt import APT_TIMER, NEW, OLD
from tests.fleet.bad_packages import AT_BOOT, AT_ONCE, Repair
from tests.fleet.faults import Fault
from tests.fleet.package_worlds import PackageLayout, PackageWorld
from tests.fleet.rebooters import Rebooter
from tests.fleet.true_site import SCRIPT
from trialboot.core.status_enums import Outcome

LAYOUT = PackageLayout(nodes=5, rebooter=Rebooter.KURED, fault=Fault.RUNTIME)
WITHOUT_REBOOTS = {"acts_at_once": True, "has_libc": False}


def after_days(days, folder, **changes):
    world = PackageWorld(replace(LAYOUT, **changes), folder)
    world.publish_packages()
    world.agenda.run_for(days * DAY)
    return world


def list_hosts_that_fix_leaves_behind(world):
    world.publish_fix()
    world.agenda.run_for(5 * DAY)
    return list_lagging_hosts(world)


def list_lagging_hosts(world):
    return [
        host.name
        for host in world.hosts
        if world.list_upgradable(host)
        or host.node.is_reboot_requested
        or host.faults
        or not host.is_in_service
    ]


def assert_fix_arrives_and_other_suspects_await_a_retry(world):
    """A newer version frees only its own package."""
    assert list_hosts_that_fix_leaves_behind(world)
    assert all(world.installed[host][world.culprit] > NEW for host in world.hosts)
    for host in world.broken_in_all:
        host.node.retries()
        world.changed(host)
    world.agenda.run_for(3 * DAY)
    assert list_lagging_hosts(world) == []


@pytest.mark.parametrize("fault", AT_BOOT)
def test_kured_stops_within_the_budget_and_goes_on_after_the_fix(tmp_path, fault):
    world = after_days(3, tmp_path, fault=fault)
    if fault is Fault.NO_UPLINK:  # it cannot report, so a second node tries, and fails too
        assert_fix_arrives_and_other_suspects_await_a_retry(world)
    else:
        assert list_hosts_that_fix_leaves_behind(world) == []
    assert 1 <= len(world.broken_in_all) <= LAYOUT.budget


@pytest.mark.parametrize("fault", [Fault.NO_POD_NETWORK, Fault.RUNTIME, Fault.NO_FORWARDING])
def test_node_whose_work_fails_after_its_boot_is_out_of_service(tmp_path, fault):
    world = after_days(1, tmp_path, fault=fault)
    assert {host.is_in_service for host in world.broken_in_all} == {False}


@pytest.mark.parametrize("rebooter", [Rebooter.KURED, SCRIPT])
@pytest.mark.parametrize("repair", [Repair.DOWNGRADE, Repair.HOLD, Repair.UNDO])
def test_repair_of_one_node_does_not_free_the_next(tmp_path, rebooter, repair):
    world = after_days(3, tmp_path, rebooter=rebooter, repair=repair, person_comes=HOUR)
    if repair is Repair.UNDO:
        assert_fix_arrives_and_other_suspects_await_a_retry(world)
    else:
        assert list_hosts_that_fix_leaves_behind(world) == []
    assert len(world.broken_in_all) == 1


@pytest.mark.parametrize("fault", AT_ONCE)
def test_turns_stop_a_fault_that_acts_at_once(tmp_path, fault):
    world = after_days(
        3, tmp_path, servers=3, fault=fault, repair=Repair.DOWNGRADE, **WITHOUT_REBOOTS
    )
    assert list_hosts_that_fix_leaves_behind(world) == []
    assert 1 <= len(world.broken_in_all) <= LAYOUT.budget
    assert sum(host.is_server for host in world.broken_in_all) <= 1


@pytest.mark.parametrize("repair", [Repair.RESTART, Repair.SETTING])
def test_fix_arrives_after_two_nodes_have_recovered_with_the_bad_version(tmp_path, repair):
    world = after_days(3, tmp_path, fault=Fault.NO_ROUTES, repair=repair, **WITHOUT_REBOOTS)
    assert_fix_arrives_and_other_suspects_await_a_retry(world)
    assert len(world.broken_in_all) == 2


@pytest.mark.parametrize("leaves_out", [True, False])
def test_later_update_passes_a_stopped_version_only_if_that_is_left_out(tmp_path, leaves_out):
    bad = {"fault": Fault.GPU, "repair": Repair.HOLD, **WITHOUT_REBOOTS}
    world = after_days(1, tmp_path, leaves_out=leaves_out, **bad)
    spared = [host for host in world.hosts if host not in world.broken_in_all]
    for host in world.hosts:
        world.installed[host]["vim"] = OLD
    world.archive["vim"] = NEW
    world.agenda.run_for(2 * DAY)
    found = {(world.installed[x]["vim"] == NEW, world.installed[x]["systemd"]) for x in spared}
    assert found == {(leaves_out, OLD)}


@pytest.mark.parametrize(("source", "hours"), [("tzdata", 3), ("systemd", 5)])
def test_good_package_reaches_twenty_nodes_in_one_morning(tmp_path, source, hours):
    """A vital one waits for the reboots of its first two nodes."""
    world = PackageWorld(replace(LAYOUT, nodes=20, fault=None, has_libc=False), tmp_path)
    world.archive |= dict.fromkeys((source, "pam", "curl"), NEW)
    world.agenda.run_for(DAY)
    assert not any(map(world.list_upgradable, world.hosts))
    assert APT_TIMER < world._last_upgrade_at < APT_TIMER + hours * HOUR


def test_half_of_the_nodes_stay_in_service_if_all_reboot_without_asking(tmp_path):
    world = after_days(2, tmp_path, nodes=6, rebooter=Rebooter.NIGHTLY, fault=Fault.MOUNT)
    assert (len(world.broken_in_all), sum(host.is_in_service for host in world.hosts)) == (6, 3)


def test_upgrades_that_ask_nobody_break_all_nodes(tmp_path):
    world = after_days(1, tmp_path, fault=Fault.GPU, takes_turns=False, **WITHOUT_REBOOTS)
    assert len(world.broken_in_all) == 5


def test_host_that_resolves_no_name_has_an_unsure_verdict(tmp_path):
    world = after_days(1, tmp_path, fault=Fault.NO_NAMES, **WITHOUT_REBOOTS)
    assert {host.node.trial.judged.outcome for host in world.broken_in_all} == {Outcome.UNSURE}


@pytest.mark.parametrize("fault", [Fault.NO_NEW_PODS, Fault.RESTARTED_APP])
def test_fault_of_new_pods_shows_only_once_they_start(tmp_path, fault):
    world = after_days(1, tmp_path, nodes=1, fault=fault, **WITHOUT_REBOOTS)
    (host,) = world.hosts
    assert (fault in host.faults, [pod.state for pod in host.pods]) == (True, ["", "", ""])
    app = world.scheduler.apps[1]
    app.is_sensitive = True
    world.scheduler.release(app)
    assert ([pod.app for pod in host.pods if pod.state], world.broken_in_all) == ([app], {host})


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


@pytest.mark.parametrize("size", [{"nodes": 6}, {"nodes": 3, "servers": 3}])
@pytest.mark.parametrize("fault", [Fault.NO_NEW_PODS, Fault.RESTARTED_APP])
def test_fault_of_new_pods_stays_within_the_budget_in_a_quiet_night(tmp_path, size, fault):
    world = after_days(0, tmp_path, fault=fault, **size, **WITHOUT_REBOOTS)
    for app in world.scheduler.apps:
        app.is_sensitive = True
    world.agenda.run_for(2 * DAY)
    assert 1 <= sum(has[world.culprit] == NEW for has in world.installed.values()) <= 2


@pytest.mark.parametrize(
    ("rebooter", "reboots"), [(Rebooter.KURED, 2), (Rebooter.KURED_WINDOW, 0)]
)
def test_good_vital_package_costs_two_reboots_at_most(tmp_path, rebooter, reboots):
    world = after_days(4, tmp_path, rebooter=rebooter, fault=None, has_libc=False)
    assert list_lagging_hosts(world) == []
    assert sum("reboots into" in text for *_, text in world.log) == reboots
