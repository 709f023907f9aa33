"""Adds up the bytes that one rollout, and the week after it, reads of the board and the Nodes.

The simulation skips polls that change nothing. So each node here has a second timer that runs at
the product's pauses, counts each poll, and tells kured whether the node offers its reboot. A
node's own Node and pods, headers and TLS are not counted: they do not grow with the cluster.
"""

from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from functools import partial

from tests.fleet.answer_sizes import ENTRY_TEXT, VERSION_BYTES, board_bytes, table_bytes
from tests.fleet.cluster import Rollout, Story
from tests.fleet.hosts import Host
from tests.fleet.member import Member
from tests.fleet.node import Node
from tests.fleet.rebooters import Rebooter
from trialboot.core.rollout.armed_update import find_armed_update
from trialboot.core.rollout.board_answer_age import has_permission_expired, sentinel_poll_interval
from trialboot.features.fleet.board_client import LARGE
from trialboot.features.fleet.rules.polls.poll_spacing import decide_poll_spacing


class _Meter:
    """Counts the requests of one node."""

    def __init__(self, site: "Traffic", node: Member) -> None:
        self._site, self._node = site, node
        self._version = self._timer = -1
        self._spacing = self._polled = 0.0
        self._may_reboot = node.may_reboot

    def may_reboot(self, *, reserve: bool = False) -> bool:
        """Answer a command. Only kured's sentinel does not reserve."""
        age = self._site.agenda.seconds - self._polled
        if reserve:
            self.poll("commands")
        elif has_permission_expired(spacing=self._spacing, age=age):
            return False
        return self._may_reboot(reserve=reserve)

    def poll(self, why: str) -> None:
        """Count a poll, and set the timer for the next."""
        site, node = self._site, self._node
        waits, nodes = bool(find_armed_update(node.trial)), len(site.hosts)
        received = VERSION_BYTES * site.is_large + table_bytes(nodes) * waits
        if self._version != site.writes or not site.is_large:
            received += board_bytes(len(site.api.board.entries))
        site.bytes[why] += received
        site.polls += 1
        self._version, self._polled = site.writes, site.agenda.seconds
        self._timer += 1
        site.agenda.after(1, partial(self._plan, self._timer, received))

    def _plan(self, timer: int, received: int) -> None:
        site, node = self._site, self._node
        this, now = node._this_node(node._known()), site.agenda.timestamp()
        self._spacing = decide_poll_spacing(
            site.api.board, this, now, nodes=len(site.hosts), received=received
        )
        asked = node.asked
        node.asked = asked and replace(asked, spacing=self._spacing)
        pause, node.asked = node.poll_interval, asked
        if site.has_kured and find_armed_update(node.trial):  # at most this often
            pause = min(
                pause, sentinel_poll_interval(spacing=self._spacing, waited=0, is_yes=True)
            )
            site.changed(None)
        why = "spaced polls" if self._spacing else "other polls"
        site.agenda.after(pause, lambda: timer == self._timer and self.poll(why))


class Traffic(Rollout):
    """A good rollout whose nodes have meters."""

    def __init__(self, nodes: int, rebooter: Rebooter) -> None:
        self.bytes: Counter[str] = Counter()
        self.polls = self.writes = 0
        self.has_kured = rebooter is not Rebooter.TIMER
        self._meters: dict[str, _Meter] = {}
        super().__init__(Story(rebooter=rebooter, days=60, nodes=nodes, servers=3))
        self.api.on_write = partial(self._count_write, self.api.on_write)
        self._armed: set[str] = set()
        self.on_change.append(self._count_first_poll)

    @property
    def is_large(self) -> bool:
        return ENTRY_TEXT * len(self.api.board.entries) > LARGE

    def make_node(self, host: Host, node_group: str, go_back: Callable[[], None]) -> Node:
        node = super().make_node(host, node_group, go_back)
        assert isinstance(node, Member)
        meter = self._meters[host.name] = _Meter(self, node)
        node.may_reboot = meter.may_reboot  # type: ignore[method-assign]
        return node

    def _count_first_poll(self, host: Host | None) -> None:
        if host and host.name not in self._armed and find_armed_update(host.node.trial):
            self._armed.add(host.name)
            self._meters[host.name].poll("other polls")

    def _count_write(self, note: Callable[[str, str], None], name: str, text: str) -> None:
        """Count a write, and a poll for it, even if the timer has just counted that."""
        self._meters[name].poll("writes")
        self.writes += 1
        self.bytes["writes"] += (
            VERSION_BYTES if self.is_large else board_bytes(len(self.api.board.entries))
        )
        note(name, text)


def describe_traffic(nodes: int) -> str:
    return "\n".join(_describe(nodes, each) for each in (Rebooter.TIMER, Rebooter.KURED))


def _describe(nodes: int, rebooter: Rebooter) -> str:
    site = Traffic(nodes, rebooter)
    result = site.run()
    during = site.bytes.total()
    site.agenda.every(3600, 0, lambda: site.api.count_days_with_update(site.agenda.seconds))
    site.agenda.run_for(7 * 86400)
    parts = ", ".join(f"{why} {size / 1e9:.1f}" for why, size in site.bytes.most_common())
    return (
        f"{rebooter}: {result.proven} of {nodes} nodes in {result.hours / 24:.1f} days, "
        f"{during / 1e9:.1f} GB; with the next week {site.bytes.total() / 1e9:.1f} GB ({parts}), "
        f"{site.polls:,} polls and {site.writes:,} writes"
    )
