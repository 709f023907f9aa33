"""Gives the news of the board their form in the state."""

from collections.abc import Iterable
from typing import Final

from trialboot.core.board_news import FailedVersions
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.status_enums import Exposure
from trialboot.report.state_json_types import BoardNewsJson, FailedVersionsJson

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
    }
