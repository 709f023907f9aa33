"""Lays out packages in the plugin: soaks, failures, and the nodes that have the suspects."""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import asdict, replace
from typing import Final

from trialboot.core.grouping import group_by
from trialboot.core.packages.node_versions import is_node_suspect
from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import PackagesFailed, Upgrading
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds
from trialboot.features.fleet.rules.board.evidence_on_update import DAY
from trialboot.features.fleet.rules.overview.rollout_overview import (
    NodeRolloutStatus,
    RolloutStage,
)
from trialboot.features.fleet.rules.packages.package_reports import (
    digest_version,
    find_failures_by_version,
    is_version_stopped,
    list_package_failures,
)
from trialboot.features.fleet.rules.packages.package_soak import list_new_versions
from trialboot.package_rollout.failures.package_results import get_source
from trialboot.package_rollout.stops.waiting_packages import choose_step
from trialboot.report.layout.screen_layout import (
    Block,
    Headline,
    SuggestedCommand,
    Table,
    TextColor,
)
from trialboot.report.rows.waiting_package_rows import describe_waiting_packages, join_names

_SHOWN_FOR: Final = 7 * DAY
"""Seconds for which a failure is shown although no node is known to wait because of it."""
_GOES_ON: Final = (
    "nothing, unless a setting was the repair: give that to the other nodes first. "
    "Those that lack the suspects may try them, and a second failure stops them"
)
_WAIT: Final = "wait for a newer version; packages.md has the other ways out"
_NONE_WAITS: Final = (
    "nothing, if you have a newer version or can wait for it; else see packages.md"
)
_BY_HAND: Final = "no package installs {}, so nothing keeps it off other nodes: do not install it"
_TOO_MANY: Final = "all upgrades wait: more versions have failed on {} than the board can name"
_NARROW: Final = "Find the culprit with «trialboot why» on {}. Or free all its suspects:"
_PLAY: Final = (
    "cannot leave suspects out: {}hold the stopped ones before you run it again, "
    "unless a newer version is out"
)
_HOLDABLE: Final = re.compile(r"(?!linux(?:-|$))[a-z0-9][-a-z0-9+.]+")
"""A source package, but none of the kernel: holding Ubuntu's linux-meta ends kernel updates."""


class _NodesWithSuspects:
    """Looks up which nodes have, await or leave out the suspects of the board's failures."""

    def __init__(self, found: Sequence[NodeRolloutStatus], board: Board) -> None:
        suspects = {version for each in list_package_failures(board) for version in each.suspects}
        digests = set(map(digest_version, suspects))
        self._having: dict[str, list[str]] = {}
        self._skipping: dict[str, list[str]] = {}
        self._lacking: dict[str, list[str]] = {}
        summaries = {x.node.name: x.node.summary for x in found if suspects and x.node.summary}
        self.newer = {version for each in summaries.values() for version in each.newer.split()}
        self.rest_waits = {name: each.rest_waits for name, each in summaries.items()}
        for name, summary in summaries.items():
            left_out = (x.version for x in summary.waiting if x.what == "upgrade")
            for index, keys in (
                (self._having, digests.intersection(summary.unbooted.split())),
                (self._skipping, digests.intersection(summary.planned.split())),
                (self._lacking, suspects.intersection(left_out)),
            ):
                for key in keys:
                    index.setdefault(key, []).append(name)

    def has_any(self, versions: Iterable[str]) -> bool:
        """Return whether `find` would name a node."""
        return any(
            x in self._lacking or digest in self._having or digest in self._skipping
            for x in versions
            for digest in (digest_version(x),)
        )

    def find(self, versions: Collection[str]) -> tuple[list[str], list[str], list[str]]:
        """Return the nodes that have not booted a version, wait with it, and leave it out."""
        digests = [*map(digest_version, versions)]
        having = {name for x in digests for name in self._having.get(x, ())}
        skipping = {name for x in digests for name in self._skipping.get(x, ())}
        lacking = {name for x in versions for name in self._lacking.get(x, ())}
        return sorted(having), sorted(skipping), sorted(lacking - skipping)


def _list_current_failures(
    nodes: _NodesWithSuspects, board: Board, now: Timestamp
) -> list[PackagesFailed]:
    """Return the failures of packages that are recent or awaited: lasting and new ones first."""
    failures = sorted(
        list_package_failures(board), key=lambda x: (x.is_unhealthy, x.at), reverse=True
    )
    since = add_seconds(now, -_SHOWN_FOR)
    return [x for x in failures if x.at > since or x.overflows or nodes.has_any(x.suspects)]


def with_package_soaks(
    found: Sequence[NodeRolloutStatus], board: Board
) -> list[NodeRolloutStatus]:
    """Return the standings, with the versions that each upgrading node soaks for the others."""
    planned = {x for each in board.reports if isinstance(each, Upgrading) for x in each.suspects}
    new = {*list_new_versions(board, planned)}
    return [_with_soak(each, board, new) for each in found]


def _with_soak(
    standing: NodeRolloutStatus, board: Board, new: Collection[str]
) -> NodeRolloutStatus:
    if standing.stage is not RolloutStage.UPGRADING or not board.rules.soak:
        return standing
    turns = (x for x in board.reports_by(standing.node.name) if isinstance(x, Upgrading))
    own = sorted(version for turn in turns for version in turn.suspects if version in new)
    return replace(standing, why=f"it soaks {join_names(own, 2)}") if own else standing


def with_package_failures(
    found: Sequence[NodeRolloutStatus], board: Board, now: Timestamp
) -> list[NodeRolloutStatus]:
    """Return the standings, with a stage of its own for an idle node on which a package failed."""
    current = _list_current_failures(_NodesWithSuspects(found, board), board, now)
    failures = {each.node: each for each in reversed(current)}
    return [_with_failure(each, failures.get(each.node.name)) for each in found]


