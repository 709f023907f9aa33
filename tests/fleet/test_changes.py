"""Whatever administrators change between two boots, a node that works serves and gets updates."""

from dataclasses import replace
from functools import partial

import pytest

from tests.fleet.agenda import DAY, HOUR
from tests.fleet.alerts import Prometheus
from tests.fleet.changes import CHANGES, OF_ALL_HOSTS, OF_THE_CLUSTER
from tests.fleet.faults import Fault
from tests.fleet.hosts import Update
from tests.fleet.rebooters import Rebooter
from tests.fleet.true_node import Outage, Setup
from tests.fleet.true_site import TrueSite
from trialboot.core.status_enums import Outcome

EVERYTHING = Setup(
    links=frozenset({"tunnel", "bridge", "macvlan", "storage"}),
    has_routing_rule=True,
    mounts=frozenset({"/data", "/shared"}),
    daemonsets=frozenset({"agent", "exporter", "kube-router", "device-plugin"}),
)
ONLY_APPLICATIONS = Setup(is_k3s=True, daemonsets=frozenset(), has_volumes=True, always_pulls=True)


class Cluster(TrueSite):
    """Healthy nodes with kured. It notes each verdict that keeps one out of service."""

    def __init__(self, folder, setup, *, nodes=2, servers=0):
        self.cordons, self.outcomes, self.boots = set(), set(), 0
        super().__init__(1, folder=folder, setup=setup)
        self.add_hosts(nodes, servers)
        self.on_boot = self._begin_boot
        self.start_rebooter(Rebooter.KURED)

    def _begin_boot(self, host):
        self.boots += 1
        self.setups[host] = replace(self.setup, has_unused_tunnel=False)
        if (seconds := self.away_until - self.agenda.seconds) > 0:  # no pod starts until then
            self.afflict(host, Fault.API_AWAY, seconds)
            self.afflict(host, Fault.NO_POD_NETWORK, seconds + 90)

    def _judge(self, host, found, scene):
        super()._judge(host, found, scene)
        trial, has_api = host.node.trial, Fault.API_AWAY not in scene.faults
        self.outcomes.add(found.verdict.outcome)
        holds = host.is_at_rest and host.is_drained and has_api and host.node.holds_kured()
        kinds = {"broken": trial.broken, "cordon": trial.cordon, "kured": holds}
        self.cordons.update(name for name, is_so in kinds.items() if is_so)

    def ask_kured(self, host):
        host.node.is_reboot_requested = True
        self.changed(host)

    def restart_all(self, restart, *, api_away=0.0):
        """Restart each host; return the kinds of cordons, and whether all serve a day later."""
        self.away_until = self.agenda.seconds + api_away
        self.agenda.after(api_away, partial(self.changed, None))
        for host in self.hosts:
            restart(host)
        self.agenda.run_for(DAY)
        return self.cordons, all(host.is_in_service for host in self.hosts)


@pytest.mark.parametrize("change", CHANGES)
def test_change_cordons_no_node(tmp_path, change):
    world = Cluster(tmp_path, EVERYTHING)
    world.setup = CHANGES[change](EVERYTHING)
    assert world.setup != EVERYTHING
    for host in world.hosts if change in OF_THE_CLUSTER else ():
        world.setups[host] = world.setup
    restart = world.reboot if change in OF_ALL_HOSTS else world.ask_kured
    assert (world.restart_all(restart), world.boots) == ((set(), True), 2)


@pytest.mark.parametrize("outage", Outage)
@pytest.mark.parametrize("setup", [EVERYTHING, ONLY_APPLICATIONS], ids=["everything", "k3s"])
def test_outage_cordons_no_node(tmp_path, setup, outage):
    world = Cluster(tmp_path, setup)
    world.outages = frozenset({outage})
    assert world.restart_all(world.reset) == (set(), True)


def test_k3s_agent_without_its_server_is_not_broken(tmp_path):
    world = Cluster(tmp_path, ONLY_APPLICATIONS)
    assert world.restart_all(world.reboot, api_away=HOUR) == (set(), True)


