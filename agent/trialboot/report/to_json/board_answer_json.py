"""Turns the fleet's last answer into plain JSON values, for the state file."""

from collections import Counter
from collections.abc import Iterable
from typing import Final

from trialboot.core.board_news import FailedVersions
from trialboot.core.rollout.board import LastBoardAnswer, Permission, is_soak_confirmation_overdue
from trialboot.core.rollout.board_entries import Entry, Soaking
from trialboot.core.status_enums import BoardAnswer, BoardReportKind, Exposure
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds
from trialboot.report.state.state_json_types import (
    BoardEntryJson,
    BoardNewsJson,
    FailedVersionsJson,
    FleetJson,
)

MAX_ENTRIES: Final = 20
"""How many board entries the state file lists, the worst first. A fleet may have thousands."""
_WORST_FIRST: Final = (
    BoardReportKind.WORSE,
    BoardReportKind.REFUSED,
    BoardReportKind.TRYING,
    BoardReportKind.NEXT,
    BoardReportKind.SOUND,
)
_NOT_ASKED: Final = LastBoardAnswer(
    at=NEVER, permission=Permission(answer=BoardAnswer.OFF, why="")
)


def fleet_answer_to_json(
    asked: LastBoardAnswer | None, *, is_member: bool = False, is_exempt: bool = False
) -> FleetJson | None:
    """Return the fleet's last answer and its subject; None on a node without a board.

    A member that got no answer in this boot has neither an answer nor its time. A node that
    `is_exempt` from the answer on an update reserves only as a server, or for its replicas.
    """
    if asked is None and not is_member:
        return None
    is_answered, asked = asked is not None, asked or _NOT_ASKED
    entries = sorted(asked.entries, key=_board_entry_sort_key)
    counts = Counter(entry.kind for entry in entries)
    update, turn = asked.update, asked.return_turn
    return {
        "at": asked.at if is_answered else None,
        "answer": str(asked.permission.answer) if is_answered else None,
        "why": asked.permission.why,
        "waits_until": asked.permission.until or None,
        "fingerprint": asked.fingerprint,
        "changes": list(update.parts) if update else [],
        "like": update.node_group if update else "",
        "counts": {str(reported): counts[reported] for reported in _WORST_FIRST},
        "trying_since": _start_of_wait_for_other_nodes(asked),
        "entries": [_board_entry_to_json(entry, asked) for entry in entries[:MAX_ENTRIES]],
        "mistakes": list(asked.mistakes),
        "return_waits": turn.refusal if turn else "",
        "must_reserve": asked.must_reserve
        and (asked.control_plane or asked.has_replicas or not is_exempt),
        "reserved_at": asked.reserved_at or None,
        "was_missed": asked.was_missed,
        "control_plane": asked.control_plane,
        "quorum_waits": asked.quorum_waits,
        "reboot_waits": asked.reboot_waits,
        "storage_unknown": asked.storage_unknown,
        "storage_unread": asked.is_storage_unread,
        "package_waits": [
            {"what": what, "package": wait.package, "why": wait.why, "stopped": wait.is_stopped}
            for what, wait in (("reboot", asked.package_wait), ("upgrade", asked.upgrade_wait))
            if wait
        ],
        "has_given_up": asked.has_given_up,
        "soak_trouble": asked.soak_trouble,
        "trouble_of_packages": asked.is_trouble_of_packages,
        "failing_applications": list(asked.failing_applications),
        "tests_new_pods": asked.tests_new_pods,
        "spacing": asked.spacing,
    }


def _board_entry_sort_key(entry: Entry) -> tuple[int, bool, str]:
    return _WORST_FIRST.index(entry.kind), not isinstance(entry, Soaking), entry.node


def _board_entry_to_json(report: Entry, asked: LastBoardAnswer) -> BoardEntryJson:
    entry = report.to_stored_form()
    return {
        "node": entry.node,
        "says": str(entry.kind),
        "at": entry.at,
        "why": entry.why,
        "shared": entry.shared,
        "soaking": entry.soaking,
        "in_doubt": entry.kind is BoardReportKind.WORSE and entry.inconclusive_count == 1,
        "idle": entry.idle,
        "silent": is_soak_confirmation_overdue(report, asked.soak, asked.at),
        "changes": list(entry.update.parts),
        "like": entry.update.node_group,
    }


def _start_of_wait_for_other_nodes(asked: LastBoardAnswer) -> Timestamp | None:
    """Return since when a result for our waiting candidate has been awaited; None if none is.

    That is the start of the oldest running trial, or the end of a soak that is not confirmed.
    """
    if asked.fingerprint is None:  # then this node itself may be the one that tries it
        return None
    trials = [entry.at for entry in asked.entries if entry.is_under_way and entry.at]
    soaks = (
        add_seconds(entry.at, asked.soak) for entry in asked.entries if isinstance(entry, Soaking)
    )
    return min((*trials, *(end for end in soaks if end <= asked.at)), default=None)


_MAX_STORED: Final = 20


def board_news_to_json(
    asked: LastBoardAnswer | None, exposures: Iterable[tuple[Exposure, FailedVersions]]
) -> BoardNewsJson | None:
    """Return the news of a poll, with those of its failures that concern this node."""
    if asked is None or asked.news is None:
        return None
    failures: list[FailedVersionsJson] = [
        {
            "node": x.node,
            "why": x.why,
            "versions": list(x.versions),
            "in_doubt": x.in_doubt,
            "here": str(exposure),
        }
        for exposure, x in exposures
    ]
    return {
        "at": asked.at,
        "failures": failures[:_MAX_STORED],
        "broken": list(asked.news.broken),
        "checking": list(asked.news.checking),
        "rolling_back": list(asked.news.rolling_back),
    }
