"""Defines what the nodes of a fleet report to one another, and what this node remembers of it.

The fleet's whole state is one ConfigMap, the board. It holds settings, and an entry for each node
that tries a candidate or has a result.
"""

from __future__ import annotations  # Python 3.10 resolves no name in quotes within tuple[...]

from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.boot_set import Fingerprint
from trialboot.core.candidate import Candidate as Candidate  # noqa: PLC0414  one place for all types
from trialboot.core.facts import EntryId, Unknown
from trialboot.core.language import Word
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between
from trialboot.core.words import Answer, Said

ENOUGH: Final = 16
"""The number of successes after which all other nodes may proceed at once, without an entry."""
CONFIRMATION_GRACE: Final = 180.0
"""Seconds after the end of a soak at which a node that has not confirmed it counts as silent."""


class Gate(Word):
    """The operator's switch for the whole fleet."""

    ASKS = "asks"
    OPEN = "open"
    CLOSED = "closed"


ANY: Final = Candidate(parts=(), like="")
"""The candidate of an entry that names no parts. It matches any candidate of any node."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Entry:
    """One node's report on a candidate, with its earlier reports."""

    LEFT_OUT: ClassVar[frozenset[str]] = frozenset(
        {
            "shared",
            "soaking",
            "boot",
            "volunteers",
            "control_plane",
            "doubts",
            "retries",
            "local",
            "idle",
            "rechecked",
            "days",
        }
    )

    node: str
    said: Said
    at: Timestamp
    """RFC 3339, UTC, seconds, ending in Z."""
    candidate: Candidate
    why: str = ""
    boot_set: str = ""
    """The first digits of the candidate's fingerprint, which is specific to that node."""
    unless: tuple[str, ...] = ()
    """For a failure: it does not apply to a candidate that changes all of these parts.

    The candidate that is now armed on that node does so.
    """
    shared: bool = False
    """The node's known-good had the same fault, so the trial decided nothing.

    With `worse` the fault is on that node. With `trying` it may lie elsewhere, and still lasts.
    Releases up to 0.3.0 ignore this, and so hold back in both cases.
    """
    soaking: bool = False
    """For `sound`: the node has not confirmed it at the end of its soak yet.

    On the board this is written as `trying`, so that releases up to 0.3.0 wait too. `at` is the
    start of the soak, and `why` is what keeps the node from confirming.
    """
    boot: str = ""
    """For `sound`: a digest of the boot in which the soak runs; empty while it has not begun."""
    volunteers: bool = False
    """For `next`: a worker is ready to go first, but no reboot was requested."""
    control_plane: bool = False
    """For `next` and `trying`: the report is that of a control plane node."""
    doubts: int = 0
    """The node's trials of this change that failed without proof. Older releases ignore this."""
    retries: bool = False
    """After one doubt: this node will run the second trial itself."""
    local: bool = False
    """The doubt is about a DaemonSet or a resource, which other cohorts may not have."""
    idle: bool = False
    """For `sound`: the soak has not seen the node's usual work."""
    rechecked: bool = False
    """For `idle`: the node was still well after the next node's drain."""
    days: int = 0
    """For `sound`: the whole days for which the node has seen the change work under load."""
    earlier: tuple[Entry, ...] = ()
    """The node's reports on other candidates that are still valid."""

    @property
    def is_under_way(self) -> bool:
        """Whether the node's trial, or its comparison with the known-good, has no result yet."""
        return self.said is Said.TRYING and not self.shared

    @property
    def is_stalled(self) -> bool:
        """Whether the node has run the change in service, and does not do its work."""
        return self.soaking and bool(self.boot and self.why)

    @property
    def all_reports(self) -> tuple[Entry, ...]:
        """All reports of the node as a flat tuple."""
        return (replace(self, earlier=()), *self.earlier) if self.earlier else (self,)


@dataclass(frozen=True, slots=True, kw_only=True)
class Rules:
    """The operator's settings on the board."""

    gate: Gate | Unknown = Gate.ASKS
    """While the gate is unknown, no node gets permission."""
    soak: float = 1800.0
    """Seconds for which a node must run a change in service before it confirms its success."""
    failures: int = 1
    """The number of failures that stop a change proven by `ENOUGH` nodes. One stops any other."""
    first: tuple[str, ...] = ()
    """Patterns for the names of the nodes that may try a change which no node has proven."""
    recall: tuple[str, ...] = ()
    """The withdrawn parts, or their first words, such as `kernel 6.12.9-amd64`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeFacts:
    """What the Node objects show. They are read only when an answer needs them."""

    servers: frozenset[str] | Unknown = frozenset()
    """The control plane nodes."""
    unready: tuple[str, ...] = ()
    """Those of them that are not Ready."""
    gone: frozenset[str] = frozenset()
    """The nodes with an entry whose Node is deleted."""
    is_draining: bool = False
    """This node holds the control plane's turn, and is cordoned."""


