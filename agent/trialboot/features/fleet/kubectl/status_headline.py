"""Chooses the first line of `kubectl trialboot status`, and the command to type next."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.drain_blockers import DrainBlocker
from trialboot.core.rollout.board import Board, BoardSettings, Budget, Gate
from trialboot.core.timestamp import Timestamp
from trialboot.features.fleet.format_board_reports import format_change
from trialboot.features.fleet.kubectl.package_rows import find_package_headlines
from trialboot.features.fleet.rules.board.board_format import BOARD_NAME, NAMESPACE
from trialboot.features.fleet.rules.board.board_settings import find_recalled_part
from trialboot.features.fleet.rules.overview.rollout_overview import (
    WAITING_STAGES,
    NodeRolloutStatus,
    RolloutStage,
)
from trialboot.features.fleet.rules.overview.update_progress import summarize_updates
from trialboot.report.layout.screen_layout import Headline, TextColor

NEEDS_PERSON: Final = (
    RolloutStage.STRANDED,
    RolloutStage.BROKEN,
    RolloutStage.SILENT,
    RolloutStage.UNSURE,
    RolloutStage.STALLED,
)
_MAX_NAMES: Final = 2
_EDIT_BOARD: Final = f"kubectl -n {NAMESPACE} edit configmap {BOARD_NAME}"
_Answer = tuple[Headline, str]
"""A headline, and the command to type next; empty if there is none."""


def list_blockers(standing: NodeRolloutStatus) -> tuple[DrainBlocker, ...]:
    """Return what blocks a node's drain. A node that is down cannot have withdrawn its report."""
    node = standing.node
    return node.summary.blockers if node.summary and node.is_ready else ()


def format_count(number: int, noun: str) -> str:
    """Return a number with its noun: `1 node`, `2 nodes`."""
    return f"{number} {noun}{'' if number == 1 else 's'}"


def format_node_names(nodes: Iterable[str]) -> str:
    """Return the first few names, and how many more there are."""
    every = sorted(nodes)
    more = len(every) - _MAX_NAMES
    return ", ".join(every[:_MAX_NAMES]) + (f" and {more} more" if more > 0 else "")


class _NodesByStage:
    """The standings of all nodes, by stage."""

    def __init__(self, found: Sequence[NodeRolloutStatus]) -> None:
        self._found = found

    def nodes_in_stages(self, *stages: RolloutStage) -> list[NodeRolloutStatus]:
        """Return the nodes at these stages, in the order of the stages."""
        return [each for stage in stages for each in self._found if each.stage is stage]

    def format_stage_counts(self, *stages: RolloutStage) -> str:
        """Return how many nodes are at each of these stages: `1 trying, 2 waiting`."""
        return ", ".join(
            f"{len(self.nodes_in_stages(stage))} {stage}"
            for stage in stages
            if self.nodes_in_stages(stage)
        )


def headlines_by_urgency(
    found: Sequence[NodeRolloutStatus], board: Board | None, now: Timestamp
) -> Iterator[_Answer]:
    """Yield each true headline, the most urgent first. There is always one."""
    fleet, rules = _NodesByStage(found), board.rules if board else BoardSettings()
    yield from _headlines_for_urgent_nodes(fleet, rules)
    yield from _blocked_drain_headlines(fleet)
    yield from _bad_soak_headlines(fleet)
    if rules.gate is Gate.CLOSED:
        busy = fleet.format_stage_counts(
            RolloutStage.TRYING,
            RolloutStage.SOAKING,
            RolloutStage.FAILED,
            RolloutStage.RECALLED,
            *WAITING_STAGES,
        )
        text = f"no trial or automatic upgrade gets a turn{busy and f'; {busy}'}"
        yield Headline(TextColor.WARNING, "PAUSED", text), "kubectl trialboot resume"
    yield from (
        (each, "") for each in (find_package_headlines(found, board, now) if board else ())
    )
    yield from _recall_and_failure_headlines(fleet, rules)
    if rules.budget == Budget(0) and rules.gate is Gate.ASKS:
        yield (
            Headline(TextColor.WARNING, "PAUSED", "the budget is 0, so no trial begins"),
            _EDIT_BOARD,
        )
    if failing := [x for x in found if x.node.summary and x.node.summary.failing]:
        text = f"checks fail so far on {_format_names(failing)}"
        yield Headline(TextColor.BAD, "CHECKING", text), _format_kubectl_why_command(failing[0])
    yield from _rollout_progress_headlines(fleet, board, now)
    if upgrading := fleet.nodes_in_stages(RolloutStage.UPGRADING):
        yield Headline(TextColor.GOOD, "UPGRADING", _format_names(upgrading)), ""
    if checking := fleet.nodes_in_stages(RolloutStage.CHECKING):
        text = f"no verdict yet on the reboot or package run of {_format_names(checking)}"
        yield Headline(TextColor.WARNING, "CHECKING", text), ""
    if steady := fleet.nodes_in_stages(RolloutStage.STEADY, RolloutStage.REPAIRED):
        text = f"no update is under way on {format_count(len(steady), 'armed node')}"
        yield Headline(TextColor.GOOD, "STEADY", text), ""
    text = "trialboot is armed on no node of this cluster"
    yield Headline(TextColor.WARNING, "NOT ARMED", text), ""


def _format_kubectl_why_command(standing: NodeRolloutStatus) -> str:
    return f"kubectl trialboot why {standing.node.name}"


def _format_names(found: Iterable[NodeRolloutStatus]) -> str:
    return format_node_names(each.node.name for each in found)


