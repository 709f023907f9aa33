"""Predicts for the plugin what the board answers a waiting node, and when that becomes a yes.

Each answer takes a pass over the whole board. So nodes that ask alike share their answers, and the
end of a wait is found by bisection.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import cache, cached_property, lru_cache, partial
from typing import Final

from trialboot.core.rollout.board import Board, Permission, is_soak_confirmation_overdue
from trialboot.core.rollout.board_entries import Entry, Passed, Proven
from trialboot.core.status_enums import BoardReportKind
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds, seconds_between
from trialboot.features.fleet.rules.board.evidence_on_update import DAY, list_reports_on_parts
from trialboot.features.fleet.rules.board.wait_reasons import BoardWaitReason
from trialboot.features.fleet.rules.overview.node_summary import NodeSummary
from trialboot.features.fleet.rules.overview.parse_node_objects import ParsedNodeObject
from trialboot.features.fleet.rules.trials.new_update_limit import YOUNG_SOAKS
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission

_LONG_AGO: Final = Timestamp("0001-01-01T00:00:00Z")
_WAITS_FOR_BROKEN_NODES: Final = BoardWaitReason.BROKEN.value.partition("{")[0]


class PredictedAnswers:
    """The answers for nodes that differ at most in when their update was armed.

    That time is `since`. It only decides whether a node's delay (`late`) is over.
    """

    def __init__(
        self, board: Board, askers: Sequence[tuple[ParsedNodeObject, NodeSummary]], now: Timestamp
    ) -> None:
        self._board, self._askers, self._now = board, askers, now
        self._node, self._summary = askers[0]
        self._answer = cache(self._decide)

    def answer_now(self, since: Timestamp) -> Permission:
        """Return the answer that one of the nodes gets now."""
        is_over = seconds_between(since, self._now) >= self._summary.late
        return self._answer(NEVER, is_delay_over=is_over)

    def find_end_of_wait(self, since: Timestamp) -> Timestamp:
        """Return when it may go, if each soak ends well and in time; empty if time won't help."""
        if self._times is None:
            return NEVER
        times, end_of_delay = self._times, add_seconds(since, self._summary.late)
        before = partial(self._answer, is_delay_over=False)
        after = partial(self._answer, is_delay_over=True)
        if not self._summary.late or (since and end_of_delay <= self._now):
            return find_first_yes(times, after)
        early = find_first_yes(times, before)
        if not since or NEVER < early < end_of_delay:
            return early
        ends = self._ends_of_delays
        if find_first_yes(ends, after, bisect_left(ends, end_of_delay)) == end_of_delay:
            return end_of_delay
        return find_first_yes(times, after, bisect_right(times, end_of_delay))

    @cached_property
    def _times(self) -> list[Timestamp] | None:
        """The times at which a report may change the answer; None while a node is silent."""
        rules, reports = self._board.rules, list_reports_on_parts(self._board, self._summary.parts)
        successes = [each for each in reports if each.kind is BoardReportKind.SOUND]
        if any(is_soak_confirmation_overdue(each, rules.soak, self._now) for each in successes):
            return None
        delays = {
            rules.soak,
            YOUNG_SOAKS * rules.soak,
            rules.servers_wait,
            self._summary.late,
            DAY,
        }
        return self._select_future(add_seconds(x.at, each) for x in successes for each in delays)

    @cached_property
    def _ends_of_delays(self) -> list[Timestamp]:
        return self._select_future(add_seconds(x.since, x.late) for _, x in self._askers)

    def _select_future(self, times: Iterable[Timestamp]) -> list[Timestamp]:
        return sorted({each for each in times if each > self._now})

    def _decide(self, at: Timestamp, *, is_delay_over: bool) -> Permission:
        """Return the answer at a future time; without a time, the one on the board as it is."""
        board = self._board
        if at:
            board = replace(board, entries=tuple(_as_if_confirmed(x, at) for x in board.entries))
        return decide_permission(
            board,
            self._node.name,
            self._summary.update,
            now=at or self._now,
            late=self._summary.late,
            since=_LONG_AGO if is_delay_over else NEVER,
            control_plane=self._node.is_control_plane,
        )


def find_first_yes(
    times: Sequence[Timestamp], answer: Callable[[Timestamp], Permission], start: int = 0
) -> Timestamp:
    """Return the first time from an index on whose answer is a yes; empty if there is none.

    A yes need not last: another node's trial may become overdue. But a cause of waiting that has
    ended does not come back, so no yes lies between two times that have the same cause.
    """

    def search(low: int, high: int) -> Timestamp:
        if high < start:
            return NEVER
        first = answer(times[low])
        if first.is_granted and low >= start:
            return times[low]
        last = answer(times[high])
        if high - low <= 1 or _name_cause(first) == _name_cause(last):
            is_all_yes = first.is_granted and last.is_granted
            return times[start if is_all_yes else high] if last.is_granted else NEVER
        middle = (low + high) // 2
        return search(low, middle) or search(middle, high)

    return search(0, len(times) - 1)


def _name_cause(answer: Permission) -> str:
    """Return why a node waits. Who is ahead of it in a queue changes with each soak's end."""
    if answer.refusal.startswith(_WAITS_FOR_BROKEN_NODES):
        return _WAITS_FOR_BROKEN_NODES
    return "a queue" if answer.is_queued else answer.refusal


def _as_if_confirmed(entry: Entry, now: Timestamp) -> Entry:
    """Return an entry as it will be if its node stays healthy, and reports its soak and days."""
    if entry.earlier:
        entry = replace(entry, earlier=tuple(_as_if_confirmed(x, now) for x in entry.earlier))
    if not isinstance(entry, Passed) or entry.why:
        return entry
    return _as_proven(entry, int(seconds_between(entry.at, now) / DAY))


@lru_cache(1 << 14)  # most entries look the same at each time that is tried
def _as_proven(entry: Passed, days: int) -> Proven:
    return entry.as_kind(Proven, days=days)
