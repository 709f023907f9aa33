"""How soon a worse verdict becomes logind's Reboot: by the daemon and by the pin worker.

The daemon runs on a private bus. Its clock starts when the verify worker's file with the verdict
is there, and stops when the script that plays logind is called; the pin worker that secures
the rollback takes no time there. Its own time is that of the real worker as a process, on a host
in a folder with the files of a distribution, in the page cache: it hashes all of them. Both
together are the figure. There is no node: its last word may take up to 20 s more where the API
server is away.
"""

import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from tests.bench.bench_boot_store import make_host_to_pin, pin_all
from tests.bench.cost import least, row
from tests.bus.conftest import (
    GOOD,
    NEW,
    judgement,
    new_machine,
    next_boot,
    private_bus,
    short_folder,
    wait_for,
)
from tests.unit.core.trial.flat import flat_trial
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.actions import SecureRollback
from trialboot.core.trial.state import Decision
from trialboot.records import trial_records, verdict_records

_ROUNDS: Final = 3
_WORKER: Final = """\
import pathlib, sys
from trialboot.host.host import Host, utc_now
from trialboot.workers import pin
pin.work(Host(root=pathlib.Path(sys.argv[1]), now=utc_now))
"""
_BY_HAND: Final = 'find "$1/lib" "$1/boot" -type f -exec sha256sum {} +'
_ARMED: Final = flat_trial(known_good=GOOD.boot_set, pinned=True, phase=Phase.ARMED, candidate=NEW)


def figures() -> list[dict[str, Any]]:
    """Give the least of a few rollbacks, beside hashing the same files by hand."""
    with tempfile.TemporaryDirectory(dir=Path(__file__).parents[2] / "build") as folder:
        root = Path(folder)
        host, wanted = make_host_to_pin(root)
        pin_all(host, wanted)
        todo = (SecureRollback(wanted.boot_set),)
        trial = flat_trial(known_good=wanted.boot_set, pinned=True, phase=Phase.CONDEMNED)
        trial_records.save_decision(host, Decision(trial=trial, todo=todo))
        secured = least(_ROUNDS, lambda: _seconds([sys.executable, "-c", _WORKER, str(root)]))
        summed = least(_ROUNDS, lambda: _seconds(["/bin/sh", "-c", _BY_HAND, "sh", str(root)]))
    told = least(_ROUNDS, _rolled_back)
    figure = secured + told
    name = "rollback.seconds_to_reboot"
    return [row(name, figure, "s", max_ratio=3, peer="sha256sum", peer_figure=summed, digits=2)]


def _seconds(argv: Sequence[str]) -> float:
    before = time.monotonic()
    subprocess.run(argv, check=True, capture_output=True)
    return time.monotonic() - before


def _rolled_back() -> float:
    with short_folder() as folder, private_bus(folder) as bus, new_machine(folder, bus) as machine:
        machine.remembers(Decision(trial=_ARMED))
        machine.script(snapshot=[next_boot(NEW, NEW)], verify=[judgement(Outcome.WORSE)])
        machine.start()
        (called,) = wait_for("the reboot", machine.reboots)
        judged = (machine.root / verdict_records.JUDGEMENT.lstrip("/")).stat().st_mtime
        return float(called["at"]) - (time.monotonic() - (time.time() - judged))
