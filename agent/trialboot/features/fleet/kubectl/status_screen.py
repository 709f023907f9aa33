"""Lays out `kubectl trialboot status`: the state of the rollout, its nodes and its changes."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import timedelta
from math import ceil
from types import MappingProxyType
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.drain_blockers import DrainBlocker
from trialboot.core.rollout.board import ENOUGH, Board, BoardSettings, Budget, Gate
from trialboot.core.rollout.board_entries import Rejected
from trialboot.core.timestamp import Timestamp, format_short_time, seconds_between
from trialboot.features.fleet.format_board_reports import format_change, render_board_error_rows
from trialboot.features.fleet.kubectl.budget_rows import (
    recommend_settings,
    render_budget_rows,
    warn_of_missing_budget,
)
from trialboot.features.fleet.kubectl.package_rows import (
    find_package_headlines,
    render_package_failures,
)
from trialboot.features.fleet.rules.board_format import NAME, NAMESPACE
from trialboot.features.fleet.rules.board_settings import find_recalled_change_part
from trialboot.features.fleet.rules.evidence_on_update import reports_for_change_parts
from trialboot.features.fleet.rules.rollout_overview import (
    NodeRolloutStatus,
    RolloutStage,
    UpdateProgress,
    summarize_changes,
)
from trialboot.report.blocked_drain_text import choose_drain_remedy, describe_blocker
from trialboot.report.screen_layout import (
    Block,
    Cell,
    ColoredText,
    Headline,
    SuggestedCommand,
    Table,
    TextColor,
    dimmed_text,
)
from trialboot.report.why_boot_failed import describe_retry_after_cni_upgrade

MAX_NODES: Final = 30
"""In a larger cluster only `MAX_OF_A_STAGE` nodes of each stage are listed."""
MAX_OF_A_STAGE: Final = 5
NEEDS_PERSON: Final = (
    RolloutStage.STRANDED,
    RolloutStage.BROKEN,
    RolloutStage.SILENT,
    RolloutStage.UNSURE,
    RolloutStage.STALLED,
)
TONES: Final[Mapping[RolloutStage, TextColor]] = MappingProxyType(
    {
        **dict.fromkeys(RolloutStage, TextColor.WARNING),
        **dict.fromkeys((*NEEDS_PERSON, RolloutStage.FAILED, RolloutStage.WORSE), TextColor.BAD),
        RolloutStage.UNHEALTHY: TextColor.BAD,
        RolloutStage.ROLLING_BACK: TextColor.BAD,
        RolloutStage.STEADY: TextColor.GOOD,
        RolloutStage.UNARMED: TextColor.FAINT,
    }
)
_WAITS: Final = (
    RolloutStage.CLEARED,
    RolloutStage.WAITING,
    RolloutStage.BLOCKED,
    RolloutStage.HELD,
)
_MAX_NAMES: Final = 2
_EDIT_BOARD: Final = f"kubectl -n {NAMESPACE} edit configmap {NAME}"
_OLDER: Final = "  * trialboot 0.3.0 or older: an update that waits there is not shown"
_Answer = tuple[Headline, str]
"""A headline, and the command to type next; empty if there is none."""


def render_status_screen(
    found: Sequence[NodeRolloutStatus],
    board: Board | None,
    now: Timestamp,
    *,
    all_nodes: bool = False,
) -> list[Block]:
    """Return the screen. Without `all_nodes`, a large cluster is abridged."""
    headline, command = next(_headlines_by_urgency(found, board, now))
    changes = [_render_change_row(each) for each in summarize_changes(found, board, now)]
    header = ("UPDATE", "PASSED", "TRYING", "WAITING", "FAILED", "")
    rules = _describe_rollout_rules(board.rules) if board else "none: nodes take no turns"
    budget = render_budget_rows(found, board, now) if board else ()
    has_older = any(_runs_older_trialboot(each) for each in found)
    return [
        headline,
        *warn_of_missing_budget(board),
        "",
        *_render_node_table(found, now, all_nodes=all_nodes),
        "",
        Table(changes, header if changes else ()),
        "",
        Table(
            [*budget, ("board", rules), *render_board_error_rows(board.unread if board else ())],
            most=4,
        ),
        *(render_package_failures(found, board, now) if board else ()),
        *advise_on_blocked_drain(found),
        *advise_on_cni_upgrade(found, board),
        dimmed_text(_OLDER) if has_older else "",
        "",
        SuggestedCommand(command) if command else recommend_settings(board) if board else "",
    ]


def advise_on_blocked_drain(found: Iterable[NodeRolloutStatus]) -> Iterator[Block]:
    """Yield what blocks the drains of a few nodes, each with the command that helps."""
    blocked = [(each.node.name, pods) for each in found if (pods := list_blockers(each))]
    for name, blockers in blocked[:MAX_OF_A_STAGE]:
        todo, command, is_for_node = choose_drain_remedy(blockers)
        rows = [("drain", f"{name}: {describe_blocker(each)}") for each in blockers]
        yield ""
        yield Table([*rows, ("to do", todo)], most=5)
        yield SuggestedCommand(command, f"On {name}, run:" if is_for_node else "Run:")


def list_blockers(standing: NodeRolloutStatus) -> tuple[DrainBlocker, ...]:
    """Return what blocks a node's drain. A node that is down cannot have withdrawn its report."""
    node = standing.node
    return node.summary.blockers if node.summary and node.is_ready else ()


