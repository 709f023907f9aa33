"""Reads what systemd tells a process about the service that runs it (systemd.exec(5))."""

import os
from typing import NamedTuple


class ServiceRun(NamedTuple):
    """One run of a service, from its condition to its last command."""

    id: str
    """Empty outside a service."""
    has_ended: bool
    """This process is one of the commands that clean up after the service."""
    has_run_main_command: bool
    apt_config: str
    """The file of settings that apt reads in this run, besides its usual ones; or empty."""


def read_service_run() -> ServiceRun:
    """Return the run to which this process belongs."""
    return ServiceRun(
        id=os.environ.get("INVOCATION_ID", ""),
        has_ended="SERVICE_RESULT" in os.environ,
        has_run_main_command="EXIT_CODE" in os.environ,
        apt_config=os.environ.get("APT_CONFIG", ""),
    )
