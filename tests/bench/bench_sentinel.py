"""CPU time of kured's sentinel, which kured starts each minute on each node.

The command is that of our values. It asks a daemon on a private bus, whose host has no update.
The daemon's time for its answer is left out.
"""

import sys
from typing import Any, Final

from tests.bench.cost import as_installed, cpu_ms, least, python_ms, row
from tests.bus.conftest import new_machine, private_bus, short_folder
from tests.fakes import kured

_ROUNDS: Final = 15
_COMMAND: Final = """
import io, sys, time
from pathlib import Path
from trialboot.cli.commands import main
from trialboot.host.host import Host, call_dbus_method, utc_now
sys.stdout = io.StringIO()
host = Host(root=Path(sys.argv[1]), now=utc_now, call=call_dbus_method, monotonic=time.monotonic)
code = main(sys.argv[2:], host)
assert code == 1 and sys.stdout.getvalue(), "the daemon has not answered with no"
"""


def figures() -> list[dict[str, Any]]:
    """Return one call beside a Python that does nothing, and the calls of an hour."""
    with short_folder() as folder, private_bus(folder) as bus, new_machine(folder, bus) as machine:
        machine.runs()
        argv = [sys.executable, "-c", _COMMAND, str(machine.root), *kured.sentinel()[1:]]
        address = machine._environment()["DBUS_SYSTEM_BUS_ADDRESS"]
        environment = as_installed() | {"DBUS_SYSTEM_BUS_ADDRESS": address}
        cpu_ms(argv, env=environment)  # compiles
        own = least(_ROUNDS, lambda: cpu_ms(argv, env=environment))
    bare = least(_ROUNDS, lambda: python_ms("pass"))
    return [
        row("sentinel.cpu_ms", own, max_ratio=8, peer="python3 -c pass", peer_figure=bare),
        row("sentinel: an hour at rest", 60 * own / 1000, "CPU s"),
    ]
