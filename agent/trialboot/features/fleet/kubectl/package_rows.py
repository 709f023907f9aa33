"""Lays out packages in the plugin: soaks, failures, and the nodes that have the suspects."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import asdict, replace
from typing import Final

from trialboot.core.packages.node_versions import is_node_suspect
from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import PackagesFailed, Upgrading
from trialboot.core.rollout.packages.package_results import get_source
from trialboot.core.rollout.packages.waiting_packages import choose_step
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
_BY_HAND: Final = "no package installs {}, so nothing keeps it off other nodes: do not install it"
_TOO_MANY: Final = "all upgrades wait: more versions have failed on {} than the board can name"
_NARROW: Final = "Find the culprit with «trialboot why» on {}. Or free all its suspects:"
_PLAY: Final = (
    "cannot leave suspects out: {}hold the stopped ones before you run it again, "
    "unless a newer version is out"
)
_HOLDABLE: Final = re.compile(r"(?!linux(?:-|$))[a-z0-9][-a-z0-9+.]+")
"""A source package, but none of the kernel: holding Ubuntu's linux-meta ends kernel updates."""


def _list_current_failures(
    found: Sequence[NodeRolloutStatus], board: Board, now: Timestamp
) -> list[PackagesFailed]:
    """Return the failures of packages that are recent or awaited: lasting and new ones first."""
    failures = sorted(
        list_package_failures(board), key=lambda x: (x.is_unhealthy, x.at), reverse=True
    )
    since = add_seconds(now, -_SHOWN_FOR)
    return [
        each
        for each in failures
        if each.at > since or each.overflows or any(_find_nodes(found, each.suspects))
    ]


def with_package_soaks(
    found: Sequence[NodeRolloutStatus], board: Board
) -> list[NodeRolloutStatus]:
    """Return the standings, with the versions that each upgrading node soaks for the others."""
    return [_with_soak(each, board) for each in found]


def _with_soak(standing: NodeRolloutStatus, board: Board) -> NodeRolloutStatus:
    if standing.stage is not RolloutStage.UPGRADING or not board.rules.soak:
        return standing
    turns = (x for x in board.reports_by(standing.node.name) if isinstance(x, Upgrading))
    new = sorted(version for turn in turns for version in list_new_versions(board, turn.suspects))
    return replace(standing, why=f"it soaks {join_names(new, 2)}") if new else standing


def with_package_failures(
    found: Sequence[NodeRolloutStatus], board: Board, now: Timestamp
) -> list[NodeRolloutStatus]:
    """Return the standings, with a stage of its own for an idle node on which a package failed."""
    failures = {each.node: each for each in reversed(_list_current_failures(found, board, now))}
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
    for each in _list_current_failures(found, board, now):
        is_felt = each.is_unhealthy or any(_find_nodes(found, each.suspects))
        if each.overflows:
            yield Headline(TextColor.BAD, "STOPPED", _TOO_MANY.format(each.node))
        elif is_felt and (stopped := _list_stopped(board, each)):
            text = f"{join_names(stopped, 2)} failed on {each.node}"
            yield Headline(TextColor.BAD, "STOPPED", text)