@pytest.mark.parametrize("cni", ["flannel", "cilium"])
@pytest.mark.parametrize("is_k3s", [False, True])
def test_boot_without_a_change_is_sound(tmp_path, cni, is_k3s):
    world = Cluster(tmp_path, Setup(cni=cni, is_k3s=is_k3s), nodes=3)
    assert world.restart_all(world.ask_kured) == (set(), True)
    assert (world.boots, world.outcomes) == (3, {Outcome.SOUND})


@pytest.mark.parametrize("late", [0, HOUR])
def test_blackout_cordons_no_healthy_node(tmp_path, late):
    world = Cluster(tmp_path, Setup(), nodes=4, servers=3)
    assert world.restart_all(world.reset, api_away=late) == (set(), True)


def test_cordon_of_a_truly_broken_node_would_be_counted(tmp_path):
    world = Cluster(tmp_path, Setup(), nodes=3)
    world.on_boot = lambda host: world.afflict(host, Fault.RUNTIME, 9 * HOUR)
    assert world.restart_all(world.ask_kured)[0] == {"broken", "cordon", "kured"}


# --- a kernel beside a loss ---------------------------------------------------------------------

USUAL = Setup(is_k3s=True, links=frozenset({"tunnel", "storage"}), has_routing_rule=True)
NEW_GATEWAY, NO_RULE = replace(USUAL, gateway=254), replace(USUAL, has_routing_rule=False)
NO_TUNNEL, NO_CARD = (replace(USUAL, links=USUAL.links - {x}) for x in ("tunnel", "storage"))


class Rollout(TrueSite):
    """Nodes with kured and nobody who types. `at_boot` returns what a host has in a new boot."""

    def __init__(self, folder, at_boot=None, *, nodes=3, servers=3, setup=USUAL):
        super().__init__(1, folder=folder, setup=setup)
        self.add_hosts(nodes, servers)
        self.at_boot = at_boot or (lambda _: self.setup)
        self.on_boot = lambda host: self.setups.update({host: self.at_boot(host)})
        self.start_rebooter(Rebooter.KURED)

    def change_at_once(self, host, setup):
        self.setups[host] = setup
        self._stir(host)

    def count_updated_after(self, seconds):
        self.agenda.run_for(seconds)
        return sum(host.runs.number == 1 and host.is_in_service for host in self.hosts)

    def roll_out(self, fault=None):
        """Release a kernel, and return how many nodes serve with it four days later."""
        self.release(kernel := Update(1, fault), HOUR)
        updated = self.count_updated_after(4 * DAY)
        assert kernel.trials
        return updated

    def list_alerts(self):
        scrapes = []
        Prometheus(self).listen(scrapes.append)
        self.agenda.run_for(HOUR)
        return set(scrapes[-1])


@pytest.mark.parametrize(("setup", "servers"), [(NEW_GATEWAY, 3), (NO_RULE, 0), (NO_TUNNEL, 3)])
def test_loss_that_comes_with_each_boot_stops_no_kernel_and_keeps_its_alert(
    tmp_path, setup, servers
):
    world = Rollout(tmp_path, lambda _: setup, servers=servers)
    assert world.roll_out() == 3
    assert world.list_alerts() == {("TrialbootNetworkWorse", host.name) for host in world.hosts}


@pytest.mark.parametrize("cni", ["flannel", "cilium"])
def test_cni_that_gives_up_its_tunnel_stops_no_kernel(tmp_path, cni):
    world = Rollout(tmp_path, setup=Setup(cni=cni))
    switched = CHANGES["the CNI is restarted in another mode"](world.setup)
    world.setup = replace(switched, has_unused_tunnel=False)
    for host in world.hosts:
        world.change_at_once(host, switched)
    assert world.roll_out() == 3