def advise_on_cni_upgrade(
    found: Iterable[NodeRolloutStatus], board: Board | None
) -> Iterator[Block]:
    """Yield a row for each stopped update that a new image of the CNI would start again."""
    stages = {RolloutStage.FAILED, RolloutStage.BLOCKED}
    stopped = dict.fromkeys(each.parts for each in found if each.stage in stages and each.parts)
    rows = [
        ("retried", f"{format_change(parts)}: {retry}")
        for parts in stopped
        if board and (retry := _describe_retry(board, parts))
    ]
    if rows:
        yield ""
        yield Table(rows, most=5)


def _describe_retry(board: Board, parts: Sequence[str]) -> str:
    """Return the advice on the CNI, unless a recall or another failure would stop the update."""
    retries = [
        describe_retry_after_cni_upgrade(report.depends_on)
        for report in reports_for_change_parts(board, parts)
        if isinstance(report, Rejected)
    ]
    is_recalled = find_recalled_change_part(board.rules, parts)
    return retries[0] if retries and all(retries) and not is_recalled else ""


def _abbreviate_change(parts: Sequence[str]) -> str:
    """Return a change in a few characters: its kernel or first part, and how many more it has."""
    first = format_change(parts).partition(", ")[0].removeprefix("kernel ")
    return f"{first} +{len(parts) - 1}" if len(parts) > 1 else first


def format_stage_details(standing: NodeRolloutStatus, now: Timestamp) -> str:
    """Return the reason for a node's stage, with its times."""
    node = standing.node
    until = standing.until and f"until {_format_deadline(standing.until, now)}"
    if until and standing.stage is RolloutStage.WAITING:
        until = f"not before {_format_deadline(standing.until, now)}"
    is_calm = standing.stage in {RolloutStage.STEADY, *_WAITS}
    facts = (
        standing.why,
        "being checked" if is_calm and node.summary and node.summary.checking else "",
        f"fails so far: {node.summary.failing}" if node.summary and node.summary.failing else "",
        "new pods are untested" if is_calm and node.summary and node.summary.untested else "",
        standing.since and f"since {format_short_time(standing.since)}",
        until,
        _describe_time_behind(standing, now),
        "a retry is requested" if node.is_retry_requested else "",
        "its drain is blocked" if is_calm and list_blockers(standing) else "",
        "cordoned" if is_calm and node.is_cordoned else "",
        "" if node.is_ready else "not Ready",
    )
    return "; ".join(filter(None, facts))


def _describe_time_behind(standing: NodeRolloutStatus, now: Timestamp) -> str:
    """Return for how long a node has had an update that it does not run, from a day on."""
    summary = standing.node.summary
    days = timedelta(seconds=seconds_between(summary.behind_since, now)).days if summary else 0
    return (
        f"{format_count(days, 'day')} behind ({summary.behind_reason})"
        if summary and days > 0
        else ""
    )


def format_count(number: int, noun: str) -> str:
    """Return a number with its noun: `1 node`, `2 nodes`."""
    return f"{number} {noun}{'' if number == 1 else 's'}"


def format_node_names(nodes: Iterable[str]) -> str:
    """Return the first few names, and how many more there are."""
    every = sorted(nodes)
    more = len(every) - _MAX_NAMES
    return ", ".join(every[:_MAX_NAMES]) + (f" and {more} more" if more > 0 else "")


def _format_deadline(at: Timestamp, now: Timestamp) -> str:
    minutes = ceil(seconds_between(now, at) / 60)
    left = f"in {_format_duration(60 * minutes)}" if minutes > 0 else "due"
    return f"{format_short_time(at)} ({left})"


