"""A simulated cluster whose nodes run the product's commands, and depend on each other."""

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from statistics import median
from typing import Any, Final

from tests.fleet import accidents, rebooters, verdicts
from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.api import Api
from tests.fleet.commands import CommandMember
from tests.fleet.faults import STARTS_NO_POD, Fault, Scene
from tests.fleet.hosts import Host
from tests.fleet.rebooters import NIGHT, Kured, Rebooter
from tests.fleet.site import Site
from tests.fleet.true_node import Outage, Peer, Setup, TrueScene

SCRIPT: Final = "a script"
"""Each night it reboots node after node if «may-reboot» agrees, and ignores their verdicts."""
HARMLESS_ACCIDENTS: Final = tuple(
    name for name in accidents.ACCIDENTS if "disk" not in name and "node is" not in name
)
"""Those after which the node is healthy, and still exists."""
PEERS: Final = 4
"""How many other nodes a node pings. The DNS pods are on two of the first so many."""
_CUTS_OFF_PODS: Final = STARTS_NO_POD | {
    Fault.NO_POD_NETWORK,
    Fault.NO_FORWARDING,
    Fault.NO_ROUTES,
}


@dataclass
class WorldResult:
    laws: list[str] = field(default_factory=list)
    """The broken ones, each with a sentence after a colon."""
    notes: list[str] = field(default_factory=list)
    """What has happened that no law counts."""
    figures: dict[str, float] = field(default_factory=dict)


def summarize_world_results(results: Sequence[WorldResult], laws: Sequence[str]) -> Iterator[str]:
    """Yield the number of worlds that break each law and that have each note, and the figures."""
    broken = Counter(law.partition(":")[0] for result in results for law in result.laws)
    yield from (f"{broken[law]:6} break the law: {law}" for law in laws)
    notes = Counter(note for result in results for note in result.notes)
    yield from (f"{count:6} {note}" for note, count in notes.most_common())
    for name in sorted({name for result in results for name in result.figures}):
        values = [result.figures[name] for result in results if name in result.figures]
        if name.startswith("hours"):
            spread = f"median {median(values):.1f}, most {max(values):.1f}"
            yield f"{len(values):6} worlds, {name}: {spread}"
        else:
            yield f"{sum(values):6} {name}"


class _ApiSeenFrom:
    """The API server, which does not answer a host without an uplink."""

    def __init__(self, host: Host, api: Api) -> None:
        self._host, self._api = host, api

    def is_away(self) -> bool:
        return Fault.NO_UPLINK in self._host.faults or self._api.is_away()

    def __getattr__(self, name: str) -> Any:
        return getattr(self._api, name)


class TrueSite(Site):
    """The nodes' files are in `folder`. The first hosts are servers."""

    node_class = CommandMember

    def __init__(self, seed: int, folder: Path, setup: Setup, *, nodes: int, servers: int) -> None:
        super().__init__(seed)
        self._folder = folder
        self.outages: frozenset[Outage] = frozenset()
        self._broken_laws: dict[str, str] = {}
        self._was_away, self.api_back_at = False, 0.0
        self._restarted: dict[Host, int] = {}
        """The boots whose running verification is replaced, because the API server is back."""
        for number in range(nodes):
            self.add_host(self.updates[0], "kind", is_server=number < servers)
        self.setups = dict.fromkeys(self.hosts, setup)
        self.agenda.run_for(HOUR)
        self.on_change.append(self._watch_api_server)

    def make_node(self, host: Host, like: str, go_back: Callable[[], None]) -> CommandMember:
        node = self.node_class(
            host.name,
            self.agenda,
            like=like,
            reboot=go_back,
            api=_ApiSeenFrom(host, self.api),
            is_server=host.is_server,
            observe=partial(self._observe_soak, host),
        )
        node.root = self._folder / host.name
        return node

    def break_law(self, law: str, how: str) -> None:
        if law not in self._broken_laws:
            self.note("cluster", f"breaks the law of {law}")
            self._broken_laws[law] = how

    def count_cordon(self, law: str, how: str, scene: Scene) -> None:
        """Count a verdict against a node without a fault of its own."""
        if Fault.PEERS_SILENT in scene.faults:
            self.excuses.add("a node that reached no other node was out of service meanwhile")
        else:
            self.break_law(law, how)

    def conclude(self, figures: dict[str, float]) -> WorldResult:
        laws = [f"{law}: {how}" for law, how in self._broken_laws.items()]
        return WorldResult(laws, sorted(self.excuses), figures)

    # --- what a node sees -----------------------------------------------------------------------

    def scene(self, host: Host) -> TrueScene:
        plain, first = super().scene(host), self.hosts[: PEERS + 1]
        serving = (one for one in first[:PEERS] if one.is_in_service and one.runs_pods)
        dns = [one for one in serving if not self._has_fault(one, Fault.NO_POD_NETWORK)][:2]
        others = [one for one in first if one is not host][:PEERS]
        is_away = self.api.is_away() or Fault.NO_UPLINK in plain.faults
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
        if Fault.NO_UPLINK in host.faults:
            self.api.ready[host.name] = False

    # --- the API server -------------------------------------------------------------------------

    def _watch_api_server(self, _: Host | None) -> None:
        """Let each node that was cut off verify its boot again, as its daemon does."""
        was_away, self._was_away = self._was_away, self.api.is_away()
        if self._was_away or not was_away:
            return
        self.api_back_at = self.agenda.seconds
        for host in (one for one in self.hosts if one.is_up):
            if host.is_verifying and host.faults.get(Fault.API_AWAY, 0) < host.node.started:
                host.is_verifying = False  # it was played as if the server never came back
                self._restarted[host] = host.epoch
            self.in_this_boot(host, MINUTE, partial(self._verify, host))
            self.on_api_back(host)

    def on_api_back(self, host: Host) -> None:
        """Called for each host that is up when the API server returns."""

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
        elif rebooter in {Rebooter.KURED, Rebooter.KURED_WINDOW}:
            has_window = rebooter is Rebooter.KURED_WINDOW
            Kured(self, has_window=has_window, has_prometheus=has_prometheus)
        else:
            rebooters.start(Rebooter(rebooter), self)

    def reboot_in_turn(self, hosts: list[Host], *, asks: bool) -> None:
        """Reboot each host after the verdict of the one before; with `asks`, only if it is due."""
        while hosts:
            host = hosts.pop(0)
            node = host.node
            is_due = node.is_reboot_requested or node.running is not node.wanted
            is_reached = host.is_at_rest and Fault.NO_UPLINK not in host.faults
            if is_reached and (not asks or (is_due and node.run_may_reboot() == 0)):
                self.reboot(host)
                go_on = partial(self.reboot_in_turn, hosts, asks=asks)
                self._await_verdict(host, go_on, self.agenda.seconds + HOUR)
                return

    def _await_verdict(self, host: Host, go_on: Callable[[], None], until: float) -> None:
        if self.agenda.seconds < until and not host.is_at_rest:
            self.agenda.after(MINUTE, partial(self._await_verdict, host, go_on, until))
        else:
            self.agenda.after(10, go_on)