def test_server_that_has_lost_a_rule_in_a_reboot_holds_no_other(tmp_path):
    world = Rollout(tmp_path, lambda host: NO_RULE if host is world.hosts[0] else USUAL)
    world.hosts[0].node.is_reboot_requested = True
    world.changed(world.hosts[0])
    world.agenda.run_for(DAY)
    assert world.setups[world.hosts[0]] == NO_RULE
    assert world.roll_out() == 3


def test_server_that_has_lost_a_rule_at_rest_holds_no_other(tmp_path):
    world = Rollout(tmp_path, lambda host: world.setups[host])
    world.change_at_once(world.hosts[0], NO_RULE)
    world.agenda.run_for(DAY)
    assert world.hosts[0].node.trial.outcome is Outcome.WORSE
    assert world.roll_out() == 3


@pytest.mark.parametrize("has_load", [True, False])
def test_rule_that_leaves_running_servers_does_not_undo_the_first_ones_day(tmp_path, has_load):
    world = Rollout(tmp_path)
    world.release(Update(1), HOUR)
    assert world.count_updated_after(4 * HOUR) == 1
    if has_load:
        world.release_an_application()
    world.agenda.run_for(4 * HOUR)
    world.setup = NO_RULE
    for host in world.hosts:
        world.change_at_once(host, NO_RULE)
    assert [world.count_updated_after(x) for x in (2 * HOUR, 2 * DAY)] == [1, 3]


def test_reboot_with_a_dead_disk_does_not_spend_the_second_trial(tmp_path):
    world, hit = Rollout(tmp_path, servers=0), []

    def kill_first_disk(host):
        if not hit:
            hit.append(host)
            world.afflict(host, Fault.DEAD_DISK, 4 * DAY)

    world.on_trial = kill_first_disk
    world.release(Update(1), HOUR)
    world.agenda.run_for(2 * DAY)
    world.reboot(hit[0])
    assert world.count_updated_after(5 * DAY) == 3


@pytest.mark.parametrize(
    ("under_update", "fault"),
    [(replace(NO_TUNNEL, gateway=254), None), (NEW_GATEWAY, Fault.LOST_DRIVER)],
    ids=["a tunnel", "a driver"],
)
def test_new_gateway_hides_no_loss_of_the_kernel(tmp_path, under_update, fault):
    world = Rollout(tmp_path, lambda host: under_update if host.runs.number else NEW_GATEWAY)
    assert world.roll_out(fault) == 0


@pytest.mark.parametrize("seconds", [1, HOUR / 6], ids=["at its start", "in its soak"])
def test_kernel_that_loses_a_tunnel_stays_on_no_node(tmp_path, seconds):
    def at_boot(host):
        if host.runs.number:
            world.in_this_boot(host, seconds, partial(world.change_at_once, host, NO_TUNNEL))
        return USUAL

    world = Rollout(tmp_path, at_boot)
    assert world.roll_out() == 0


def test_kernel_that_leaves_a_card_dead_costs_no_more_than_the_budget(tmp_path):
    def at_boot(host):
        return NO_CARD if host.runs.number else world.setups[host]

    world = Rollout(tmp_path, at_boot, nodes=4, servers=0)
    assert world.roll_out() == 0
    assert 1 <= [*world.setups.values()].count(NO_CARD) <= 2


def test_known_loss_of_one_node_excuses_no_other(tmp_path):
    booted = []

    def at_boot(host):
        booted.append(host)
        return NO_TUNNEL if host is booted[0] or host.runs.number else USUAL

    world = Rollout(tmp_path, at_boot, nodes=4, servers=0)
    world.roll_out()
    assert [host for host in world.hosts if world.setups[host] != USUAL] == booted[:1]


def test_node_without_routes_to_other_pods_stays_out_and_holds_the_rest(tmp_path):
    def at_boot(host):
        world.afflict(host, Fault.NO_ROUTES, 30 * DAY)
        return NEW_GATEWAY

    world = Rollout(tmp_path, at_boot)
    assert world.roll_out() == 0
    assert [x.is_in_service for x in world.hosts if Fault.NO_ROUTES in x.faults] == [False]
