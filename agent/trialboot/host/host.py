"""Defines `Host`, the only interface to the machine: root folder, programs, system bus, clock.

Everything that reads or changes a host goes through it. Tests pass in their own `Host` instead of
patching modules.
"""

import errno
import os
import re
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime, timezone
from functools import partial
from pathlib import Path, PosixPath
from typing import Any, Final

from trialboot.core.architecture import Architecture, lookup_architecture
from trialboot.core.basic_host_facts import BootId
from trialboot.core.errors import HostError
from trialboot.core.moment import Moment
from trialboot.core.timestamp import Timestamp, to_timestamp
from trialboot.host.run_programs import (
    SEARCH_PATH,
    ProgramResult,
    run_command,
    run_program_with_limits,
)
from trialboot.host.strict_path import StrictPath


def call_dbus_method(
    name: str,
    path: str,
    interface: str,
    member: str,
    *arguments: Any,
    timeout: float = 25.0,
    signature: str | None = None,
) -> Any:
    """Call a method on the system bus. Raises `HostError` with the bus's error message.

    `signature` gives the D-Bus types of the arguments, if the Python types do not imply them.
    """
    import dbus  # noqa: PLC0415  costs 4 MiB and 25 ms: only callers of the bus pay for it

    try:
        bus = dbus.SystemBus()
        target = bus.get_object(name, path, introspect=False)
        method = target.get_dbus_method(member, interface)
        return method(*arguments, timeout=timeout, signature=signature)
    except dbus.exceptions.DBusException as error:
        raise HostError(f"{name} {member}: {error.get_dbus_message()}") from error


def utc_now() -> datetime:
    """Return the time, in UTC."""
    return datetime.now(timezone.utc)


_UPTIME: Final = re.compile(r"\d{1,12}\.\d{1,9}", re.ASCII)


class MissingHostAccessError(Exception):
    """A host that is only a folder was asked for a program, the bus or the time.

    This is a bug in a test. It is not a `HostError`, because readers treat those as results.
    """


_REAL: Final[Mapping[str, Callable[..., Any]]] = {
    "run": run_command,
    "run_check": run_program_with_limits,
    "call": call_dbus_method,
    "now": utc_now,
    "sleep": time.sleep,
    "monotonic": time.monotonic,
}
_BY_ROOT: Any = None
"""A placeholder: replaced from `_REAL` if the root is /, otherwise by a function that raises."""


@dataclass(frozen=True, slots=True)
class Host:
    """The machine that this runs on, or a folder that looks like one.

    A folder has only files: programs, bus and clock must be passed in.
    """

    root: Path = Path("/")
    run: Callable[..., str] = _BY_ROOT
    run_check: Callable[..., ProgramResult] = _BY_ROOT
    call: Callable[..., Any] = _BY_ROOT
    now: Callable[[], datetime] = _BY_ROOT
    sleep: Callable[[float], None] = _BY_ROOT
    monotonic: Callable[[], float] = _BY_ROOT
    machine: str = os.uname().machine
    """The architecture, as uname(2) reports it."""

    def __post_init__(self) -> None:
        if type(self.root) is PosixPath:  # each path below the root has the root's class
            object.__setattr__(self, "root", StrictPath(self.root))
        for name, real in _REAL.items():
            if getattr(self, name) is None:
                function = (
                    real
                    if self.root == Path("/")
                    else partial(_fail_for_missing_test_double, name)
                )
                object.__setattr__(self, name, function)

    def path(self, absolute: str) -> Path:
        """Return the path below our root for an absolute path of the host."""
        return self.root / absolute.lstrip("/")

    @property
    def architecture(self) -> Architecture:
        """The properties of this host's architecture."""
        return lookup_architecture(self.machine)

    def timestamp(self) -> Timestamp:
        """Return the time in the format of records: RFC 3339, in UTC, without fractions."""
        return to_timestamp(self.now())

    def boot_id(self) -> BootId:
        """Return the id of this boot. Raises `HostError`."""
        return BootId(self.read_text("/proc/sys/kernel/random/boot_id").strip())

    def uptime(self) -> float:
        """Return the seconds since the kernel started. Raises `HostError`."""
        seconds = _UPTIME.match(self.read_text("/proc/uptime"))
        if not seconds:
            raise HostError("/proc/uptime does not begin with a number of seconds")
        return float(seconds[0])

    def moment(self) -> Moment:
        """Return this moment by both clocks. Raises `HostError`."""
        return Moment(at=self.timestamp(), boot=self.boot_id(), uptime=self.uptime())

    def read_text(self, absolute: str) -> str:
        """Return the text of a file. Raises `HostError` with the path and the reason."""
        try:
            return self.path(absolute).read_text(encoding="utf-8", errors="replace")
        except OSError as error:
            raise HostError(f"{absolute}: {error.strerror}") from error

    def exists(self, absolute: str) -> bool:
        """Return whether a path exists; a dangling link does not. Raises `OSError`.

        False for a name that is too long for any file: a damaged record may hold one.
        """
        try:
            return self.path(absolute).exists()
        except OSError as error:
            if error.errno == errno.ENAMETOOLONG:
                return False
            raise


def _fail_for_missing_test_double(name: str, *arguments: object, **_options: object) -> Any:
    raise MissingHostAccessError(f"a folder has no {name}, but was asked for it: {arguments}")


def find_executable(host: Host, name: str) -> str:
    """Return the path of a program; empty if it is not installed."""
    paths = (f"{folder}/{name}" for folder in SEARCH_PATH.split(":"))
    return next((path for path in paths if host.exists(path)), "")
