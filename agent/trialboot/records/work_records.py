"""The record of this node's applications. The daemon reads it without importing any check."""

from typing import Final

from trialboot.core.known_work import KnownWork
from trialboot.core.places import STATE
from trialboot.host.records import Record

WORK: Final = Record(f"{STATE}/work.json", KnownWork)
