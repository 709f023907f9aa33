"""Keeps a young update off the majority of the control plane, so that a late hang spares etcd.

An update is young until it has run for `servers_wait` on a node that is still well. If each window
brings a newer one, that never happens in time, so the servers take turns at being the minority:

- With one or two servers, a server that has missed a kernel does not wait for the next one.
- With three or more, one that got the last update lets the others go first, for `YIELD_LASTS`,
  unless it is unhealthy or named in `first`.

The age counts once the node has reported it, which it does about once an hour. If that node is
reset meanwhile, it may have hung, so its time starts again.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import Board, BoardUpdate, Permission
from trialboot.core.rollout.board_entries import Passed, Proven, Soaking, Trying
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds, seconds_between
from trialboot.features.fleet.rules.board.evidence_on_update import (
    DAY,
    count_distinct_nodes,
    find_kernel_part,
    is_entry_about_any_part,
    list_tested_parts,
    select_successes_of_healthy_nodes,
)
from trialboot.features.fleet.rules.board.wait_reasons import BoardWaitReason
from trialboot.features.fleet.rules.trials.new_update_limit import (
    has_run_update_for,
    running_since,
)

YIELD_LASTS: Final = 15 * DAY
"""Seconds after its own update for which a server lets others go first: two weekly windows."""
_FEWEST_WITH_MINORITY: Final = 3


def wait_for_majority_of_servers(
    board: Board, node: str, update: BoardUpdate, now: Timestamp, *, is_chosen: bool
) -> Iterator[Permission]:
    """Yield why a server must not get an update yet. One that `is_chosen` yields to no other.

    A minority of the servers may run young updates, or be in the first soak of any update. So may
    the only one that could show what an update does.
    """
    wait = board.rules.servers_wait
    if not wait:
        return
    others = (each for each in board.reports_by_others(node) if each.node not in board.nodes.gone)
    running = [each for each in others if isinstance(each, Trying | Passed)]
    successes = select_successes_of_healthy_nodes(board, running, now)
    old = [each for each in successes if has_run_update_for(wait, each, now)]
    aged = _find_aged_parts(old, running, update)
    young = [part for part in update.parts if part not in aged]
    servers = () if isinstance(board.nodes.servers, Unknown) else board.nodes.servers
    soaking = [e for e in running if e.node in servers and _is_in_first_soak(board, e, now)]
    if soaking and 2 * (count_distinct_nodes(soaking) + 1) >= len(servers):
        yield BoardWaitReason.SOAK.answer(soaking[0].node)
    passed = (each for each in board.reports_by(node) if isinstance(each, Passed))
    kernels = (each for each in passed if find_kernel_part(each.update))
    own = max(kernels, key=lambda each: each.at, default=None)
    has_no_minority = 0 < len(servers) < _FEWEST_WITH_MINORITY
    if not young or (has_no_minority and _has_missed_kernel(own, old, update)):
        return
    of_servers = [each for each in running if each.node in servers]
    exposed = _list_reports_on_young_updates(of_servers, aged, young, wait, now)
    awaited = [each for each in running if is_entry_about_any_part(each, young)] or exposed
    if awaited and 2 * (count_distinct_nodes(exposed) + 1) >= len(servers):
        first = min(awaited, key=running_since)
        end = add_seconds(running_since(first), wait)
        is_same = is_entry_about_any_part(first, young)
        reason = BoardWaitReason.MAJORITY if is_same else BoardWaitReason.LAST_UPDATE
        yield replace(reason.answer(first.node), until=end)
    may_yield = find_kernel_part(update) and own and has_run_update_for(wait, own, now)
    if may_yield and not is_chosen and (behind := _find_server_behind(own, running, servers, now)):
        yield replace(BoardWaitReason.SERVER_BEHIND.answer(behind), until=add_seconds(now, wait))


def _is_in_first_soak(board: Board, report: Trying | Passed, now: Timestamp) -> bool:
    """Return whether a node may yet hang, although the update has long run on other nodes."""
    is_first = isinstance(report, Soaking) and not report.since
    return is_first and seconds_between(report.at, now) < board.rules.soak


def _list_reports_on_young_updates(
    reports: Sequence[Trying | Passed],
    aged: set[str],
    young: Sequence[str],
    wait: float,
    now: Timestamp,
) -> list[Trying | Passed]:
    """Return the reports on these young parts, and on any last update that has not run so long."""
    last = {each.node: each for each in sorted(reports, key=lambda each: each.at)}
    return [
        each
        for each in reports
        if not aged.issuperset(each.update.parts)
        if is_entry_about_any_part(each, young)
        or (each is last[each.node] and not has_run_update_for(wait, each, now))
    ]


def _find_aged_parts(
    old: Sequence[Proven], running: Sequence[Trying | Passed], update: BoardUpdate
) -> set[str]:
    """Return the parts of old successes, but no firmware that was first loaded after them.

    While no node is known to load a file, none could end the wait for it.
    """
    aged = {part for each in old for part in list_tested_parts(each, update)}
    loaded = {part for each in running for part in list_tested_parts(each, update)}
    return aged | ({part for each in old for part in each.update.parts} - loaded)


def _has_missed_kernel(own: Passed | None, old: Sequence[Proven], update: BoardUpdate) -> bool:
    """Return whether a server has waited for a kernel that this one has replaced."""
    had = {*update.parts, *(own.update.parts if own else ())}
    later = (x for x in old if running_since(x) > (running_since(own) if own else NEVER))
    missed = {find_kernel_part(each.update) for each in later} - {"", *had}
    return bool(missed and find_kernel_part(update))


def _find_server_behind(
    own: Passed | None,
    running: Sequence[Trying | Passed],
    servers: Collection[str],
    now: Timestamp,
) -> str:
    """Return a server without an update since this one's last kernel, if a minority got that."""
    if not isinstance(own, Proven) or own.is_unhealthy:
        return ""
    since = running_since(own)
    same = {
        own.node,
        *(e.node for e in running if is_entry_about_any_part(e, own.update.parts)),
    }
    if seconds_between(since, now) >= YIELD_LASTS or 2 * len(same & {*servers}) >= len(servers):
        return ""
    later = {each.node for each in running if running_since(each) > since}
    return min({*servers} - same - later, default="")
