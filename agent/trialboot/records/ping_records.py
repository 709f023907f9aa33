"""Declares the order for the service that sends pings, and its result."""

from typing import Final

from trialboot.core.checks.network.active_proof import ProofResult
from trialboot.core.checks.network.ping_plan import PingRequest
from trialboot.core.daemon_paths import RUN
from trialboot.core.sample.network_facts import Network
from trialboot.host.records import Record

PING_ORDER: Final = Record(f"{RUN}/proof.asked.json", PingRequest)
PING_NETWORK: Final = Record(f"{RUN}/proof.network.json", Network)
PROOF: Final = Record(f"{RUN}/proof.json", ProofResult)