def _format_duration(seconds: float) -> str:
    """Format a duration as the board's settings have it: `1h30m`."""
    whole = timedelta(seconds=seconds)
    amounts = (whole.days, whole.seconds // 3600, whole.seconds // 60 % 60, whole.seconds % 60)
    return "".join(f"{n}{unit}" for n, unit in zip(amounts, "dhms", strict=True) if n) or "0"


# --- the first line -----------------------------------------------------------------------------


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


def _headlines_by_urgency(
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
            *_WAITS,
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
    if steady := fleet.nodes_in_stages(RolloutStage.STEADY):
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
    if worse := fleet.nodes_in_stages(RolloutStage.WORSE):
        text = f"{_format_names(worse)} got worse, with no update to blame"
        yield Headline(TextColor.BAD, "WORSE", text), _format_kubectl_why_command(worse[0])


def _failure_headlines(fleet: _NodesByStage, rules: BoardSettings) -> Iterator[_Answer]:
    """Yield the headline for a failed change, unless nodes have moved on to another one."""
    blocked = [
        each
        for each in fleet.nodes_in_stages(RolloutStage.BLOCKED)
        if not find_recalled_change_part(rules, each.parts)
    ]
    going = fleet.nodes_in_stages(RolloutStage.TRYING, RolloutStage.SOAKING, RolloutStage.CLEARED)
    for first in (*blocked, *fleet.nodes_in_stages(RolloutStage.FAILED))[:1]:
        failed, exposed = (
            _nodes_sharing_part_of_change(fleet.nodes_in_stages(RolloutStage.FAILED), first),
            _nodes_sharing_part_of_change(going, first),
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


def _nodes_sharing_part_of_change(
    found: Iterable[NodeRolloutStatus], one: NodeRolloutStatus
) -> list[NodeRolloutStatus]:
    return [each for each in found if each is one or {*each.parts} & {*one.parts}]


def _rollout_progress_headlines(
    fleet: _NodesByStage, board: Board | None, now: Timestamp
) -> Iterator[_Answer]:
    stages = (RolloutStage.IN_DOUBT, RolloutStage.TRYING, RolloutStage.SOAKING, *_WAITS)
    busy = fleet.nodes_in_stages(*stages)
    if not busy:
        return
    first, *others = dict.fromkeys(format_change(each.parts) or "an update" for each in busy)
    what = format_count(len(others) + 1, "update") if others else first
    changes = (each for each in summarize_changes(busy, board, now) if each.trying or each.waiting)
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


# --- tables -------------------------------------------------------------------------------------


def _render_node_table(
    found: Sequence[NodeRolloutStatus], now: Timestamp, *, all_nodes: bool
) -> list[Block]:
    seen: Counter[RolloutStage] = Counter()
    rows = []
    for each in found:
        seen[each.stage] += 1
        if all_nodes or len(found) <= MAX_NODES or seen[each.stage] <= MAX_OF_A_STAGE:
            rows.append(_render_node_row(each, now))
    hidden = (f"{seen[s] - MAX_OF_A_STAGE} {s}" for s in RolloutStage if seen[s] > MAX_OF_A_STAGE)
    more = f"  … and {', '.join(hidden)}; --all lists them" if len(rows) < len(found) else ""
    return [Table(rows, ("NODE", "STATE", "KNOWN-GOOD", "UPDATE", "DETAIL"), most=3), more]


def _render_node_row(standing: NodeRolloutStatus, now: Timestamp) -> tuple[Cell, ...]:
    node, stage = standing.node, standing.stage
    state = ColoredText(TONES[stage], stage, "*" if _runs_older_trialboot(standing) else "")
    change = _abbreviate_change(standing.parts) or "-"
    if stage in {RolloutStage.WAITING, RolloutStage.BLOCKED}:  # the cause has a row of its own
        standing = replace(standing, why=standing.why.partition(": ")[0])
    good = node.summary.known_good if node.summary else node.kernel and f"(runs {node.kernel})"
    return node.name, state, good or "-", change, format_stage_details(standing, now)


def _runs_older_trialboot(standing: NodeRolloutStatus) -> bool:
    return standing.node.summary is None and standing.stage not in {
        RolloutStage.UNARMED,
        RolloutStage.GONE,
    }


def _render_change_row(change: UpdateProgress) -> tuple[Cell, ...]:
    proven = len(change.proven)
    where = f"on {format_node_names(change.failed)}" if change.failed else ""
    return (
        format_change(change.parts),
        f"{proven}+" if proven >= ENOUGH else str(proven),  # later nodes leave the board
        str(len(change.trying)),
        str(len(change.waiting)),
        ColoredText(TextColor.BAD if change.failed else TextColor.PLAIN, str(len(change.failed))),
        "; ".join(filter(None, (where, "recalled" if change.is_recalled else ""))),
    )


def _describe_rollout_rules(rules: BoardSettings) -> str:
    settings = (
        f"gate {'not known' if isinstance(rules.gate, Unknown) else rules.gate}",
        f"soak {_format_duration(rules.soak)}",
        f"servers_wait {_format_duration(rules.servers_wait)}" if rules.servers_wait else "",
        f"failures {rules.failures}" if rules.failures > 1 else "",
        f"first {', '.join(rules.first)}" if rules.first else "",
        f"recall {', '.join(rules.recall)}" if rules.recall else "",
    )
    return "; ".join(filter(None, settings))
