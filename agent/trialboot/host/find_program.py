"""Finds a host's programs by name."""

from trialboot.host.host import Host
from trialboot.host.run_programs import SEARCH_PATH


def find_executable(host: Host, name: str) -> str:
    """Return the path of a program; empty if it is not installed."""
    paths = (f"{folder}/{name}" for folder in SEARCH_PATH.split(":"))
    return next((path for path in paths if host.exists(path)), "")
