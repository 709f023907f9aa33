"""Longhorn in a simulated cluster: an agent on each node, and volumes whose replicas it serves.

A drain or a reboot ends a node's agent, and with it the replicas of attached volumes. No agent
starts under a cordon. Nodes read the volumes with the product's reader, from Longhorn's objects.
Longhorn's disruption budget is left out, so that only trialboot protects a last replica.
"""

import random
from dataclasses import dataclass, field
from functools import partial
from types import SimpleNamespace
from typing import Any, Final
from urllib.parse import parse_qsl, urlsplit

from tests.fakes.kube_longhorn import Longhorn
from tests.fleet.agenda import DAY, MINUTE
from tests.fleet.faults import Fault
from tests.fleet.hosts import Host
from tests.fleet.site import Site
from trialboot.cluster.longhorn import read_replicated_volumes
from trialboot.core.kubernetes.replicated_volumes import ReplicatedVolume

GOOD, FAILED, REBUILDING = "good", "failed", "rebuilding"
_NOTICED_AFTER: Final = 30.0
"""Seconds from the end of an agent until Longhorn's objects show it."""
_SPARE_AFTER, _DELETED_AFTER = 10 * MINUTE, 30 * MINUTE
"""Seconds after which a failed replica is rebuilt on another node, and is deleted."""


@dataclass(eq=False)
class Volume:
    name: str
    wanted: int
    rebuild_seconds: float
    is_attached: bool = True
    replicas: dict[Host, tuple[str, float]] = field(default_factory=dict)
    """The state of each replica, and since when it has that."""
    last: Host | None = None
    """While it is faulted: the host whose replica was the last good one."""

    def list_hosts(self, state: str) -> list[Host]:
        return [host for host, (found, _) in self.replicas.items() if found == state]


def draw_volumes(hosts: list[Host], dice: random.Random) -> list[Volume]:
    """Return some volumes. The shares and times are assumed."""
    volumes = []
    for number in range(dice.choice((1, 2, 5))):
        wanted = min(dice.choice((1, 2, 2, 3, 3, 3)), len(hosts))
        seconds = dice.choice((2, 10, 45)) * MINUTE
        volume = Volume(f"v{number}", wanted, seconds, is_attached=dice.random() < 5 / 6)
        volume.replicas = dict.fromkeys(dice.sample(hosts, wanted), (GOOD, 0.0))
        volumes.append(volume)
    return volumes


