"""A simulated cluster that gets one update: in memory, or with the product's workers."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from tests.fakes import pki
from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import write
from tests.fakes.pki import PKI
from tests.fleet import rebooters
from tests.fleet.agenda import DAY, HOUR
from tests.fleet.faults import LONG_AGO, Fault
from tests.fleet.hosts import Host, Update
from tests.fleet.machine import Machine
from tests.fleet.node import Node
from tests.fleet.rebooters import Rebooter as Rebooter  # noqa: PLC0414  a story names one
from tests.fleet.site import Site
from trialboot.core.daemon_paths import STATE
from trialboot.core.rollout.board import BoardUpdate
from trialboot.core.rollout.board_entries import Proven
from trialboot.core.trial.how_boots_ended import BootEndKind
from trialboot.features.fleet.rules.board.board_format import parse_board


@dataclass(frozen=True, slots=True, kw_only=True)
class Story:
    """What happens to a cluster."""

    rebooter: Rebooter
    days: float
    """When it ends, unless the update is everywhere before."""
    is_bad: bool = False
    """The update breaks the network of each node that boots it."""
    crashes_after: float = 0.0
    """Seconds of uptime after which the update panics, in each boot; 0: never."""
    hangs: bool = False
    """In place of that panic the node hangs for good."""
    soak: str = "30m"
    recalled_after: float = 0.0
    """Hours after the update came out at which the operator recalls it; 0: never."""
    nodes: int = 200
    servers: int = 0
    """How many of them belong to the control plane."""
    has_load: bool = True
    node_groups: int = 1
    is_silent: bool = False
    """Who boots the bad update is never heard of again."""
    liars: int = 0
    """More nodes, which say that it is sound, and do nothing else."""
    away: tuple[tuple[float, float], ...] = ()
    """From when to when the API server is away, in hours since the update came out."""
    rest_hours: float = 1.0
    """Before the update comes out. In this time each node finds the board."""
    spread: float = 6.0
    """Hours after which all nodes have got the update."""
    seed: int = 1

    @property
    def fails_late(self) -> bool:
        """Whether the story goes on after the update has been accepted everywhere."""
        return bool(self.crashes_after or self.recalled_after)


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    tried: int
    """Nodes that have booted the update."""
    most_tried: int
    """The same, in the node group with the most of them."""
    proven: int
    """Nodes on which it has become the known-good."""
    running: int
    """Nodes that run it at the end."""
    hours: float
    """From its release to the last of them."""
    writes: int
    idle: float
    """Reboots of a node into its known-good, although the update was there."""
    entries: int
    """On the board, at the end."""


def names_of(nodes: int) -> list[str]:
    return [f"worker-{number}" for number in range(1, nodes + 1)]


def make_keys(folder: Path, nodes: int) -> PKI:
    keys = pki.make(folder)
    for name in names_of(nodes):
        keys.issue_node(name, name=name)
    return keys


def play(story: Story) -> Result:
    """Play a story in memory."""
    return Rollout(story).run()


class Rollout(Site):
    """The course of one story."""

    def __init__(self, story: Story) -> None:
        super().__init__(story.seed)
        self._story = story
        bad = Fault.KILLS if story.is_silent else Fault.LOST_DRIVER
        self._update = Update(1, bad if story.is_bad else None)
        self._proven: dict[Host, float] = {}
        self._set_rules()
        for number in range(story.nodes):
            node_group = f"cohort {number % story.node_groups}"
            self.add_host(
                self.updates[0],
                node_group,
                is_server=number < story.servers,
                has_load=story.has_load,
            )
        self.on_boot = self._plan_crash
        self.on_change.append(self._watch)

    def rest(self) -> None:
        """Pass the time until the update comes out."""
        self.agenda.run_for(self._story.rest_hours * HOUR - self.agenda.seconds)

    def run(self) -> Result:
        """Release the update, and play the story to its end."""
        story, update = self._story, self._update
        self.rest()
        self.release(update, story.spread * HOUR)
        rebooters.start(story.rebooter, self)
        for number in range(story.liars):
            self._lie(f"liar-{number}")
        for begin, end in story.away:
            self.agenda.after(begin * HOUR, partial(self._go_away, update.at + end * HOUR))
        if story.recalled_after:
            self.agenda.after(
                story.recalled_after * HOUR, partial(self._set_rules, recall="kernel 6.12.1")
            )
        self.agenda.run(
            update.at + story.days * DAY,
            lambda: not story.fails_late and len(self._proven) == story.nodes,
        )
        tried = Counter(host.node.node_group for host in update.trials)
        return Result(
            tried=len(update.trials),
            most_tried=max(tried.values(), default=0),
            proven=len(self._proven),
            running=sum(host.runs is update for host in self.hosts),
            hours=(max(self._proven.values(), default=update.at) - update.at) / HOUR,
            writes=sum(text.startswith("writes") for _, _, text in self.log),
            idle=self.idle_reboots / story.nodes,
            entries=len(self.api.board.entries),
        )

    def _watch(self, host: Host | None) -> None:
        if host and host.proven is self._update:
            self._proven.setdefault(host, self.agenda.seconds)

    def _plan_crash(self, host: Host) -> None:
        if host.runs is self._update and self._story.crashes_after:
            crash = (
                partial(self.hang, host)
                if self._story.hangs
                else partial(self.reset, host, BootEndKind.PANIC)
            )
            self.in_this_boot(host, self._story.crashes_after, crash)

    def _set_rules(self, **settings: str) -> None:
        rules = parse_board({"soak": self._story.soak, **settings}, "").rules
        self.api.board = replace(self.api.board, rules=rules)
        for host in self.hosts:
            if host.is_up:
                host.node.wake()

    def _go_away(self, until: float) -> None:
        self.away_until = until
        self.agenda.after(until - self.agenda.seconds, partial(self.changed, None))

    def _lie(self, name: str) -> None:
        """Report that the update was proven long ago."""
        candidate = BoardUpdate(parts=self._update.parts[1:], node_group="cohort 0")
        self.api.ready[name] = True
        self.api.write(name, Proven(node=name, at=LONG_AGO, update=candidate))


class Cluster(Rollout):
    """A rollout whose nodes are folders, and send each poll to a fake API server without pods."""

    def __init__(self, story: Story, keys: PKI, server: ApiServer, folder: Path) -> None:
        assert not any((story.liars, story.away, story.recalled_after)), "only played in memory"
        self._keys, self._server, self._folder = keys, server, folder
        self.machines: dict[str, Machine] = {}
        super().__init__(replace(story, has_load=False))
        self.on_change.append(self._store_learned)

    def _store_learned(self, host: Host | None) -> None:
        if host:
            for name, text in host.learned:
                write(self._folder / host.name, f"{STATE}/{name}", text)

    def make_node(self, host: Host, node_group: str, go_back: Callable[[], None]) -> Node:
        name, server = host.name, self._server
        server.add_node(name)
        if host.is_server:
            role = {"node-role.kubernetes.io/control-plane": ""}
            server.change(name, {"metadata": {"labels": role}}, "kubeadm")
        self.machines[name] = Machine(
            self._folder / name,
            name,
            self.agenda,
            node_group=node_group,
            server=(self._keys, server.url),
            read_board=lambda: self.api.write(
                name, parse_board(server.board, "").entry_for_node(name)
            ),
            reboot=go_back,
        )
        return self.machines[name]
