"""Validates the settings that name other hosts: active proof targets and a FleetLock server."""

from collections.abc import Callable, Iterator
from typing import Any, Final

from trialboot.core.fleet.fleetlock import is_group, parse_lock_server
from trialboot.core.verify.proof import parse_target

_MAX_TARGETS: Final = 16


def against_address(key: str, value: Any) -> Iterator[tuple[str | None, str]]:
    """Yield each error in a value, with the offending list item or None."""
    if key == "prove.targets":
        yield from _against_targets(value)
    if key == "fleet.lock" and value and (why := _parse_error(parse_lock_server, value)):
        yield None, f"{key}: {why}"
    if key == "fleet.group" and not is_group(value):
        yield None, f"{key} must be letters, digits, points and hyphens"


def _against_targets(targets: tuple[str, ...]) -> Iterator[tuple[str | None, str]]:
    reasons = {text: _parse_error(parse_target, text) for text in targets}
    yield from ((text, f"prove.targets: {why}") for text, why in reasons.items() if why)
    if any(reasons.values()):
        return
    if sum(len(target.ways) for target in map(parse_target, targets)) > _MAX_TARGETS:
        yield None, f"prove.targets: {_MAX_TARGETS} addresses are the maximum"


def _parse_error(parse: Callable[[str], object], text: str) -> str:
    """Return why a text cannot be parsed; empty if it can."""
    try:
        parse(text)
    except ValueError as error:
        return str(error)
    return ""