def render_package_failures(
    found: Sequence[NodeRolloutStatus], board: Board, now: Timestamp
) -> Iterator[Block]:
    """Yield what waits, and the failures with what to do. The same suspects are shown once."""
    summaries = [each.node.summary for each in found if each.node.summary]
    if waits := [*describe_waiting_packages(asdict(x) for y in summaries for x in y.waiting)]:
        yield from ("", Table(waits))
    failures = _list_current_failures(found, board, now)
    for node in sorted({each.node for each in failures if each.overflows}):
        yield SuggestedCommand(f"kubectl trialboot retry {node}", _NARROW.format(node))
    for each in {x.suspects: x for x in failures if x.suspects}.values():
        same = [x for x in failures if x.suspects == each.suspects]
        stopped = _list_stopped(board, each)
        having, skipping, lacking = _find_nodes(found, each.suspects)
        wanted = [version for version in stopped if any(_find_nodes(found, (version,)))]
        newer = [version for summary in summaries for version in summary.newer.split()]
        chosen = (choose_step(x, wanted, newer, is_gone=x.node in board.nodes.gone) for x in same)
        steps = dict.fromkeys(filter(None, chosen if stopped else ()))
        them = "some" if each.suspects[1:] else "them"
        by_hand = [version for version in stopped if is_node_suspect(version)]
        packages = [version for version in stopped if version not in by_hand]
        held = _find_waits_of_other_updates(found, lacking)
        free = [name for name in lacking if name not in held]
        is_repaired = not any(x.is_unhealthy for x in same)
        is_final = len(stopped) == len(each.suspects)
        rows = (
            ("suspects", join_names(each.suspects, 16)),
            *(("failed" if is_final else "inconclusive", f"on {x.node}: {x.why}") for x in same),
            (f"have {them}", having and f"{join_names(having)}: not rebooted since"),
            (f"lack {them}", free and f"{join_names(free)}: other updates go on"),
            *((f"lack {them}", f"{x}: other updates wait too: {why}") for x, why in held.items()),
            ("waiting", skipping and f"{join_names(skipping)}: the whole upgrade waits"),
            ("by hand", by_hand and _BY_HAND.format(join_names(by_hand))),
            ("the play", packages and _PLAY.format("" if is_repaired else "after the repair, ")),
            ("to do", "" if steps else _WAIT if stopped else _GOES_ON),
        )
        yield ""
        yield Table([(label, text) for label, text in rows if text], most=4)
        yield from (SuggestedCommand(step.command, step.text) for step in steps)
        if skipping:
            label = f"To let other updates go on, with apt on {join_names(skipping)}:"
            yield from _suggest_hold(packages, label)
        elif is_repaired and not (lacking or steps):
            yield from _suggest_hold(
                packages, "For the play, with apt on each node that lacks it:"
            )


def _suggest_hold(stopped: Sequence[str], label: str) -> Iterator[Block]:
    """Yield the command that holds the only stopped version, and say when to end that hold."""
    if len(stopped) == 1 and _HOLDABLE.fullmatch(source := get_source(stopped[0])):
        name = re.sub(r"[+.]", r"[\g<0>]", source)
        yield SuggestedCommand(f"apt-mark hold '?installed?source-package(^{name}$)'", label)
        yield "A held package gets no security fixes: unhold it when a newer version is out."


def _list_stopped(board: Board, failure: PackagesFailed) -> list[str]:
    found = find_failures_by_version(board, failure.suspects)
    return [version for version, failures in found.items() if is_version_stopped(failures)]


def _find_waits_of_other_updates(
    found: Sequence[NodeRolloutStatus], names: Sequence[str]
) -> dict[str, str]:
    """Return those of the nodes that do not install the rest of an upgrade yet, and why."""
    waits = {x.node.name: x.node.summary.rest_waits for x in found if x.node.summary}
    return {name: waits[name] for name in names if waits[name]}


def _find_nodes(
    found: Sequence[NodeRolloutStatus], versions: Sequence[str]
) -> tuple[list[str], list[str], list[str]]:
    """Return the nodes that have not booted a version, wait with it, and leave it out."""
    digests = set(map(digest_version, versions))
    nodes = {each.node.name: each.node.summary for each in found if each.node.summary}
    having = [name for name, x in nodes.items() if not digests.isdisjoint(x.unbooted.split())]
    skipping = [name for name, x in nodes.items() if not digests.isdisjoint(x.planned.split())]
    lacking = [
        name
        for name, summary in nodes.items()
        if any(x.what == "upgrade" and x.version in versions for x in summary.waiting)
    ]
    return having, skipping, [name for name in lacking if name not in skipping]
