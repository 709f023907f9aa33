"""Calls the daemon over the system bus, and says what to do if it does not answer."""

import os
from typing import Any, Final

from trialboot.core.daemon_paths import MANAGER
from trialboot.core.errors import HostError
from trialboot.host.host import Host
from trialboot.report.daemon_down import describe_daemon_down, is_daemon_down

FOR_ROOT: Final = "only root may do that: run it with sudo"
_REFUSED: Final = ("Rejected send message", "Sender is not authorized")
"""The messages of dbus-daemon and dbus-broker for a call that the policy allows only to root."""


def require_root() -> None:
    """Raise `HostError` unless root runs this command."""
    if os.geteuid() != 0:
        raise HostError(FOR_ROOT)


def call_daemon(host: Host, member: str, *arguments: Any) -> Any:
    """Call a method of the daemon. Raises `HostError` that says what to do."""
    try:
        return host.call(*MANAGER, member, *arguments)
    except HostError as error:
        why = explain_call_failure(host, error)
        raise HostError(why.removeprefix(f"{MANAGER[0]} {member}: ")) from error


def raise_if_daemon_refuses(host: Host, *request: str) -> None:
    """Raise `HostError` if the daemon would refuse a request: call it before announcing one."""
    if why := call_daemon(host, "WhyNot", list(request)):
        raise HostError(str(why))


def explain_call_failure(host: Host, error: HostError) -> str:
    """Return why a call has failed, and what to do if it is known."""
    if any(words in str(error) for words in _REFUSED):
        return FOR_ROOT
    if is_daemon_down(host):
        return describe_daemon_down(host)
    return str(error)
