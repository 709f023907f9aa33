"""Stores what a poll leaves for the daemon."""

from typing import Final

from trialboot.core.daemon_paths import RUN
from trialboot.features.fleet.rules.polls.poll_orders import PollOrders
from trialboot.host.host import Host
from trialboot.host.records import Record

ORDERS: Final = Record(f"{RUN}/fleet-orders.json", PollOrders)
"""What the last poll has left for the daemon, which deletes it once that is stored."""


def load_poll_orders(host: Host) -> PollOrders:
    """Return what the daemon has yet to do after a poll."""
    orders = ORDERS.load(host)
    return orders if isinstance(orders, PollOrders) else PollOrders()
