"""The record of this node's applications. The daemon reads it without importing any check."""

from typing import Final

from trialboot.core.daemon_paths import STATE
from trialboot.core.remembered_pods import KnownWorkloads
from trialboot.host.records import Record

WORK: Final = Record(f"{STATE}/work.json", KnownWorkloads)
