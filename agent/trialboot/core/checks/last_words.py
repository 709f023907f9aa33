"""Tells the last words of a container's program from the messages of the kubelet and the runtime.

A pod's status has one field for all of them.
"""

import re
from dataclasses import replace
from typing import Final

from trialboot.core.checks.pod_state import RUNTIME_REFUSES
from trialboot.core.sample.cluster_view import PodContainer
from trialboot.core.text.pod_quotes import quote_for_root, show_quotes

_EXIT_CODE: Final = re.compile(r"^exit code -?\d+(?:: |$)")


def with_exit_code(container: PodContainer, code: object) -> PodContainer:
    """Return a container whose program has ended with its exit code, and its words for root."""
    if not _has_program_ended(container):
        return container
    parts = [f"exit code {code}"] if isinstance(code, int) else []
    parts += [quote_for_root(container.message)] if container.message else []
    return replace(container, message=": ".join(parts))


def find_last_words(container: PodContainer) -> str:
    """Return what a container's program has printed at its end; empty if its status has none."""
    return strip_exit_code(container.message) if _has_program_ended(container) else ""


def strip_exit_code(message: str) -> str:
    """Return a container's message without what `with_exit_code` has added."""
    return show_quotes(_EXIT_CODE.sub("", message))


def _has_program_ended(container: PodContainer) -> bool:
    """Return whether the message is that of the last run, in which the program was started."""
    is_of_last_run = container.trouble in {"CrashLoopBackOff", container.last_end}
    return is_of_last_run and container.last_end not in RUNTIME_REFUSES
