"""CPU time of `trialboot status`, which people and their scripts call: the whole command."""

import tempfile
from pathlib import Path
from typing import Any, Final

from tests.bench.cost import least, python_ms, row
from tests.fakes.folder import folder_host
from trialboot.core.trial.state import Trial
from trialboot.report import state_file
from trialboot.report.to_json.state_json import StateFileInputs, build_state_json

_ROUNDS: Final = 15
_COMMAND: Final = """
import atexit, gc, sys
atexit.register(gc.freeze)  # as the command's entry point does
from pathlib import Path
from trialboot.cli.commands import main
from trialboot.host.host import Host, utc_now
sys.exit(main(["status"], Host(root=Path(sys.argv[1]), now=utc_now)))
"""


def figures() -> list[dict[str, Any]]:
    """Return the CPU time beside that of a Python that does nothing."""
    with tempfile.TemporaryDirectory(prefix="trialboot-bench-") as name:
        host = folder_host(Path(name))
        view = StateFileInputs(at=host.timestamp(), mode="observe", trial=Trial(), next_boot=None)
        state_file.write_state_and_login_message(host, build_state_json(view))
        own = least(_ROUNDS, lambda: python_ms(_COMMAND, name))
    bare = least(_ROUNDS, lambda: python_ms("pass"))
    return [row("status.cpu_ms", own, max_ratio=8, peer="python3 -c pass", peer_figure=bare)]
