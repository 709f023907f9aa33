"""A simulated cluster whose nodes run the product's commands, and depend on each other."""

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, Final

from tests.fleet import maintenance, rebooters, verdicts
from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.api import Api
from tests.fleet.commands import CommandMember
from tests.fleet.faults import STARTS_NO_POD, Fault, Scene
from tests.fleet.hosts import Host
from tests.fleet.pods import UNMOUNTED
from tests.fleet.rebooters import NIGHT, Kured, Rebooter, wants_reboot_for_new_pods
from tests.fleet.site import Site
from tests.fleet.true_node import Outage, Peer, Setup, TrueScene

SCRIPT: Final = "a script"
"""Each night it reboots node after node if «may-reboot» agrees, and ignores their verdicts."""
FRIDAYS: Final = "by hand on Fridays"
PEERS: Final = 4
"""How many other nodes a node pings. The DNS pods are on two of the first so many."""
_CUTS_OFF_PODS: Final = STARTS_NO_POD | {
    Fault.NO_POD_NETWORK,
    Fault.NO_FORWARDING,
    Fault.NO_ROUTES,
}


class _ApiSeenFrom:
    """The API server, which does not answer a host without an uplink."""

    def __init__(self, host: Host, api: Api) -> None:
        self._host, self._api = host, api

    def is_away(self) -> bool:
        return self._host.is_cut_off or self._api.is_away()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._api, name)


class TrueSite(Site):
    """The nodes' files are in `folder`. The first hosts are servers."""

    node_class = CommandMember

    def __init__(self, *arguments: Any, folder: Path, setup: Setup) -> None:
        """`arguments` are those of the site that it is mixed with."""
        self._folder = folder
        self.setup = setup
        """What each host has from its next boot on."""
        self.setups: dict[Host, Setup] = {}
        self.outages: frozenset[Outage] = frozenset()
        self._was_away = False
        self._restarted: dict[Host, int] = {}
        """The boots whose running verification is replaced, because the API server is back."""
        super().__init__(*arguments)
        self.on_change.append(self._watch_api_server)

    def add_hosts(self, nodes: int, servers: int) -> None:
        """Add hosts with the usual load, and let them learn it."""
        for number in range(nodes):
            self.add_host(self.updates[0], "kind", is_server=number < servers)
        self.agenda.run_for(HOUR)

    def make_node(self, host: Host, node_group: str, go_back: Callable[[], None]) -> CommandMember:
        node = self.node_class(
            host.name,
            self.agenda,
            node_group=node_group,
            reboot=go_back,
            api=_ApiSeenFrom(host, self.api),
            is_server=host.is_server,
            observe=partial(self._observe_soak, host),
        )
        node.root, self.setups[host] = self._folder / host.name, self.setup
        return node

    # --- what a node sees -----------------------------------------------------------------------

    def scene(self, host: Host) -> TrueScene:
        plain, first = super().scene(host), self.hosts[: PEERS + 1]
        serving = (one for one in first[:PEERS] if one.is_in_service and one.runs_pods)
        dns = [one for one in serving if not self._has_fault(one, Fault.NO_POD_NETWORK)][:2]
        others = [one for one in first if one is not host][:PEERS]
        is_away = self.api.is_away() or host.is_cut_off
        stuck = {
            x.app for x in host.pods if x.package_trouble == UNMOUNTED and not x.app.has_volume
        }
        return TrueScene(
            faults=plain.faults | ({Fault.API_AWAY} if is_away else set()),
            is_cordoned=plain.is_cordoned,
            has_load=plain.has_load,
            has_peers=plain.has_peers,
            setup=self.setups[host],
            outages=self.outages,
            # Which peer is which hardly matters, and sorted ones share more verifications.
            peers=tuple(sorted(Peer(self._can_reach(host, x), x in dns) for x in others))[::-1],
            has_dns_pod=host in dns,
            is_server=host.is_server and is_away,
            stuck_pods=0 if Fault.RUNTIME in plain.faults else min(2, len(stuck)),
        )

    def _can_reach(self, host: Host, peer: Host) -> bool:
        ours, theirs = (
            (one.cni, one.is_tunnelled, one.subnet)
            for one in (self.setups[host], self.setups[peer])
        )
        return peer.is_up and ours == theirs and not self._has_fault(peer, *_CUTS_OFF_PODS)

    def _has_fault(self, host: Host, *faults: Fault) -> bool:
        return any(end > self.agenda.seconds and x in faults for x, end in host.faults.items())

    def _publish_nodes(self, host: Host) -> None:
        super()._publish_nodes(host)
        if host.is_cut_off and host in self.hosts:
            self.api.ready[host.name] = False

    # --- the API server -------------------------------------------------------------------------

    def _watch_api_server(self, _: Host | None) -> None:
        """Let each node that was cut off verify its boot again, as its daemon does."""
        was_away, self._was_away = self._was_away, self.api.is_away()
        if self._was_away or not was_away:
            return
        for host in (one for one in self.hosts if one.is_up):
            if host.is_verifying and host.faults.get(Fault.API_AWAY, 0) < host.node.started:
                host.is_verifying = False  # it was played as if the server never came back
                self._restarted[host] = host.epoch
            self.in_this_boot(host, MINUTE, partial(self._verify, host))

    def _judge(self, host: Host, found: verdicts.Verified, scene: Scene) -> None:
        is_outdated = Fault.API_AWAY in scene.faults and self._restarted.get(host) == host.epoch
        if is_outdated:
            del self._restarted[host]
        else:
            super()._judge(host, found, scene)

    # --- who reboots ----------------------------------------------------------------------------

    def start_rebooter(self, rebooter: str, *, has_prometheus: bool = False) -> None:
        if rebooter == SCRIPT:
            self.agenda.every(DAY, NIGHT, lambda: self.reboot_in_turn([*self.hosts], asks=True))
        elif rebooter == FRIDAYS:
            maintenance.reboot_on_fridays(self)
        elif rebooter in {Rebooter.KURED, Rebooter.KURED_WINDOW}:
            has_window = rebooter is Rebooter.KURED_WINDOW
            kured = Kured(self, has_window=has_window, has_prometheus=has_prometheus)
            kured.asks_outside_window = False  # those questions cost much, and reserve nothing
        else:
            rebooters.start(Rebooter(rebooter), self)

    def reboot_in_turn(self, hosts: list[Host], *, asks: bool) -> None:
        """Reboot each host after the verdict of the one before; with `asks`, only if it is due."""
        while hosts:
            host = hosts.pop(0)
            node = host.node
            is_due = node.is_reboot_requested or node.running is not node.wanted
            is_due = is_due or wants_reboot_for_new_pods(host)
            is_reached = host.is_at_rest and not host.is_cut_off
            if is_reached and (not asks or (is_due and node.run_may_reboot() == 0)):
                self.reboot_at_rest(host)
                go_on = partial(self.reboot_in_turn, hosts, asks=asks)
                self._await_verdict(host, go_on, self.agenda.seconds + HOUR)
                return

    def _await_verdict(self, host: Host, go_on: Callable[[], None], until: float) -> None:
        if self.agenda.seconds < until and not host.is_at_rest:
            self.agenda.after(MINUTE, partial(self._await_verdict, host, go_on, until))
        else:
            self.agenda.after(10, go_on)
