"""Parses the log that a kernel has saved at a crash."""

import re
from typing import Final

from trialboot.core.text.secret_masking import mask_secrets

PANIC: Final = "Kernel panic - not syncing"
MAX_LINES: Final = 6
_MAX_LENGTH: Final = 200
_BEFORE_PANIC: Final = 150
"""How many lines before a panic may belong to the oops that caused it."""
_PREFIX: Final = re.compile(r"^(?:<\d+>)?(?:\[[^\]]*\])* ?")
_HEADLINE: Final = re.compile(
    rf"{PANIC}|BUG[: ]|Oops|general protection fault|Unable to handle|Internal error"
    r"|RIP: 0010|^pc : |CPU: \d+ .*Comm: |sysrq: Trigger a crash"
)
_RELEASE: Final = re.compile(r"CPU: \d+ .*Comm: .* (\d+\.\d+\S*) #\d")
_ADDRESS: Final = re.compile(r"\bffff[0-9a-f]{12}\b")


def extract_panic_lines(log: str) -> tuple[str, ...]:
    """Return the lines that say what crashed. Kernel addresses are masked: anybody reads them."""
    found = [
        line for line in _lines_around_panic(log) if _HEADLINE.search(line) and "---[" not in line
    ]
    first = list(dict.fromkeys(found))[:MAX_LINES]
    panic = next((line for line in found if PANIC in line), None)
    if panic and panic not in first:
        first[-1] = panic
    return tuple(mask_secrets(_ADDRESS.sub("ffff…", line))[:_MAX_LENGTH] for line in first)


def crashed_kernel_release(log: str) -> str:
    """Return the release of the kernel that crashed; empty if the log does not name it."""
    found = _RELEASE.search(log)
    return found[1] if found else ""


def _lines_around_panic(log: str) -> list[str]:
    """Return the lines from shortly before the panic on, or the end of a log without one."""
    lines = [_PREFIX.sub("", line) for line in log.splitlines()]
    panic = next((number for number, line in enumerate(lines) if PANIC in line), len(lines))
    return lines[max(0, panic - _BEFORE_PANIC) :]