def _with_failure(
    standing: NodeRolloutStatus, failure: PackagesFailed | None
) -> NodeRolloutStatus:
    if not failure:
        return standing
    if failure.is_unhealthy and standing.stage in {RolloutStage.STEADY, RolloutStage.UPGRADING}:
        stage, why = RolloutStage.PACKAGE_FAILED, failure.why
    elif standing.stage is RolloutStage.STEADY:
        stage, why = RolloutStage.REPAIRED, f"it had failed with {join_names(failure.suspects, 2)}"
    else:
        return standing
    return replace(standing, stage=stage, why=why, parts=(), since=NEVER)


def find_package_headlines(
    found: Sequence[NodeRolloutStatus], board: Board, now: Timestamp
) -> Iterator[Headline]:
    """Yield a headline for each failure that lasts, or holds an upgrade or a reboot."""
    nodes = _NodesWithSuspects(found, board)
    failures = _list_current_failures(nodes, board, now)
    all_stopped = _find_stopped_versions(board, failures)
    for each in failures:
        is_felt = each.is_unhealthy or nodes.has_any(each.suspects)
        if each.overflows:
            yield Headline(TextColor.BAD, "STOPPED", _TOO_MANY.format(each.node))
        elif is_felt and (stopped := [x for x in each.suspects if x in all_stopped]):
            text = f"{join_names(stopped, 2)} failed on {each.node}"
            yield Headline(TextColor.BAD, "STOPPED", text)


def render_package_failures(
    found: Sequence[NodeRolloutStatus], board: Board, now: Timestamp
) -> Iterator[Block]:
    """Yield what waits, and the failures with what to do. The same suspects are shown once."""
    summaries = [each.node.summary for each in found if each.node.summary]
    if waits := [*describe_waiting_packages(asdict(x) for y in summaries for x in y.waiting)]:
        yield from ("", Table(waits))
    nodes = _NodesWithSuspects(found, board)
    failures = _list_current_failures(nodes, board, now)
    all_stopped = _find_stopped_versions(board, failures)
    for node in sorted({each.node for each in failures if each.overflows}):
        yield SuggestedCommand(f"kubectl trialboot retry {node}", _NARROW.format(node))
    named = (each for each in failures if each.suspects)
    for suspects, same in group_by(named, lambda each: each.suspects).items():
        stopped = [version for version in suspects if version in all_stopped]
        yield from _render_same_failures(same, stopped, nodes, board)


def _render_same_failures(
    same: Sequence[PackagesFailed], stopped: Sequence[str], nodes: _NodesWithSuspects, board: Board
) -> Iterator[Block]:
    """Yield the failures that have the same suspects, of which these are stopped."""
    suspects, newer, rest_waits = same[0].suspects, nodes.newer, nodes.rest_waits
    having, skipping, lacking = nodes.find(suspects)
    wanted = [version for version in stopped if nodes.has_any((version,))]
    chosen = (choose_step(x, wanted, newer, is_gone=x.node in board.nodes.gone) for x in same)
    steps = dict.fromkeys(filter(None, chosen if stopped else ()))
    them = "some" if suspects[1:] else "them"
    by_hand = [version for version in stopped if is_node_suspect(version)]
    packages = [version for version in stopped if version not in by_hand]
    held = {name: rest_waits[name] for name in lacking if rest_waits[name]}
    free = [name for name in lacking if name not in held]
    is_repaired = not any(x.is_unhealthy for x in same)
    is_final = len(stopped) == len(suspects)
    rows = (
        ("suspects", join_names(suspects, 16)),
        *(("failed" if is_final else "inconclusive", f"on {x.node}: {x.why}") for x in same),
        (f"have {them}", having and f"{join_names(having)}: not rebooted since"),
        (f"lack {them}", free and f"{join_names(free)}: other updates go on"),
        *((f"lack {them}", f"{x}: other updates wait too: {why}") for x, why in held.items()),
        ("waiting", skipping and f"{join_names(skipping)}: the whole upgrade waits"),
        ("by hand", by_hand and _BY_HAND.format(join_names(by_hand))),
        ("the play", packages and _PLAY.format("" if is_repaired else "after the repair, ")),
        ("to do", "" if steps else _WAIT if wanted else _NONE_WAITS if stopped else _GOES_ON),
    )
    yield ""
    yield Table([(label, text) for label, text in rows if text], most=4)
    yield from (SuggestedCommand(step.command, step.text) for step in steps)
    if skipping:
        label = f"To let other updates go on, with apt on {join_names(skipping)}:"
        yield from _suggest_hold(packages, label)
    elif is_repaired and not (lacking or steps):
        yield from _suggest_hold(packages, "For the play, with apt on each node that lacks it:")


def _suggest_hold(stopped: Sequence[str], label: str) -> Iterator[Block]:
    """Yield the command that holds the only stopped version, and say when to end that hold."""
    if len(stopped) == 1 and _HOLDABLE.fullmatch(source := get_source(stopped[0])):
        name = re.sub(r"[+.]", r"[\g<0>]", source)
        yield SuggestedCommand(f"apt-mark hold '?installed?source-package(^{name}$)'", label)
        yield "A held package gets no security fixes: unhold it when a newer version is out."


def _find_stopped_versions(board: Board, failures: Iterable[PackagesFailed]) -> set[str]:
    found = find_failures_by_version(board, {x for each in failures for x in each.suspects})
    return {version for version, some in found.items() if is_version_stopped(some)}
