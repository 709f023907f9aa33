"""Finds the line of a program's log that says why it has exited."""

import re
from collections.abc import Sequence
from typing import Final

from trialboot.core.sample.kernel_refusals import LONGEST_QUOTE
from trialboot.core.text.safe_text import shorten_text
from trialboot.core.text.secret_masking import mask_log_line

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
_STRING: Final = r'"(?:\\.|[^"\\])*"?'
_JSON_FIELD: Final = re.compile(rf'"([\w.-]+)": ?({_STRING}|[^,{{}}]*)')
_JSON_HEADERS: Final = ("level", "msg", "message", "time", "ts", "caller", "source", "v")
_FIELD_START: Final = re.compile(rf"{_STRING}|( )(?=[\w.-]+=)")
_ERROR_FIELDS: Final = ("error=", "err=")

FELIX_EXIT: Final = re.compile(r"\[(?:FATAL|PANIC)\]\[(\d+)\] felix/")
"""The last words of Calico's felix, with its process id. runit restarts it in its container."""
GO_PANIC: Final = re.compile(r"(?:panic|fatal error): (?P<is_logged>\(\*logrus\.Entry\))?")
"""How Go's runtime begins its last words. It also repeats a panic that the logger has written."""
FELIX_FRAME: Final = re.compile(r"github\.com/projectcalico/(?:calico/)?felix/")
"""A frame of a stack trace that shows which of the container's programs has panicked."""
FELIX_WAITS: Final = re.compile(r"typha|config changed", re.IGNORECASE)
"""Exits of felix that the cluster causes."""
RKE2_KUBELET_EXIT: Final = "Kubelet exited: "
"""What RKE2 logs before it starts its kubelet again."""


def find_exit_error(lines: Sequence[str], *, has_ended: bool) -> str:
    """Return the newest of a log's most severe lines, without its time and level.

    If the log ends with the exit (`has_ended`), a last line that bypassed the logger says more
    than earlier errors.
    """
    newest = [_convert_json_line(line) for line in reversed(lines) if line.strip()]
    bare = [line for line in newest[:1] if has_ended and not _HAS_LEVEL.search(line)]
    ranks = ((_FATAL, newest), (_ANY, bare), (_ERROR, newest), (_ANY, newest))
    found = (match for sign, some in ranks for line in some if (match := sign.search(line)))
    return next((_quote_error_first("".join(match.groups(""))) for match in found), "")


def _convert_json_line(line: str) -> str:
    """Return a JSON log line as its logger writes it in text; any other line stays as it is.

    The line may be cut short. Kubernetes writes no level, but only its errors lack a verbosity.
    """
    fields = dict(reversed(_JSON_FIELD.findall(line))) if line.startswith("{") else {}
    message = fields.get("msg") or fields.get("message")
    if not message:
        return line
    level = fields.get("level", "info" if "v" in fields else "error").strip('"').lower()
    rest = (f" {name}={fields[name]}" for name in reversed(fields) if name not in _JSON_HEADERS)
    return f"level={level} msg={message}{''.join(rest)}"


def _quote_error_first(text: str) -> str:
    """Return a message with its error next, and with its other fields only if they all fit.

    Go puts the root cause at the end of an error, so a long one loses its middle.
    """
    text = mask_log_line(text)
    spaces = [found.start() for found in _FIELD_START.finditer(text) if found[1]]
    bounds = zip([-1, *spaces], [*spaces, len(text)], strict=True)
    message, *fields = (text[start + 1 : end] for start, end in bounds)
    first = next((n for n, one in enumerate(fields) if one.startswith(_ERROR_FIELDS)), None)
    if first is not None:
        # Without quotes, nothing shows where an error ends that has fields of its own.
        end = first + 1 if fields[first].endswith('"') else len(fields)
        parts = [message, *fields[first:end]]
        others = [*fields[:first], *fields[end:]] if len(text) <= LONGEST_QUOTE else []
        text = " ".join([*parts, *others])
    return shorten_text(text, LONGEST_QUOTE, end=LONGEST_QUOTE // 2)
