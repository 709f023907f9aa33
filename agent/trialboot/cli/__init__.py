"""Implements the command line.

Most imports are inside functions, so that `idle_sentinel` does not pay for them.
"""

import atexit
import gc
import sys
from typing import Final

from trialboot.cli.idle_sentinel import print_no_if_idle

FAULT: Final = 70
"""EX_SOFTWARE of sysexits.h(3). Python's own 1 would be an answer: «worse», or «no»."""


def main() -> int:
    """Run the command of this process. A fault in trialboot has an exit code of its own."""
    atexit.register(gc.freeze)  # taking all classes apart at the end costs a tenth of a command
    try:
        return 1 if print_no_if_idle(sys.argv[1:]) else _run_command()
    except Exception:  # noqa: BLE001  whatever it is, 1 would be an answer
        _print_fault()
        return FAULT


def _run_command() -> int:
    from trialboot.cli import commands  # noqa: PLC0415  see above

    return commands.main()


def _print_fault() -> None:
    import traceback  # noqa: PLC0415  see above

    from trialboot.core.text.secret_masking import mask_secrets  # noqa: PLC0415  see above
    from trialboot.host.output import print_error  # noqa: PLC0415  see above

    for line in traceback.format_exc().splitlines():
        print_error(mask_secrets(line))
