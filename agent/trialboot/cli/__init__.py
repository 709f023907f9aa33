"""Implements the command line."""

import atexit
import gc
import traceback
from typing import Final

from trialboot.cli.commands import main as run
from trialboot.host.output import print_error

FAULT: Final = 70
"""EX_SOFTWARE of sysexits.h(3). Python's own 1 would be an answer: «worse», or «no»."""


def main() -> int:
    """Run the command of this process. A fault in trialboot has an exit code of its own."""
    atexit.register(gc.freeze)  # taking all classes apart at the end costs a tenth of a command
    try:
        return run()
    except Exception:  # noqa: BLE001  whatever it is, 1 would be an answer
        for line in traceback.format_exc().splitlines():
            print_error(line)
        return FAULT
