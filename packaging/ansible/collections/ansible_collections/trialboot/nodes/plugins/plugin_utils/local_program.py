"""Runs a program on the operator's own machine."""

import subprocess
from collections.abc import Mapping, Sequence

from .errors import StopError


def run_locally(
    name: str,
    words: Sequence[str],
    *,
    folder: str | None = None,
    environment: Mapping[str, str] | None = None,
) -> subprocess.CompletedProcess[str]:
    """Return the result, whatever the exit code. Raises `StopError` if it cannot be started."""
    try:
        return subprocess.run(
            words,
            cwd=folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            check=False,
        )
    except OSError as error:
        raise StopError(f"{name} could not be started on your machine: {error}") from error
