"""The API server of a cluster in memory: its Nodes and its rollout board."""

from collections.abc import Callable, Hashable, Iterable
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

from tests.fleet.clocks import OwnClock
from trialboot.core.kubernetes.replicated_volumes import ReplicatedVolume
from trialboot.core.rollout.board import Board, NodeObjectFacts
from trialboot.core.rollout.board_entries import Entry, Failed
from trialboot.core.timestamp import Timestamp
from trialboot.features.fleet.rules.board.board_format import (
    entry_key,
    is_same_on_board,
    parse_board,
    serialize_entry,
)
from trialboot.features.fleet.rules.entries.deleted_node_entries import find_obsolete_entries
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.entry_and_permission import (
    derive_node_facts,
    must_list_nodes,
)

if TYPE_CHECKING:
    from tests.fleet.member import Member


@dataclass
class Api:
    """What the API server holds. Each entry passes through its text."""

    on_write: Callable[[str, str], None]
    is_away: Callable[[], bool]
    has_room: Callable[[str], bool]
    """Whether a broken node may cordon itself, or is cordoned by kured."""
    clock: OwnClock
    board: Board = field(default_factory=lambda: parse_board({}, "1"))
    revision: int = 1
    """etcd's, as far as it concerns the board."""
    is_board_missing: bool = False
    """Nodes find no board, which comes back as it was."""
    lost: dict[str, Entry | None] = field(default_factory=dict)
    """The entries that a restore has replaced, until their nodes poll again."""
    is_restoring: bool = False
    runs_on_servers: bool = True
    """A server has stopped its own API server when its shutdown asks."""
    ready: dict[str, bool] = field(default_factory=dict)
    """Whether each Node is Ready."""
    servers: frozenset[str] = frozenset()
    counting: dict["Member", float] = field(default_factory=dict)
    """When each node would add a day to its success. It does so once somebody asks."""
    sizes: dict[str, int] = field(default_factory=dict)
    refused: dict[Hashable, float] = field(default_factory=dict)
    """Until when a «no» to one node is given to all like it, unless the board changes."""
    unmoved: set[Hashable] = field(default_factory=set)
    """The kinds of waiting nodes that have nothing to write on the board as it is."""
    members: dict["Member", None] = field(default_factory=dict)
    """The nodes that are up."""
    has_storage: bool = False
    volumes_seen: int = 0
    """Grows when the storage's objects change."""
    read_volumes: Callable[..., tuple[ReplicatedVolume, ...]] = lambda _node, **_: ()
    """As `read_replicated_volumes`, with a node's name and `is_repair`."""

    def write(self, node: str, entry: Entry | None) -> bool:
        """Store a node's entry; return whether it has changed."""
        if is_same_on_board(entry, self.board.entry_for_node(node)):
            return False
        text = serialize_entry(entry) if entry else ""
        self.sizes[node] = len(text)
        before = list_digests(self.board.reports_by(node))
        own = parse_board({entry_key(node): text}, "").entries if entry else ()
        others = (one for one in self.board.entries if one.node != node)
        entries = tuple(sorted((*others, *own), key=lambda one: one.node))
        self.revision += 1
        size, version = sum(self.sizes.values()), str(self.revision)
        self.board = replace(self.board, entries=entries, size=size, version=version)
        self.refused.clear()
        self.unmoved.clear()
        self.on_write(node, text)
        if news := before ^ list_digests(self.board.reports_by(node)):
            for member in self.members:
                member.hear_of(news)
        return True

    def restore(self, entries: Iterable[Entry], version: str = "1", *, bump: int = 0) -> None:
        """Replace all entries with those of a backup. A `bump` shows only at the next write."""
        old, self.is_restoring = {one.node: one for one in entries}, True
        for name in sorted({*old, *(one.node for one in self.board.entries)}):
            present = self.board.entry_for_node(name)
            if self.write(name, old.get(name)):
                self.lost.setdefault(name, present)
        self.is_restoring = False
        self.revision = self.revision + bump if bump else int(version)
        self.board = replace(self.board, version=version)

    def read(self, this: OwnNodeFacts, now: Timestamp) -> Board:
        """Return the board, with what a node would look up of the other Nodes."""
        nodes = NodeObjectFacts()
        if must_list_nodes(self.board, this, now):
            nodes = derive_node_facts(self.board, this, self.ready, now)
        if this.is_control_plane:
            unready = tuple(sorted(name for name in self.servers if not self.ready.get(name)))
            nodes = replace(nodes, servers=self.servers, unready=unready)
        for name in find_obsolete_entries(replace(self.board, nodes=nodes), now):
            self.write(name, None)
        return replace(self.board, nodes=nodes)

    def count_days_with_update(self, seconds: float) -> None:
        for member in [one for one, due in self.counting.items() if due <= seconds]:
            member.poll()


def list_digests(reports: Iterable[Entry]) -> set[tuple[str, str]]:
    """Return what reports say about applications: each key with each application's digest."""
    return {
        ("failed" if isinstance(report, Failed) else key, value[:8])
        for report in reports
        for key in ("failing", "blamed", "worked", "broken")
        for value in getattr(report, key, ())
    }