NO_NODE_FACTS: Final = NodeFacts()


@dataclass(frozen=True, slots=True, kw_only=True)
class Board:
    """The fleet's whole state."""

    rules: Rules
    entries: tuple[Entry, ...]
    version: str
    """The `resourceVersion` that was read. A write names it, and fails if it is outdated."""
    unread: tuple[str, ...] = ()
    """One sentence for each value that could not be read and was interpreted conservatively."""
    size: int = 0
    """The total size of all values, in bytes. A ConfigMap holds at most 1 MiB."""
    nodes: NodeFacts = NO_NODE_FACTS

    def entry_for_node(self, node: str) -> Entry | None:
        """Return a node's entry; None if it has none."""
        return next((entry for entry in self.entries if entry.node == node), None)

    def with_entry(self, node: str, entry: Entry | None) -> Board:
        """Return the board as it will be once a node has written or removed its entry."""
        others = tuple(each for each in self.entries if each.node != node)
        return replace(self, entries=(*others, entry) if entry else others)

    def reports_by(self, node: str) -> tuple[Entry, ...]:
        """Return all reports of a node as a flat tuple."""
        entry = self.entry_for_node(node)
        return entry.all_reports if entry else ()

    def reports_by_others(self, node: str) -> tuple[Entry, ...]:
        """Return all reports of the other nodes as a flat tuple."""
        return tuple(said for e in self.entries if e.node != node for said in e.all_reports)


@dataclass(frozen=True, slots=True, kw_only=True)
class Permission:
    """The answer, with its reason in one sentence."""

    STORED_AS: ClassVar[str] = "Leave"

    answer: Answer
    why: str
    claims: bool = False
    """This node must write its own `trying` entry before it may proceed."""

    @property
    def is_granted(self) -> bool:
        """Whether this node may try its candidate now."""
        return self.answer in {Answer.GO, Answer.OFF}


# --- what this node remembers -------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True)
class Claim:
    """The last candidate for which this node had permission. It must report the result."""

    fingerprint: Fingerprint
    candidate: Candidate
    at: Timestamp


@dataclass(frozen=True, slots=True, kw_only=True)
class Membership:
    """What a node remembers of its fleet across reboots."""

    seen: bool = False
    """The board existed at the last poll. From then on, a missing answer counts as a refusal."""
    looked_at: Timestamp = NEVER
    claim: Claim | None = None
    has_policies: bool | None = None
    """Whether the API server can stop a node from writing others' entries; None if not asked."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Waiting:
    """A one-shot that waits for a reboot with permission. Until then the boot loader has none."""

    entry: EntryId
    fingerprint: Fingerprint


@dataclass(frozen=True, slots=True, kw_only=True)
class Recall:
    """The board's recall of a part of this node's known-good."""

    fingerprint: Fingerprint
    part: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Asked:
    """The last answer, for people and metrics."""

    STORED_KEYS: ClassVar[dict[str, str]] = {"permission": "leave"}
    LEFT_OUT: ClassVar[frozenset[str]] = frozenset(
        {
            "soak",
            "mistakes",
            "recall",
            "return_turn",
            "must_reserve",
            "reserved_at",
            "was_missed",
            "control_plane",
            "quorum_waits",
        }
    )

    at: Timestamp
    permission: Permission
    fingerprint: Fingerprint | None = None
    """The candidate for which permission was requested; None if nothing waits."""
    candidate: Candidate | None = None
    entries: tuple[Entry, ...] = ()
    """The fleet's reports on this candidate."""
    soak: float = 0.0
    """As in `Rules`."""
    mistakes: tuple[str, ...] = ()
    """As `Board.unread`."""
    recall: Recall | None = None
    return_turn: Permission | None = None
    """Whether it is this node's turn for the reboot in `Trial.wants_reboot`; None without one."""
    must_reserve: bool = False
    """`may-reboot` may only say yes once this node has reserved its turn."""
    reserved_at: Timestamp = NEVER
    """When the reservation was last renewed; empty without one."""
    was_missed: bool = False
    """A reboot has not tried the candidate, so the next one needs a reservation in any case."""
    control_plane: bool = False
    """This is a control plane node, so each reboot needs the control plane's turn."""
    quorum_waits: str = ""
    """Why that turn is not free; or empty."""


def is_soak_confirmation_overdue(entry: Entry, soak: float, now: Timestamp) -> bool:
    """Return whether a node's soak is over, and it has neither confirmed it nor said why not."""
    is_due = seconds_between(entry.at, now) >= soak + CONFIRMATION_GRACE
    return entry.soaking and not entry.why and is_due
