"""Declares the order for the service that knocks, and its result."""

from typing import Any, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.knocks import KnockRequest, KnockResult
from trialboot.core.daemon_paths import RUN
from trialboot.host.records import Record

KNOCK_ORDER: Final = Record(f"{RUN}/knock.asked.json", KnockRequest)
_RESULTS_OR_WHY_NOT: Final[Any] = tuple[KnockResult, ...] | Unknown
KNOCK_RESULTS: Final[Record[tuple[KnockResult, ...] | Unknown]] = Record(
    f"{RUN}/knock.json", _RESULTS_OR_WHY_NOT
)