def _headlines_for_urgent_nodes(fleet: _NodesByStage, rules: BoardSettings) -> Iterator[_Answer]:
    if urgent := fleet.nodes_in_stages(*NEEDS_PERSON):
        first, *others = urgent
        more = f"; see also {_format_names(others)}" if others else ""
        yield (
            Headline(TextColor.BAD, "NEEDS YOU", f"{first.node.name} is {first.stage}{more}"),
            _format_kubectl_why_command(first),
        )
    if isinstance(rules.gate, Unknown):
        text = "no node begins a trial, because of a mistake on the board"
        yield Headline(TextColor.BAD, "NEEDS YOU", text), _EDIT_BOARD


def _blocked_drain_headlines(fleet: _NodesByStage) -> Iterator[_Answer]:
    """Yield the headline for rollbacks that wait for a person. `advise_on_blocked_drain` helps."""
    stages = (RolloutStage.ROLLING_BACK, RolloutStage.RECALLED)
    if nodes := [*filter(list_blockers, fleet.nodes_in_stages(*stages))]:
        text = f"a blocked drain keeps {_format_names(nodes)} from rolling back"
        yield Headline(TextColor.BAD, "NEEDS YOU", text), ""


def _bad_soak_headlines(fleet: _NodesByStage) -> Iterator[_Answer]:
    for stage, word, what in (
        (RolloutStage.ROLLING_BACK, "ROLLING BACK", "has failed after its trial"),
        (RolloutStage.UNHEALTHY, "FAILING", "is failing its soak"),
    ):
        if nodes := fleet.nodes_in_stages(stage):
            names = _format_names(nodes)
            text = f"{format_change(nodes[0].parts)} {what} on {names}"
            yield Headline(TextColor.BAD, word, text), _format_kubectl_why_command(nodes[0])


def _recall_and_failure_headlines(fleet: _NodesByStage, rules: BoardSettings) -> Iterator[_Answer]:
    """Yield the headlines for recalls, failures, and nodes that got worse."""
    if recalled := fleet.nodes_in_stages(RolloutStage.RECALLED):
        count = format_count(len(recalled), "node")
        text = f"{count} still to roll back: {_format_names(recalled)}"
        yield Headline(TextColor.WARNING, "RECALLING", text), ""
    yield from _failure_headlines(fleet, rules)
    if failed := fleet.nodes_in_stages(RolloutStage.PACKAGE_FAILED):
        text = f"a package has failed on {_format_names(failed)}"
        yield Headline(TextColor.BAD, "FAILED", text), _format_kubectl_why_command(failed[0])
    if worse := fleet.nodes_in_stages(RolloutStage.WORSE):
        text = f"{_format_names(worse)} got worse, with no update to blame"
        yield Headline(TextColor.BAD, "WORSE", text), _format_kubectl_why_command(worse[0])


def _failure_headlines(fleet: _NodesByStage, rules: BoardSettings) -> Iterator[_Answer]:
    """Yield the headline for a failed update, unless nodes have moved on to another one."""
    blocked = [
        each
        for each in fleet.nodes_in_stages(RolloutStage.BLOCKED)
        if not find_recalled_part(rules, each.parts)
    ]
    going = fleet.nodes_in_stages(RolloutStage.TRYING, RolloutStage.SOAKING, RolloutStage.CLEARED)
    for first in (*blocked, *fleet.nodes_in_stages(RolloutStage.FAILED))[:1]:
        failed, exposed = (
            _nodes_sharing_part_of_update(fleet.nodes_in_stages(RolloutStage.FAILED), first),
            _nodes_sharing_part_of_update(going, first),
        )
        where = f" on {_format_names(failed)}" if failed else ""
        text = f"{format_change(first.parts) or 'an update'} has failed{where}"
        command = _format_kubectl_why_command((*failed, first)[0])
        if exposed:
            more = f"{format_count(len(exposed), 'node')} may still run it"
            yield Headline(TextColor.BAD, "FAILED", f"{text}; {more}"), command
        elif blocked or not going:
            more = f"; {format_count(len(blocked), 'node')} will not try it" if blocked else ""
            yield Headline(TextColor.BAD, "STOPPED", f"{text}{more}"), command


def _nodes_sharing_part_of_update(
    found: Iterable[NodeRolloutStatus], one: NodeRolloutStatus
) -> list[NodeRolloutStatus]:
    return [each for each in found if each is one or {*each.parts} & {*one.parts}]


def _rollout_progress_headlines(
    fleet: _NodesByStage, board: Board | None, now: Timestamp
) -> Iterator[_Answer]:
    stages = (RolloutStage.IN_DOUBT, RolloutStage.TRYING, RolloutStage.SOAKING, *WAITING_STAGES)
    busy = fleet.nodes_in_stages(*stages)
    if not busy:
        return
    first, *others = dict.fromkeys(format_change(each.parts) or "an update" for each in busy)
    what = format_count(len(others) + 1, "update") if others else first
    changes = (each for each in summarize_updates(busy, board, now) if each.trying or each.waiting)
    proven = len({name for each in changes for name in each.proven})
    tally = f"{f'{proven} passed, ' if proven else ''}{fleet.format_stage_counts(*stages)}"
    if fleet.nodes_in_stages(RolloutStage.TRYING, RolloutStage.SOAKING):
        yield Headline(TextColor.GOOD, "ROLLING OUT", f"{what}: {tally}"), ""
    elif cleared := fleet.nodes_in_stages(RolloutStage.CLEARED):
        text = f"{what} needs a reboot of {_format_names(cleared)}"
        yield Headline(TextColor.WARNING, "WAITING", text), ""
    else:
        yield (
            Headline(TextColor.WARNING, "WAITING", f"{what}: {tally}"),
            _format_kubectl_why_command(busy[0]),
        )
