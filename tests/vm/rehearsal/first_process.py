"""The first process of the machine that stands for the node: makes its network, and reads it."""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path

from trialboot.core.record_codec import to_json_value
from trialboot.features.rehearsal.network_needs import read_network_needs
from trialboot.host.boot import pid1
from trialboot.host.host import Host

SCRIPT = "/node.sh"


def main() -> None:
    """Write what this node needs to the second serial port, and what went wrong before that."""
    try:
        pid1.mount_essential_file_systems()
        host = Host()
        ran = host.run_check(("sh", SCRIPT), seconds=120, most_bytes=1 << 12, environment={})
        trouble = "" if ran.code == 0 else ran.output.decode(errors="replace")
        needs = read_network_needs(host, os.uname().release)
        Path(host.architecture.guest.result).write_text(
            f"{json.dumps([trouble, to_json_value(needs)])}\n", encoding="utf-8"
        )
    except BaseException as error:  # noqa: BLE001  the machine has to end, and its console says why
        sys.stderr.write(f"the node was not made: {error!r}\n")
    finally:
        pid1.power_off()
