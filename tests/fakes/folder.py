"""A host that is a folder of files: nothing of the machine below is asked."""

from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

from trialboot.core.errors import HostError
from trialboot.host.host import Host

NOON = datetime(2026, 1, 1, 12, tzinfo=timezone.utc)


def write(root: Path, path: str, content: str | bytes = "") -> Path:
    place = root / path.lstrip("/")
    place.parent.mkdir(parents=True, exist_ok=True)
    place.write_bytes(content.encode() if isinstance(content, str) else content)
    return place


class Clock:
    """Passes only while somebody sleeps."""

    def __init__(self) -> None:
        self.seconds = 0.0

    def now(self) -> datetime:
        return NOON + timedelta(seconds=self.seconds)

    def monotonic(self) -> float:
        return self.seconds

    def sleep(self, seconds: float) -> None:
        self.seconds += seconds


def _without(what: str) -> Callable[..., Any]:
    def refuse(*_arguments: Any, **_options: Any) -> Any:
        raise HostError(f"this host has no {what}")

    return refuse


class TickingHost(Host):
    """A host whose uptime goes on with its monotonic clock."""

    def uptime(self) -> float:
        return Host.uptime(self) + self.monotonic()


def folder_host(root: Path, **doubles: Any) -> Host:
    """Return a host with these files, whose programs and bus do not answer but for `doubles`."""
    clock = Clock()
    without = {
        "run": _without("programs"),
        "run_check": _without("programs"),
        "call": _without("system bus"),
        "now": clock.now,
        "sleep": clock.sleep,
        "monotonic": clock.monotonic,
    }
    return Host(root=root, **{**without, **doubles})
