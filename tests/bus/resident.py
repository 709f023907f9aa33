"""The real daemon on a host that is a folder: `python resident.py ROOT`, ended as its entry is.

Its clock runs ahead by the seconds in ROOT/ahead, so that nobody waits for its timers. With
`--calendar` the date runs ahead too.
"""

import ctypes
import logging
import signal
import sys
import time
from datetime import datetime, timedelta
from pathlib import Path

from trialboot.core.errors import TrialbootError
from trialboot.daemon.bus import Bus
from trialboot.daemon.process import Daemon
from trialboot.host.host import Host, call_dbus_method, utc_now

_PR_SET_PDEATHSIG = 1


def main(root: Path, *, calendar: bool) -> int:
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    logging.basicConfig(level=logging.INFO, format="%(message)s", stream=sys.stderr)

    def ahead() -> float:
        return float((root / "ahead").read_text())

    def monotonic() -> float:
        return time.monotonic() + ahead()

    def now() -> datetime:
        return utc_now() + timedelta(seconds=ahead() if calendar else 0)

    try:
        host = Host(root=root, monotonic=monotonic, now=now, call=call_dbus_method)
        Daemon(host, Bus()).run()
    except TrialbootError as error:
        sys.stderr.write(f"{error}\n")
        return error.exit_code
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), calendar="--calendar" in sys.argv))
