"""Declares the record of contracts."""

from typing import Final

from trialboot.core.places import STATE
from trialboot.core.verify.learned.contract import Contract
from trialboot.host.records import Record

CONTRACTS: Final = Record(f"{STATE}/contracts.json", tuple[Contract, ...])
"""The learned contracts, newest first."""
CONTRACTS_KEPT: Final = 3
