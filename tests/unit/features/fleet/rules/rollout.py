"""A model of a few nodes that reboot into a changed kernel, in every order of their steps.

What a node decides and says is the real `ask`, `trying` and `own_entry`. The model is what lies
between: a board that refuses a write if another came first, reboots that are called off, power
cuts, answers that are lost, nodes that are never heard of again, and nodes that get a newer kernel
while others still have this one.
"""

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import IntEnum, auto
from functools import cache
from typing import Final, NamedTuple, TypeAlias

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.features.fleet.rules.samples import FIRMWARE, NEW, at, make_entry
from trialboot.core.rollout.board import (
    Board,
    BoardSettings,
    BoardUpdate,
    LastTakenTurn,
    Permission,
)
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardReportKind
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.entries.board_entry import (
    build_entry_for_permitted_trial,
    build_own_entry,
)
from trialboot.features.fleet.rules.entries.merge_reports import merge_reports_into_entry
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission

BEFORE, LONG_AGO, NOW = "2025-12-31T00:00:00Z", at(0), at(600)


class Stage(IntEnum):
    """What a node is doing."""

    WAITS = auto()
    """Its candidate is armed, and the known-good runs."""
    CLAIMS = auto()
    """It goes down, has read the board, and is about to write."""
    TOO_LATE = auto()
    """The same, but another node has written since."""
    LEAVES = auto()
    """It has permission, and goes down."""
    TRIES = auto()
    SOUND = auto()
    FAILED = auto()
    SILENT = auto()


FIRST, SECOND = NEW, replace(NEW, parts=("kernel 3",))
MORE: Final = replace(NEW, parts=(FIRMWARE, *NEW.parts))
"""The first kernel, with the firmware that it needs."""
CHOICES: Final = {FIRST: trials.NEW, SECOND: trials.OTHER, MORE: trials.OTHER}
"""The changes, as other nodes know them and as the host does."""
TRIALS: Final[dict[Stage, Trial]] = {
    Stage.WAITS: trials.WAITING,
    Stage.CLAIMS: trials.WAITING,
    Stage.TRIES: trials.TRYING,
    Stage.SOUND: replace(trials.BLESSED, judged=trials.SOUND),
    Stage.FAILED: trials.RECOVERED,
}
"""The record of each node that can say anything, if it has the first of them."""

ALL: Final = ("good", "bad", "worse", "moody")
ENDS: Final = (
    (Stage.CLAIMS, ALL, "is not rebooted after all", Stage.WAITS),
    (Stage.TOO_LATE, ALL, "was too late", Stage.WAITS),
    (Stage.LEAVES, ALL, "loses power first", Stage.WAITS),
    (Stage.TRIES, ("good", "moody"), "proves it", Stage.SOUND),
    (Stage.TRIES, ("bad", "worse", "moody"), "fails", Stage.FAILED),
    (Stage.TRIES, ("bad",), "falls silent", Stage.SILENT),
    (Stage.FAILED, ("moody",), "is told to retry", Stage.WAITS),
)
"""What happens to a node in a stage, for each nature of the candidate there."""
LOOKS: Final = TRIALS.keys() - {Stage.CLAIMS}
"""When a daemon runs that looks at the board."""
AT_REST: Final = (Stage.WAITS, Stage.SOUND, Stage.FAILED)
"""When packages can bring a newer kernel."""


class Words(NamedTuple):
    """What a node says of a kernel on the board, and whether it has just begun to."""

    said: BoardReportKind
    fresh: bool
    about: BoardUpdate
    boot_set: str
    unless: tuple[str, ...] = ()


class Node(NamedTuple):
    """A node, and when and for what it had permission last."""

    stage: Stage = Stage.WAITS
    has: BoardUpdate = FIRST
    claimed: str = ""
    claims: BoardUpdate = FIRST
    failed: tuple[BoardUpdate, ...] = ()
    forgiven: bool = False

    @property
    def trial(self) -> Trial:
        """Its record."""
        trial, has = TRIALS[self.stage], CHOICES[self.has]
        is_sound = self.stage is Stage.SOUND
        return flat_replace(
            trial,
            candidate=trial.candidate and has,
            running=has if trial.running == trials.NEW else trial.running,
            known_good=has.boot_set if is_sound else trial.known_good,
            condemned=tuple(
                replace(trials.condemned(CHOICES[each]), at=BEFORE) for each in self.failed
            ),
            forgiven_at=NOW if self.forgiven else "",
        )

    @property
    def claim(self) -> LastTakenTurn | None:
        """The leave that it remembers."""
        fingerprint = CHOICES[self.claims].boot_set.fingerprint
        claim = LastTakenTurn(fingerprint=fingerprint, update=self.claims, at=self.claimed)
        return claim if self.claimed else None


