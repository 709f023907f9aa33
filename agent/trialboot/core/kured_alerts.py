"""Decides whether trialboot's own alerts would pause this cluster's kured.

They do with the kured settings that 0.3.0 and 0.4.0 recommended. An alert that ends only with a
reboot would then never end, so the alert rules need to know.
"""

from collections.abc import Sequence
from typing import Final

from trialboot.core.timestamp import Timestamp, seconds_between

NOTE_LASTS: Final = 2 * 3600.0
"""Seconds for which a call by such a kured counts. Its default period is an hour."""
_OFF: Final = frozenset({"", "0", "f", "false"})


def is_paused_by_any_alert(arguments: Sequence[str], environment: Sequence[str]) -> bool:
    """Return whether a kured asks Prometheus, and its filter only lists the alerts to ignore."""
    options = {}
    for variable in environment:
        name, _, value = variable.partition("=")
        options[name.replace("KURED_", "--").replace("_", "-").lower()] = value
    for argument in arguments:
        name, has_value, value = argument.partition("=")
        options[name] = value if has_value else "true"
    enabled = {name for name, value in options.items() if value.lower() not in _OFF}
    return "--prometheus-url" in enabled and "--alert-filter-match-only" not in enabled


def is_last_kured_call_recent(noted_at: Timestamp, now: Timestamp) -> bool:
    """Return whether a call at that time still says how kured is set up."""
    return abs(seconds_between(noted_at, now)) < NOTE_LASTS
