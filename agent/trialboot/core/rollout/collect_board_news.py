"""Selects the news for one node from the reports on the rollout board."""

from collections.abc import Collection, Iterable

from trialboot.core.board_news import BoardNews, FailedVersions
from trialboot.core.rollout.board_entries import (
    Broken,
    Entry,
    Failed,
    PackagesFailed,
    Rebooting,
    RollbackRequested,
    Trying,
    Upgrading,
)


def collect_board_news(
    node: str, reports: Iterable[Entry], failures: Iterable[PackagesFailed], gone: Collection[str]
) -> BoardNews:
    """Return the news for a node. A failure counts even if its node is `gone`."""
    others = [x for x in reports if x.node != node and x.node not in gone and not x.is_blank]
    stranded = {
        x.node for x in others if isinstance(x, Failed) and x.shared and not x.is_in_service
    }
    broken = stranded | {x.node for x in others if isinstance(x, Broken)}
    checking = {x.node for x in others if isinstance(x, Trying | Rebooting | Upgrading)}
    return BoardNews(
        failures=tuple(
            FailedVersions(
                node=x.node,
                at=x.at,
                why=x.why,
                versions=x.suspects,
                in_doubt=bool(x.inconclusive_count),
            )
            for x in failures
            if x.node != node
        ),
        broken=tuple(sorted(broken)),
        checking=tuple(sorted(checking - broken)),
        rolling_back=tuple(sorted({x.node for x in others if isinstance(x, RollbackRequested)})),
    )
