"""CPU time of kured's sentinel, which kured starts each minute on each node.

The command is that of our values. The daemon runs on a private bus, and its host has no update.
A node that is not idle needs the whole command, which asks the daemon. The daemon's time is left
out.
"""

import sys
from typing import Any, Final

from tests.bench.cost import as_installed, cpu_ms, least, python_ms, row
from tests.bus.conftest import Machine, new_machine, private_bus, short_folder
from tests.fakes import kured

_ROUNDS: Final = 15
_COMMAND: Final = """
import re, sys  # the script that pip makes for a command imports re
from trialboot.cli import print_no_if_idle
assert print_no_if_idle(sys.argv[2:], sys.argv[1]), "the node is not idle"
"""
_WHOLE_COMMAND: Final = """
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
        own, whole = (_measure(machine, command) for command in (_COMMAND, _WHOLE_COMMAND))
    bare = least(_ROUNDS, lambda: python_ms("pass"))
    return [
        row("sentinel.cpu_ms", own, max_ratio=3, peer="python3 -c pass", peer_figure=bare),
        row("sentinel: an hour at rest", 60 * own / 1000, "CPU s"),
        row("sentinel: a node that is not idle", whole, peer="python3 -c pass", peer_figure=bare),
    ]


def _measure(machine: Machine, command: str) -> float:
    argv = [sys.executable, "-c", command, str(machine.root), *kured.sentinel()[1:]]
    environment = as_installed() | {"DBUS_SYSTEM_BUS_ADDRESS": machine.address}
    cpu_ms(argv, env=environment)  # compiles
    return least(_ROUNDS, lambda: cpu_ms(argv, env=environment))
