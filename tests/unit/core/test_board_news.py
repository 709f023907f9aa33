"""Tests what a node tells its administrator of the other nodes."""

from dataclasses import replace

import pytest

from trialboot.core.board_news import BoardNews, FailedVersions
from trialboot.core.rollout.board_entries import (
    ANY_UPDATE,
    PACKAGES_FAILED,
    REBOOT,
    Broken,
    Entry,
    Failed,
    PackagesFailed,
    Proven,
    Rebooting,
    RollbackFinished,
    RollbackRequested,
    Trying,
    Upgrading,
)
from trialboot.core.rollout.collect_board_news import collect_board_news

AT = "2026-01-01T00:00:00Z"


def says(kind: type[Entry], node: str = "w1", **more: object) -> Entry:
    return kind(node=node, at=AT, update=REBOOT, **more)


@pytest.mark.parametrize(
    ("reports", "news"),
    [
        *(([says(kind)], BoardNews(checking=("w1",))) for kind in (Trying, Rebooting, Upgrading)),
        ([says(Broken), says(Rebooting)], BoardNews(broken=("w1",))),
        ([says(Failed, shared=True)], BoardNews(broken=("w1",))),
        ([says(Failed, shared=True, is_in_service=True), says(Failed), says(Proven)], BoardNews()),
        ([says(RollbackRequested), says(RollbackFinished, "w2")], BoardNews(rolling_back=("w1",))),
        ([says(Broken, "me"), says(Broken, "deleted")], BoardNews()),
        ([Trying(node="unreadable", at="", update=ANY_UPDATE)], BoardNews()),
    ],
)
def test_other_nodes_are_named_while_broken_or_without_a_result(reports, news) -> None:
    assert collect_board_news("me", reports, (), {"deleted"}) == news


def test_failures_of_other_nodes_count_even_if_the_node_is_deleted() -> None:
    own = PackagesFailed(node="me", at=AT, update=PACKAGES_FAILED, why="w", suspects=("runc@2",))
    failures = [own, replace(own, node="deleted", inconclusive_count=1)]
    assert collect_board_news("me", failures, failures, {"deleted"}).failures == (
        FailedVersions(node="deleted", at=AT, why="w", versions=("runc@2",), in_doubt=True),
    )
