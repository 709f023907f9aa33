"""Defines what the nodes of a fleet tell one another, and what this node remembers of it.

All that the fleet knows is one ConfigMap, the board: settings, and an entry for each node that
tries a candidate or has a result.
"""

from __future__ import annotations  # Python 3.10 resolves no name in quotes within tuple[...]

from dataclasses import replace
from typing import ClassVar, Final

from trialboot.core.bootset import Fingerprint
from trialboot.core.candidate import Candidate as Candidate  # noqa: PLC0414  one place for all types
from trialboot.core.dataclass import dataclass
from trialboot.core.facts import EntryId, Unknown
from trialboot.core.language import Word
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.words import Answer, Said

ENOUGH: Final = 16
"""So many successes let all others go at once, without an entry of their own."""


class Gate(Word):
    """What the operator wants of the whole fleet."""

    ASKS = "asks"
    OPEN = "open"
    CLOSED = "closed"


ANY: Final = Candidate(parts=(), like="")
"""What an entry is about that names no part: it may be any candidate, of any node."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Entry:
    """What one node says of a candidate, and what it has said before."""

    node: str
    said: Said
    at: Timestamp
    """RFC 3339, UTC, seconds, ending in Z."""
    candidate: Candidate
    why: str = ""
    boot_set: str = ""
    """The first digits of the fingerprint that the candidate has on that node, and on no other."""
    unless: tuple[str, ...] = ()
    """Of bad news: they are not about who changes all of these parts, as that node does now."""
    earlier: tuple[Entry, ...] = ()
    """What the node has said of other candidates, and what still holds."""

    @property
    def all(self) -> tuple[Entry, ...]:
        """All that the node says, one by one."""
        return (replace(self, earlier=()), *self.earlier)


@dataclass(frozen=True, slots=True, kw_only=True)
class Rules:
    """The operator's settings on the board."""

    gate: Gate | Unknown = Gate.ASKS
    """Nobody goes while it is not known."""
    soak: float = 1800.0
    """Seconds for which a fresh success still counts as trying."""
    failures: int = 1
    """So many failures stop what `ENOUGH` nodes have proven; one stops anything else."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Board:
    """All that the fleet knows."""

    rules: Rules
    entries: tuple[Entry, ...]
    version: str
    """The `resourceVersion` that was read: a write names it, and fails if another came first."""
    unread: tuple[str, ...] = ()
    """What could not be read and was taken in the careful way: a sentence each."""
    size: int = 0
    """Bytes of all values together: a ConfigMap has room for 1 MiB."""

    def entry_of(self, node: str) -> Entry | None:
        """Return what a node says; None if it says nothing."""
        return next((entry for entry in self.entries if entry.node == node), None)

    def with_entry(self, node: str, entry: Entry | None) -> Board:
        """Return the board as it is once a node has written its entry, or removed it."""
        others = tuple(each for each in self.entries if each.node != node)
        return replace(self, entries=(*others, entry) if entry else others)

    def said_by(self, node: str) -> tuple[Entry, ...]:
        """Return all that a node says, one by one."""
        entry = self.entry_of(node)
        return entry.all if entry else ()

    def said_by_others(self, node: str) -> tuple[Entry, ...]:
        """Return all that other nodes say, one by one."""
        return tuple(said for e in self.entries if e.node != node for said in e.all)


@dataclass(frozen=True, slots=True, kw_only=True)
class Permission:
    """The answer, with its reason in one sentence."""

    STORED_AS: ClassVar[str] = "Leave"

    answer: Answer
    why: str
    claims: bool = False
    """This node has to write its own `trying` before it may go."""

    @property
    def is_given(self) -> bool:
        """Whether this node may try its candidate now."""
        return self.answer in {Answer.GO, Answer.OFF}


# --- what this node remembers -------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True)
class Claim:
    """The candidate for which this node had permission last: what it has to report on."""

    fingerprint: Fingerprint
    candidate: Candidate
    at: Timestamp


@dataclass(frozen=True, slots=True, kw_only=True)
class Membership:
    """What a node remembers of its fleet over reboots."""

    seen: bool = False
    """The board was there when it was looked at last. From then on no answer is a no."""
    looked_at: Timestamp = NEVER
    claim: Claim | None = None
    has_policies: bool | None = None
    """Whether the API server can keep a node from writing for others; None if it was not asked."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Waiting:
    """A one-shot that waits for a reboot with permission. Until then the boot loader has none."""

    entry: EntryId
    fingerprint: Fingerprint


@dataclass(frozen=True, slots=True, kw_only=True)
class Asked:
    """The last answer, for people and metrics."""

    STORED_KEYS: ClassVar[dict[str, str]] = {"permission": "leave"}

    at: Timestamp
    permission: Permission
    fingerprint: Fingerprint | None = None
    """The candidate that was asked for; None if nothing waits."""
    candidate: Candidate | None = None
    entries: tuple[Entry, ...] = ()
    """What the fleet says of this candidate."""
