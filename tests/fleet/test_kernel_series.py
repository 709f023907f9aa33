"""With nobody typing, good updates reach a healthy cluster, and bad ones do not spread."""

import pytest

from tests.fleet.accidents import ACCIDENTS, FIREWALL
from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.faults import Fault
from tests.fleet.hosts import Update
from tests.fleet.kernel_series import KernelSeries, Plan, broken_laws
from tests.fleet.rebooters import SUNDAY, Rebooter, kured_values

TRIALS = {
    "power cut in the trial": 2,
    "reboot in the trial": 2,
    "failed node is scaled away": 2,
    "node is deleted in its soak": 2,
    "switch reboots for 12 minutes": 2,
    "DaemonSet needs what was drained": 2,
    "DaemonSet exits under the cordon": 2,
    "soft lockup in the trial": 2,
    "soft lockup in the soak": 2,
    "disk dies in the reboot": 2,
    "API server is 15 minutes late": 2,
    "DaemonSet's backend is down for an hour": 2,
}
"""The trials that the first node or its replacement needs, where that is more than one."""


def play(site, *plans):
    """Return the fate of the first update, in a time in which no law was broken."""
    report = site.run(plans)
    assert list(broken_laws(report)) == [], site.trace()
    return report.fates[0]


def test_same_seed_gives_same_rollout():
    sites = [KernelSeries(3, Rebooter.TIMER, seed) for seed in (1, 1, 2)]
    for site in sites:
        play(site, Plan())
    assert sites[0].log == sites[1].log != sites[2].log


@pytest.mark.parametrize("accident", [*ACCIDENTS, FIREWALL])
def test_good_update_arrives_after_an_accident(accident):
    fate = play(KernelSeries(3, Rebooter.KURED, servers=0), Plan(accident=accident))
    assert (fate.accidents, fate.trials) == ([accident], TRIALS.get(accident, 1) + 2)
    # What a boot has lost counts until it is back, and the disk is replaced after ten days.
    assert fate.days <= (11 if accident == "disk dies in the reboot" else 2)


@pytest.mark.parametrize(
    ("fault", "trials"),
    [
        (Fault.LOST_DRIVER, 1),
        (Fault.PANIC, 1),
        (Fault.BACKEND_DOWN, 2),
        (Fault.PEERS_SILENT, 2),
        (Fault.KILLS, 2),
        (Fault.APPS_CRASH, 3),  # the last drain's pods crash in time to refuse a fourth
    ],
)
def test_bad_kernel_is_stopped_and_its_firmware_arrives_with_the_next(fault, trials):
    fate = play(KernelSeries(4, Rebooter.KURED, servers=0), Plan(fault, has_firmware=True), Plan())
    assert (fate.trials, fate.most_at_once, fate.is_stopped) == (trials, 1, True)


@pytest.mark.parametrize(
    ("rebooter", "days"), [(Rebooter.KURED, 1.5), (Rebooter.TIMER, 4), (Rebooter.KURED_WINDOW, 17)]
)
def test_shipped_budget_keeps_up_on_twelve_nodes(rebooter, days):
    assert play(KernelSeries(12, rebooter), Plan(), Plan()).days < days


def test_pool_whose_driver_builds_too_long_does_not_stop_the_other():
    site = KernelSeries(0, Rebooter.KURED)
    slow, other = (site.add_host(site.updates[0], node_group) for node_group in ("gpu", "plain"))
    site.on_trial = lambda host: site.afflict(host, Fault.BUILD, 21 * MINUTE * (host is slow))
    site.agenda.run_for(HOUR)
    update = Update(1)
    site.updates.append(update)
    for host in (slow, other):
        site.install(host)
        site.agenda.run_for(2 * DAY)
    assert (update.trials, other.proven) == ([slow, slow, other], update)


@pytest.mark.parametrize("rebooter", [Rebooter.TIMER, Rebooter.WEEKLY, Rebooter.PLAY])
def test_servers_go_down_one_at_a_time(rebooter):
    site = KernelSeries(5, rebooter, servers=5)
    assert (play(site, Plan()).trials, site.overlaps) == (5, 0)


def test_no_turn_is_held_while_kureds_window_is_closed():
    site = KernelSeries(3, Rebooter.KURED_WINDOW)
    assert 9 < play(site, Plan()).days < 10, "two of three servers wait for the second window"
    assert "writes" not in site.trace(until=SUNDAY)


def test_law_of_progress_finds_an_alert_that_pauses_kured_for_good(monkeypatch):
    monkeypatch.setitem(kured_values(), "alertFilterRegexp", "Watchdog")
    site = KernelSeries(3, Rebooter.KURED, servers=0)
    laws = list(broken_laws(site.run([Plan()])))
    assert laws == [
        "the last update does not reach worker-1, worker-2, worker-3",
        "kernel 1 needs a person after: no accident",
    ]
