"""Validates the settings that name other hosts: active proof targets and a FleetLock server."""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import urlsplit

from trialboot.core.settings.probe_targets import parse_target
from trialboot.core.text.secret_masking import mask_secrets

_MAX_TARGETS: Final = 16
_PORTS: Final = {"https": 443, "http": 80}
_GROUP: Final = re.compile(r"[a-zA-Z0-9.-]+")


@dataclass(frozen=True, slots=True, kw_only=True)
class FleetLockServer:
    """Where a FleetLock server answers."""

    is_secure: bool
    """HTTPS is used. Without it, anybody on the network path can grant permission."""
    address: str
    port: int
    path: str = ""
    """The prefix before `/v1/...`, without a trailing slash."""


def parse_lock_server(url: str) -> FleetLockServer:
    """Parse the base URL of a FleetLock server. Raises `ValueError` that names the right form."""
    if not url.isascii() or not url.isprintable() or " " in url:
        raise ValueError("a URL must not contain spaces or non-ASCII characters")
    if "@" in url:
        raise ValueError("a FleetLock server takes no user and no password")
    shown = mask_secrets(url)
    try:
        parts = urlsplit(url)
        address, port = parts.hostname, parts.port
        (address or "").encode("idna")  # rejects what a resolver would: an empty or long label
    except ValueError as error:
        raise ValueError(f"{shown!r} is not a URL: {mask_secrets(str(error))}") from None
    if parts.scheme not in _PORTS or not address or port == 0:
        raise ValueError(f"{shown!r} is not https://NAME or http://NAME")
    if "?" in url or "#" in url:
        raise ValueError(f"{shown!r} is not the base URL: leave out what begins with ? or #")
    return FleetLockServer(
        is_secure=parts.scheme == "https",
        address=address,
        port=port or _PORTS[parts.scheme],
        path=parts.path.rstrip("/"),
    )


def is_valid_group_name(name: str) -> bool:
    """Return whether the protocol allows this name of a group."""
    return _GROUP.fullmatch(name) is not None


def iter_address_setting_errors(key: str, value: Any) -> Iterator[tuple[str | None, str]]:
    """Yield each error in a value, with the offending list item or None."""
    if key == "prove.targets":
        yield from _iter_proof_target_errors(value)
    if key == "fleet.lock" and value and (why := _why_parsing_fails(parse_lock_server, value)):
        yield None, f"{key}: {why}"
    if key == "fleet.group" and not is_valid_group_name(value):
        yield None, f"{key} must be letters, digits, points and hyphens"


def _iter_proof_target_errors(targets: tuple[str, ...]) -> Iterator[tuple[str | None, str]]:
    reasons = {text: _why_parsing_fails(parse_target, text) for text in targets}
    yield from ((text, f"prove.targets: {why}") for text, why in reasons.items() if why)
    if any(reasons.values()):
        return
    if sum(len(target.ways) for target in map(parse_target, targets)) > _MAX_TARGETS:
        yield None, f"prove.targets: {_MAX_TARGETS} addresses are the maximum"


def _why_parsing_fails(parse: Callable[[str], object], text: str) -> str:
    """Return why a text cannot be parsed; empty if it can."""
    try:
        parse(text)
    except ValueError as error:
        return str(error)
    return ""
