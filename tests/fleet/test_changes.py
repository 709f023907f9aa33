"""Whatever administrators change between two boots, a node that works stays in service."""

from dataclasses import replace
from functools import partial

import pytest

from tests.fleet.agenda import DAY, HOUR
from tests.fleet.changes import CHANGES, OF_ALL_HOSTS, OF_THE_CLUSTER
from tests.fleet.faults import Fault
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
