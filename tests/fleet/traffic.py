"""Adds up what one rollout with the nightly timer asks of the API server.

Writes are counted. The simulation skips polls that change nothing, so these are derived from the
product's own pauses. A node's own Node and pods count as requests, but not as bytes.
"""

from tests.fleet.agenda import DAY, HOUR
from tests.fleet.cluster import Rollout, Story
from tests.fleet.rebooters import Rebooter
from tests.fleet.site import Host
from trialboot.core.gate.armed import candidate_if_armed
from trialboot.features.fleet.rules.evidence import RECENT_DAYS

_ROW_BYTES, _KEY_BYTES = 200, 100
"""Assumed: a row of the table of Nodes; an entry's key, its escapes and its managed field."""
_STEP = HOUR / 2


class Traffic(Rollout):
    """A rollout, and the two days after it in which nodes watch the change."""

    def __init__(self, nodes: int) -> None:
        self.requests = self.bytes = self.largest = 0.0
        super().__init__(Story(rebooter=Rebooter.TIMER, days=30, nodes=nodes, servers=3))
        self.agenda.every(_STEP, 0, self._count_polls)
        self.on_change.append(self._count_write)

    def _board_bytes(self) -> int:
        return self.api.board.size + _KEY_BYTES * len(self.api.board.entries)

    def _count_write(self, host: Host | None) -> None:
        if host is None:  # a read, and a write that is answered with the whole board
            self.requests += 2
            self.bytes += 2 * self._board_bytes()
            self.largest = max(self.largest, self.api.board.size)

    def _count_polls(self) -> None:
        self.api.count_days(self.agenda.seconds)
        authors = {entry.node for entry in self.api.board.entries}
        for node in (host.node for host in self.hosts if host.is_up):
            polls, waits = _STEP / node.poll_interval, bool(candidate_if_armed(node.trial))
            self.requests += polls * (1 + waits + 2 * (node.name in authors))
            self.bytes += polls * (self._board_bytes() + waits * _ROW_BYTES * len(self.hosts))


def describe_traffic(nodes: int) -> str:
    site = Traffic(nodes)
    days = site.run().hours / 24
    site.agenda.run_for(RECENT_DAYS * DAY + 2 * HOUR)
    writes = sum(text.startswith("writes") for _, _, text in site.log)
    return (
        f"{nodes} nodes in {days:.1f} days: {site.requests:,.0f} requests, {writes:,} writes, "
        f"{site.bytes / 1e9:.1f} GB; the board has {site.largest / 1e3:.0f} KB at most, "
        f"and {len(site.api.board.entries)} entries at rest"
    )
