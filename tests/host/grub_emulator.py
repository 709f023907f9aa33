"""GRUB itself, in its emulator."""

import subprocess
from pathlib import Path

from tests.fakes.module_files import program


def printed_by_grub(folder: Path, *options: str | Path) -> str:
    """Start GRUB with the menu of a folder, and give what it prints."""
    done = subprocess.run(
        [program("grub-emu"), "-d", folder, *options],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        env={"TERM": "vt100"},
        timeout=60,
        check=False,
    )
    return done.stdout.decode(errors="replace")


PRINT = """\
function linux { echo "+linux" "$@"; }
function initrd { echo "+initrd" "$@"; }
terminal_output console
"""
