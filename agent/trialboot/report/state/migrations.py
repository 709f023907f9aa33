"""Completes the state of the previous release, so that no screen, metric or command knows one.

Just after an upgrade the state file, and the daemon that answers, are still of that release. A
newer state is taken as it is, because a long `kured wait` can meet a newer daemon.
"""

from collections.abc import Mapping
from typing import Any, Final

from trialboot.core.errors import HostError
from trialboot.report.state.state_json_types import StateJson

_PREVIOUS: Final = (0, 11)
_NEWER_KEYS: Final[Mapping[str, Mapping[str, Any]]] = {
    "": {"delayed_handback": "", "hung_package_run": None},
    "board_news": {"rolling_back": []},
    "fleet": {"trouble_of_packages": False},
    "package_failures": {"awaited_until": None, "run": None},
}
"""What the absence of a key meant, by the key of its object. Each release renews both."""


def add_missing_state_keys(stored: Any) -> StateJson:
    """Add the missing keys to a parsed state, and return it. Raises `HostError` if it is older."""
    if tuple(map(int, stored["version"].split(".")[:2])) < _PREVIOUS:
        raise HostError(
            "the state is of an older release: «systemctl restart trialbootd» renews it"
        )
    for key, values in _NEWER_KEYS.items():
        for found in _list_objects(stored.get(key) if key else stored):
            found.update({name: value for name, value in values.items() if name not in found})
    state: StateJson = stored
    return state


def _list_objects(value: Any) -> list[dict[str, Any]]:
    return value if isinstance(value, list) else [value] if value else []