class Fleet(NamedTuple):
    """One moment of a roll-out."""

    board: tuple[tuple[Words, ...], ...]
    nodes: tuple[Node, ...]
    tried: int = 0
    """How many boots of the first kernel there were; 2 for all that are too many."""


Step: TypeAlias = tuple[str, Fleet]


@dataclass(frozen=True)
class Rollout:
    """The nodes by node group, a letter each; in upper case those that follow others."""

    node_groups: str
    bad: str = ""
    """The node groups on which the candidate fails, and may silence a node."""
    worse: str = ""
    """The node groups on which it fails, and nobody forgives it."""
    moody: str = ""
    """The node groups on which it sometimes fails, and somebody forgives it."""
    witnesses: tuple[Entry, ...] = ()
    """What others than these nodes say."""
    newer: str = ""
    """The node groups whose nodes may get the next change, which is good."""
    next: BoardUpdate = SECOND

    @property
    def start(self) -> Fleet:
        return Fleet(((),) * len(self.node_groups), (Node(),) * len(self.node_groups))

    def steps(self, fleet: Fleet) -> Iterator[Step]:
        """Yield all that can happen next."""
        yield "time passes", _later(fleet)
        for number, node in enumerate(fleet.nodes):
            yield from self._going_down(fleet, number, node)
            for name, after in self._ends(number, node):
                yield f"{number} {name}", _with(fleet, number, after)
            if node.stage in LOOKS:
                looked = _write(fleet, number, _say(self, fleet.board, number, node))
                yield f"{number} looks at the board", looked

    def _going_down(self, fleet: Fleet, number: int, node: Node) -> Iterator[Step]:
        leaves = node._replace(stage=Stage.LEAVES, claimed=NOW, claims=node.has)
        match node.stage:
            case Stage.WAITS:
                permission = _ask(self, fleet.board, number, node.has)
                if permission.is_granted:
                    there = (
                        node._replace(stage=Stage.CLAIMS)
                        if permission.must_report_turn
                        else leaves
                    )
                    yield f"{number} asks", _with(fleet, number, there)
            case Stage.CLAIMS:
                written = _write(fleet, number, _claim(self, fleet.board, number, node))
                waits = node._replace(stage=Stage.WAITS)
                yield f"{number} claims its turn", _with(written, number, leaves)
                yield f"{number} claims it and is not told", _with(written, number, waits)
            case Stage.LEAVES:
                tries = _with(fleet, number, node._replace(stage=Stage.TRIES))
                tried = fleet.tried + (node.has == FIRST)
                yield f"{number} tries it", tries._replace(tried=min(2, tried))

    def _ends(self, number: int, node: Node) -> Iterator[tuple[str, Node]]:
        """Yield what can become of a node by itself."""
        node_group = self.node_groups[number].lower()
        node_groups = {"bad": self.bad, "worse": self.worse, "moody": self.moody}
        natures = (name for name, those in node_groups.items() if node_group in those)
        nature = next(natures, "good") if node.has == FIRST else "good"
        for before, those, name, stage in ENDS:
            if before is not node.stage or nature not in those:
                continue
            after = node._replace(stage=stage)
            if stage is Stage.FAILED:
                after = after._replace(failed=(node.has,), forgiven=False)
            elif before is Stage.FAILED:
                after = after._replace(failed=(), forgiven=True)
            yield name, after
        if node.has == FIRST and node_group in self.newer and node.stage in AT_REST:
            yield "gets the next change", node._replace(stage=Stage.WAITS, has=self.next)

    def candidate(self, number: int, kernel: BoardUpdate) -> BoardUpdate:
        return replace(kernel, node_group=self.node_groups[number].lower())

    def board(self, words: tuple[tuple[Words, ...], ...]) -> Board:
        said = (
            merge_reports_into_entry(*self._entries(number, rows))
            for number, rows in enumerate(words)
        )
        entries = (*self.witnesses, *(entry for entry in said if entry))
        return Board(rules=BoardSettings(), entries=entries, version="")

    def _entries(self, number: int, rows: tuple[Words, ...]) -> Iterator[Entry]:
        for each in rows:
            yield make_entry(
                node=str(number),
                kind=each.said,
                at=NOW if each.fresh else LONG_AGO,
                update=self.candidate(number, each.about),
                boot_set=each.boot_set,
                unless=each.unless,
            )

    def claim(self, number: int, node: Node) -> LastTakenTurn | None:
        claim = node.claim
        return claim and replace(claim, update=self.candidate(number, claim.update))

    def this(self, number: int, node: Node) -> OwnNodeFacts:
        """Give what a node knows when it looks at the board, or goes down."""
        claim, wanted = self.claim(number, node), self.candidate(number, node.has)
        return OwnNodeFacts(node=str(number), trial=node.trial, last_turn=claim, wanted=wanted)


