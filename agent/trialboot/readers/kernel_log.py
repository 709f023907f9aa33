"""Reads the kernel's errors of this boot from the journal; /dev/kmsg would need a capability."""

import re
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.usual_kernel_errors import limit_kernel_error_lines
from trialboot.core.errors import HostError
from trialboot.core.sample.cni_profiles import SPLAT
from trialboot.host.file_systems.size_limited_reads import sanitize_line
from trialboot.host.host import Host

_JOURNAL: Final = ("journalctl", "--dmesg", "--boot", "--output=cat", "--no-pager", "--quiet")
_FAILURE: Final = re.compile(
    r"\b(?:failed|error|unable to|cannot|could not|timed out|unknown symbol|disagrees about)\b",
    re.IGNORECASE,
)
"""A failed probe and a missing firmware file are mere warnings, like backtraces."""
_PACKET: Final = re.compile(r"IN=\S* OUT=")
"""A firewall's log. It names links, and anybody can cause it."""


def read_kernel_errors(host: Host) -> tuple[str, ...] | Unknown:
    """Return the errors, then the warnings that report a failure. Starts two processes."""
    try:
        errors, warnings = (
            host.run([*_JOURNAL, "--lines=5000", f"--priority={levels}"]).splitlines()
            for levels in ("0..3", "4..4")
        )
    except HostError as error:
        return Unknown(str(error))
    failures = (line for line in warnings if _FAILURE.search(line) or SPLAT.search(line))
    return limit_kernel_error_lines(
        _quote(line) for line in (*errors, *failures) if not _PACKET.search(line)
    )


def _quote(line: str) -> str:
    """Return a line without the registers that the eBPF verifier puts in front of its error."""
    splat = SPLAT.search(line)
    return sanitize_line(line[splat.start() :] if splat else line)
