"""Installs checks and notifiers of the operator on a host that is a folder."""

from pathlib import Path

from tests.fakes.folder import write

REQUIRED, WANTED, NOTIFY = "checks.d/required.d", "checks.d/wanted.d", "notify.d"


def operator_program(
    root: Path,
    name: str,
    folder: str = REQUIRED,
    mode: int = 0o755,
    script: str | bytes = "#!/bin/sh\n",
) -> Path:
    path = write(root, f"etc/trialboot/{folder}/{name}", script)
    path.chmod(mode)
    return path