@cache
def _ask(
    rollout: Rollout, words: tuple[tuple[Words, ...], ...], number: int, kernel: BoardUpdate
) -> Permission:
    late = 3600.0 if rollout.node_groups[number].isupper() else 0.0
    candidate = rollout.candidate(number, kernel)
    return decide_permission(rollout.board(words), str(number), candidate, now=NOW, late=late)


@cache
def _say(
    rollout: Rollout, words: tuple[tuple[Words, ...], ...], number: int, node: Node
) -> tuple[Words, ...]:
    return _words(build_own_entry(rollout.board(words), rollout.this(number, node), now=NOW))


@cache
def _claim(
    rollout: Rollout, words: tuple[tuple[Words, ...], ...], number: int, node: Node
) -> tuple[Words, ...]:
    new = rollout.claim(number, node._replace(claimed=NOW, claims=node.has))
    assert new is not None
    return _words(
        build_entry_for_permitted_trial(rollout.board(words), rollout.this(number, node), new)
    )


def _words(entry: Entry | None) -> tuple[Words, ...]:
    return tuple(
        Words(
            each.kind,
            each.at == NOW,
            replace(each.update, node_group=NEW.node_group),
            each.boot_set,
            each.to_stored_form().unless,
        )
        for each in (entry.all_reports if entry else ())
    )


def _later(fleet: Fleet) -> Fleet:
    """Let so much time pass that what was fresh is old."""
    board = tuple(tuple(each._replace(fresh=False) for each in rows) for rows in fleet.board)
    nodes = tuple(node._replace(claimed=node.claimed and LONG_AGO) for node in fleet.nodes)
    return fleet._replace(board=board, nodes=nodes)


def _with(fleet: Fleet, number: int, node: Node) -> Fleet:
    nodes = (*fleet.nodes[:number], node, *fleet.nodes[number + 1 :])
    return fleet._replace(nodes=nodes)


def _write(fleet: Fleet, number: int, words: tuple[Words, ...]) -> Fleet:
    """Write to the board; who has read it before and not yet written will be refused."""
    if fleet.board[number] == words:
        return fleet
    nodes = tuple(
        node._replace(stage=Stage.TOO_LATE) if node.stage is Stage.CLAIMS else node
        for node in fleet.nodes
    )
    board = (*fleet.board[:number], words, *fleet.board[number + 1 :])
    return fleet._replace(board=board, nodes=nodes)


def explore(rollout: Rollout) -> dict[Fleet, list[Step]]:
    """Return every moment that can be reached, with what can happen next; the nearest first."""
    for function in (_ask, _say, _claim):
        function.cache_clear()
    found: dict[Fleet, list[Step]] = {}
    todo = deque([rollout.start])
    while todo:
        fleet = todo.popleft()
        if fleet not in found:
            found[fleet] = [step for step in rollout.steps(fleet) if step[1] != fleet]
            todo += [after for _, after in found[fleet]]
    return found


def shortest(found: dict[Fleet, list[Step]], end: Fleet) -> list[str]:
    """Return the shortest story that leads to a moment."""
    near_last = reversed(found.items())
    before = {after: (name, fleet) for fleet, steps in near_last for name, after in steps}
    story = []
    while end != next(iter(found)):
        name, end = before[end]
        story.append(name)
    return ["all nodes wait", *reversed(story)]
