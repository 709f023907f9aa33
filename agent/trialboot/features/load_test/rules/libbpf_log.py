"""Reads from libbpf's log why an object was not loaded: refused by the kernel, or unknown."""

import re
from collections.abc import Mapping, Sequence
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.features.load_test.rules.result import RefusedProgram

LINES_KEPT: Final = 6
"""How many lines from the end of the verifier's log are stored."""

REFUSALS: Final = frozenset(
    {"E2BIG", "EINVAL", "EACCES", "EPERM", "EOPNOTSUPP", "ENOTSUPP", "EFAULT"}
)
"""Errors of PROG_LOAD that, given a verifier log, neither time nor more memory would cure."""

# libbpf 1, then 0.5; from 1.6 on it writes the errno itself.
_FAILED: Final = (
    re.compile(r"libbpf: prog '(?P<program>.*)': BPF program load failed: (?P<error>.+)"),
    re.compile(r"libbpf: load bpf program failed: (?P<error>.+)"),
)
_PROGRAM: Final = re.compile(r"libbpf: failed to load program '(?P<program>.*)'")
_PER_FUNCTION: Final = re.compile(r"subprog \d+ \(.*\) \w+ insns_self ")
"""Statistics of Linux 7.3: one line for each function, all after the reason."""
_UNRESOLVED: Final = "<invalid CO-RE relocation>"
_MAX_LINE_LENGTH: Final = 400


def parse_libbpf_failure_log(
    messages: Sequence[str], names: Mapping[str, str]
) -> RefusedProgram | Unknown:
    """Return which program the kernel refused, from the log of a failed load, or Unknown.

    `names` maps the text of strerror(3) to an errno's name. Without the verifier's own log nothing
    counts as refused: a security module or a lack of memory can cause EPERM too.
    """
    lines = [line[:_MAX_LINE_LENGTH] for line in messages if "Retrying" not in line]
    failure = _find_last_failed_program(lines)
    if failure is None:
        texts = [line.removeprefix("libbpf: ").strip() for line in lines]
        texts = [text for text in texts if text and not text.startswith("failed to load object")]
        return Unknown(f"libbpf: {texts[-1]}" if texts else "libbpf did not say why")
    program, words = failure
    error = words.lstrip("-") if words.lstrip("-") in REFUSALS else names.get(words, words)
    return classify_load_failure(program, error, tuple(_extract_verifier_log(lines)), words=words)


def classify_load_failure(
    program: str, error: str, log: tuple[str, ...], *, words: str
) -> RefusedProgram | Unknown:
    """Decide from the verifier's log whether a program that failed to load was refused.

    `error` is the errno's name, and `words` is its description.
    """
    if error not in REFUSALS:
        return Unknown(f"{program} was not loaded: {words}")
    if not log:
        return Unknown(f"{program} was not loaded: {words}, and the verifier said nothing")
    if any(_UNRESOLVED in line for line in log):
        return Unknown(f"{program} was not loaded: a type of the kernel's was not found")
    return RefusedProgram(program=program, error=error, log=verifier_log_tail(log))


def verifier_log_tail(log: Sequence[str]) -> tuple[str, ...]:
    """Return the end of a verifier's log, which has the reason."""
    return tuple([line for line in log if not _PER_FUNCTION.match(line)][-LINES_KEPT:])


def _find_last_failed_program(lines: Sequence[str]) -> tuple[str, str] | None:
    """Return the program of the last failure and its error; None if no program failed to load."""
    failures = [match for line in lines for regex in _FAILED if (match := regex.match(line))]
    if not failures:
        return None
    error = failures[-1]["error"].strip()
    program = failures[-1].groupdict().get("program", "")
    if not program:  # libbpf 0.5 names it on another line
        named = [match["program"] for match in map(_PROGRAM.match, lines) if match]
        program = named[-1] if named else "a program"
    return program, error


def _extract_verifier_log(lines: Sequence[str]) -> list[str]:
    """Return the lines between the BEGIN and END markers of the last verifier log."""
    log: list[str] = []
    inside = False
    for line in lines:
        if "-- BEGIN " in line and line.startswith("libbpf: "):
            inside, log = True, []
        elif "-- END " in line and inside:
            inside = False
        elif inside and line.removeprefix("libbpf: ").strip():
            log.append(line.removeprefix("libbpf: ").rstrip())
    return log