class Storage:
    """Longhorn's controllers, as far as they start agents, and fail and rebuild replicas."""

    def __init__(self, site: Site, volumes: list[Volume]) -> None:
        self._site = site
        self.volumes = volumes
        self._shown: tuple[object, ...] = ()
        self._objects = Longhorn()
        self._read: dict[tuple[str, bool], tuple[ReplicatedVolume, ...]] = {}
        self._publish()
        site.on_change.append(self._on_change)
        site.api.has_storage, site.api.read_volumes = True, self._read_volumes

    def list_last_replicas(self, host: Host) -> list[str]:
        """Return the replicated volumes in use that would have no good replica without a host."""
        in_use = (one for one in self.volumes if one.wanted > 1 and one.is_attached)
        return [one.name for one in in_use if one.list_hosts(GOOD) == [host]]

    def end_agent(self, host: Host) -> None:
        if host.agent_since is None:
            return
        host.agent_since, now = None, self._site.agenda.seconds
        for volume in self.volumes:
            if volume.is_attached and host in volume.replicas:
                self._fail_replica(volume, host, now)
        for seconds in (_SPARE_AFTER, _DELETED_AFTER):
            self._site.agenda.after(seconds + 1, self._reconcile)
        self._site.agenda.after(_NOTICED_AFTER, self._publish)

    def _fail_replica(self, volume: Volume, host: Host, now: float) -> None:
        hit = [host] if volume.replicas[host][0] != FAILED else []
        if volume.list_hosts(GOOD) == [host]:
            which = "last good" if volume.wanted > 1 else "only"
            self._site.note(host.name, f"takes the {which} replica of {volume.name}")
            volume.last = host
            hit += volume.list_hosts(REBUILDING)
        volume.replicas |= dict.fromkeys(hit, (FAILED, now))

    def _on_change(self, host: Host | None) -> None:
        if host is None:
            return
        if not host.runs_pods:
            self.end_agent(host)
        elif host.agent_since is None and host.is_in_service and host.is_at_rest:
            self._start_agent(host)

    def _start_agent(self, host: Host) -> None:
        site = self._site
        if host.runs.fault is not Fault.STORAGE_AGENT:
            host.agent_since = site.agenda.seconds
            site.on_pods_changed(host)
            self._reconcile()

    def _reconcile(self) -> None:
        hosts = self._site.hosts
        serving = [one for one in hosts if one.agent_since is not None and one.is_in_service]
        for volume in self.volumes:
            volume.replicas = {h: state for h, state in volume.replicas.items() if h in hosts}
            self._salvage(volume, serving)
            if volume.is_attached and not volume.last:
                self._rebuild(volume, serving)
            elif not volume.is_attached and len(volume.replicas) < min(2, volume.wanted):
                self._site.agenda.after(DAY, partial(self._attach, volume))
        self._site.agenda.after(_NOTICED_AFTER, self._publish)

    def _attach(self, volume: Volume) -> None:
        """Do what the alert asks for: Longhorn rebuilds only attached volumes."""
        self._site.excuses.add("a person attached a volume, so that it was rebuilt")
        volume.is_attached = True
        for host in [one for one in volume.replicas if one.agent_since is None]:
            self._fail_replica(volume, host, self._site.agenda.seconds)
        self._reconcile()

    def _salvage(self, volume: Volume, serving: list[Host]) -> None:
        """Use a faulted volume's last replica again. If that is deleted, restore a backup."""
        is_lost = volume.last not in self._site.hosts and not volume.list_hosts(GOOD)
        if is_lost and serving:
            volume.last = serving[0]
        if volume.last in serving:
            volume.replicas[volume.last], volume.last = (GOOD, 0.0), None
            self._site.agenda.after(0, self._publish)  # a salvage begins by emptying `failedAt`

    def _rebuild(self, volume: Volume, serving: list[Host]) -> None:
        """Rebuild one replica at a time: a failed one in its place, or else on a spare node."""
        now, failed = self._site.agenda.seconds, volume.list_hosts(FAILED)
        ages = {host: now - volume.replicas[host][1] for host in failed}
        back = [host for host in failed if host in serving]
        for host in failed:
            if ages[host] >= _DELETED_AFTER:
                del volume.replicas[host]
        if volume.list_hosts(REBUILDING) or len(volume.list_hosts(GOOD)) >= volume.wanted:
            return
        is_patient = any(age < _SPARE_AFTER for age in ages.values())
        spare = () if is_patient else (one for one in serving if one not in volume.replicas)
        if target := next(iter(back or spare), None):
            volume.replicas[target] = state = REBUILDING, now
            finish = partial(self._finish, volume, target, state)
            self._site.agenda.after(volume.rebuild_seconds, finish)

    def _finish(self, volume: Volume, host: Host, state: tuple[str, float]) -> None:
        if volume.replicas.get(host) != state:
            return
        volume.replicas[host] = GOOD, 0.0
        if len(good := volume.list_hosts(GOOD)) >= volume.wanted:
            volume.replicas = dict.fromkeys(good, (GOOD, 0.0))
        self._reconcile()

    # --- the API server -------------------------------------------------------------------------

    def _publish(self) -> None:
        site = self._site
        nodes = [(host.name, host.runs_pods) for host in site.hosts]
        replicas = [
            [
                f"{host.name}:{state if one.is_attached else 'stopped'}"
                for host, (state, _) in one.replicas.items()
            ]
            for one in self.volumes
        ]
        if self._shown == (nodes, replicas):
            return
        self._shown, self._objects, self._read = (nodes, replicas), Longhorn(), {}
        for name, is_up in nodes:
            self._objects.set_node(name, down="" if is_up else "KubernetesNodeNotReady")
        for volume, own in zip(self.volumes, replicas, strict=True):
            self._objects.set_volume(volume.name, *own, numberOfReplicas=volume.wanted)
        site.api.refused.clear()
        site.api.volumes_seen += 1
        site.changed(None)

    def request(self, _method: str, target: str, **_: object) -> Any:
        """Answer the reader as `ApiClient` would."""
        url = urlsplit(target)
        asked: Any = SimpleNamespace(path=url.path, query=dict(parse_qsl(url.query)))
        return self._objects.answer("", asked)

    def _read_volumes(self, node: str, *, is_repair: bool) -> tuple[ReplicatedVolume, ...]:
        if (node, is_repair) not in self._read:
            api: Any = self
            self._read[node, is_repair] = read_replicated_volumes(api, node, is_repair=is_repair)
        return self._read[node, is_repair]
