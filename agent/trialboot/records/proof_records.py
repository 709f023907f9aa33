"""Declares the order for the service that sends pings, and its result."""

from typing import Final

from trialboot.core.checks.network.active_proof import Proof
from trialboot.core.checks.network.ping_plan import PingOrder
from trialboot.core.daemon_paths import RUN
from trialboot.host.records import Record

PING_ORDER: Final = Record(f"{RUN}/proof.asked.json", PingOrder)
PROOF: Final = Record(f"{RUN}/proof.json", Proof)
