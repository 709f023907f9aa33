"""Reads from the logs of containers what the kernel refused, and why they exited."""

import errno
import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import Final, NamedTuple

from trialboot.core.checks.network.running_agents import LOOPING_SECONDS
from trialboot.core.sample.cni_profiles import REFUSAL
from trialboot.core.sample.exit_errors_in_logs import (
    FELIX_EXIT,
    FELIX_FRAME,
    FELIX_WAITS,
    GO_PANIC,
    find_exit_error,
)
from trialboot.core.sample.kernel_refusals import (
    RepeatedKernelRefusal,
    extract_refusal_quote,
    find_repeated_kernel_refusals,
    select_refusal_quotes,
)
from trialboot.host.file_systems.size_limited_reads import read_tail, sanitize_line
from trialboot.host.host import Host
from trialboot.readers.cni.pods import BootTimeSpan, ContainerLog

_NEWEST: Final = 2
_TAIL: Final = 256 << 10
_TAIL_OF_MANY_STARTS: Final = 4 << 20
"""Felix logs so much while it starts that the usual tail may show only its last exit."""
_LAST_LINES: Final = 500
_DOCKER: Final = re.compile(r"(?:/(?!\.\.?/)[^/]+)+/containers/([0-9a-f]{64})/\1-json\.log")
_CRI: Final = re.compile(r"(\S+) std(?:out|err) \S+ (.*)")
_TIMESTAMP: Final = re.compile(
    r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.\d+)?(?:Z|([-+]\d\d:\d\d))", re.ASCII
)


class FelixExits(NamedTuple):
    """How felix has exited in the newest run of its container."""

    number: int
    ago: float
    """Seconds since the last exit."""
    error: str


def read_bpf_refusals_from_logs(
    host: Host, logs: Sequence[ContainerLog], boot: BootTimeSpan
) -> tuple[tuple[str, ...], tuple[RepeatedKernelRefusal, ...]]:
    """Return the refusals at the ends of a container's newest logs: quotes, and their streaks."""
    found: list[tuple[float | None, str]] = []
    for log in [log for log in reversed(logs) if log.this_boot][:_NEWEST]:
        with suppress(OSError):
            found += parse_bpf_refusals(
                _read_log_tail(host, log.path).decode(errors="replace"), boot
            )
    dated = ((at, quote) for at, quote in found if at is not None and boot.includes(at))
    streaks = find_repeated_kernel_refusals((boot.now - at, quote) for at, quote in dated)
    return select_refusal_quotes(quote for _, quote in found), streaks


def parse_bpf_refusals(text: str, boot: BootTimeSpan) -> list[tuple[float | None, str]]:
    """Return the time and the quote of each refusal of this boot, the newest first."""
    entries = [_parse_log_line(line) for line in text.split("\n") if REFUSAL.search(line)]
    current = ((at, line) for at, line in reversed(entries) if at is None or at >= boot.began)
    quotes = ((at, sanitize_line(extract_refusal_quote(line))) for at, line in current)
    return [(at, quote) for at, quote in quotes if quote]


def read_exit_error(host: Host, logs: Sequence[ContainerLog], *, is_running: bool) -> str:
    """Return why a container last exited in this boot; empty if no log shows it."""
    ended = logs[:-1] if is_running else logs
    if not (ended and ended[-1].this_boot):
        return ""
    try:
        tail = _read_log_tail(host, ended[-1].path).decode(errors="replace")
    except OSError:
        return ""
    lines = [_parse_log_line(line)[1] for line in tail.split("\n")[-_LAST_LINES:]]
    return sanitize_line(find_exit_error(lines, has_ended=True))


def read_felix_exits(
    host: Host, logs: Sequence[ContainerLog], boot: BootTimeSpan
) -> FelixExits | None:
    """Return the exits of felix that the end of its container's newest log shows; None if none."""
    if not (logs and logs[-1].this_boot):
        return None

    def read(most: int) -> FelixExits | None:
        tail = _read_log_tail(host, logs[-1].path, most).decode(errors="replace")
        return _parse_felix_exits(tail, boot)

    try:
        exits = read(_TAIL)
        return read(_TAIL_OF_MANY_STARTS) if exits and exits.ago < LOOPING_SECONDS else exits
    except OSError:
        return None


def _parse_felix_exits(text: str, boot: BootTimeSpan) -> FelixExits | None:
    """Count each process once, by its first fatal line: that is the cause of the others."""
    by_process: dict[str, tuple[float, str]] = {}
    for process, line in _find_last_words_of_felix(text):
        at, words = _parse_log_line(line)
        if at is not None and boot.includes(at):
            by_process.setdefault(process, (at, words))
    exits = [(at, words) for at, words in by_process.values() if not FELIX_WAITS.search(words)]
    if not exits:
        return None
    at, words = exits[-1]
    error = sanitize_line(find_exit_error([words], has_ended=True))
    return FelixExits(number=len(exits), ago=boot.now - at, error=error)


def _find_last_words_of_felix(text: str) -> Iterator[tuple[str, str]]:
    """Yield each fatal line with its process id. A plain panic has none, so its line stands in."""
    panic = ""
    for line in text.split("\n"):
        if found := FELIX_EXIT.search(line):
            yield found[1], line
        elif GO_PANIC.search(line) and (begun := GO_PANIC.match(_parse_log_line(line)[1])):
            panic = "" if begun["is_logged"] else line
        elif panic and FELIX_FRAME.search(line):
            yield panic, panic
            panic = ""


def _read_log_tail(host: Host, path: str, most: int = _TAIL) -> bytes:
    """Read the end of a log, following a link only if it leads to one of docker's logs."""
    try:
        return read_tail(path, most)
    except OSError as error:
        target = str(Path(path).readlink()) if error.errno == errno.ELOOP else ""
        if not _DOCKER.fullmatch(target):
            raise
        return read_tail(str(host.path(target)), most)


def _parse_log_line(line: str) -> tuple[float | None, str]:
    """Return when a line was written, in Unix seconds, and its text.

    Runtimes write `TIME stdout|stderr P|F TEXT` (kubernetes/kubernetes,
    pkg/kubelet/kuberuntime/logs); docker writes one JSON object for each line.
    """
    marked = _CRI.fullmatch(line)
    if marked:
        return _parse_rfc3339_to_unix(marked[1]), marked[2]
    with suppress(ValueError, RecursionError, KeyError, TypeError):
        entry = json.loads(line)
        return _parse_rfc3339_to_unix(str(entry["time"])), str(entry["log"])
    return None, line


def _parse_rfc3339_to_unix(text: str) -> float | None:
    parts = _TIMESTAMP.fullmatch(text)
    with suppress(ValueError, OverflowError):
        if parts:
            return datetime.fromisoformat(f"{parts[1]}{parts[2] or '+00:00'}").timestamp()
    return None
