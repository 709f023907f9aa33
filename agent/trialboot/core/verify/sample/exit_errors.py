"""Finds the line of a program's log that says why it has exited."""

import re
from collections.abc import Sequence
from typing import Final

_FATAL: Final = re.compile(
    r"level=(?:fatal|panic) msg=(.+)|^F\d{4} .*?\] (.+)|\[(?:FATAL|PANIC)\]\[\d+\] (.+)"
    r"|^((?:panic|fatal error): .+)|^Error: (.+)"
    r'|("(?:command failed|Failed to (?:run kubelet|start ContainerManager))".*)'
    r'|level=error msg=(")Shutdown request received: (.+)'
)
"""How logrus, klog, Calico, Go, the kubelet and k3s write why they end."""
_ERROR: Final = re.compile(r"level=error msg=(.+)|^E\d{4} .*?\] (.+)|\[ERROR\]\[\d+\] (.+)")
_ANY: Final = re.compile(r"(\S.*)")
_HAS_LEVEL: Final = re.compile(r'level=|"level":|^[IWE]\d{4} |\[[A-Z]+\]\[\d+\] |^\s')
"""Also an indented line, which continues the one before it."""


def find_exit_error(lines: Sequence[str], *, has_ended: bool) -> str:
    """Return the newest of a log's most severe lines, without its time and level.

    If the log ends with the exit (`has_ended`), a last line that bypassed the logger says more
    than earlier errors.
    """
    newest = [line for line in reversed(lines) if line.strip()]
    bare = [line for line in newest[:1] if has_ended and not _HAS_LEVEL.search(line)]
    ranks = ((_FATAL, newest), (_ANY, bare), (_ERROR, newest), (_ANY, newest))
    found = (match for sign, some in ranks for line in some if (match := sign.search(line)))
    return next(("".join(match.groups("")) for match in found), "")
