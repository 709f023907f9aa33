"""Plays the better end of the incident: the next kernel is asked, and refuses, before any reboot.

``make rehearse``: no machine is booted but the small ones of the rehearsal.
"""

from __future__ import annotations

import sys
import tempfile
import time
from pathlib import Path

from tests.bpf.objects import build
from tests.vm import image as images
from tests.vm.node import timeline
from tests.vm.rehearsing import kernel_of, make_node
from tests.vm.stories import BAD, GOOD
from trialboot.cli.rehearse import render_rehearsal_screen
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks


def main() -> None:
    """Rehearse the incident's kernel, with the CNI of that day and with a newer one."""
    say = timeline(sys.stdout)
    image = images.build()
    with tempfile.TemporaryDirectory(prefix="trialboot-") as folder:
        place = Path(folder)
        kernels = [kernel_of(image, series, place) for series in (GOOD, BAD)]
        node = make_node(place / "node", *kernels, image.initrd(GOOD).read_bytes())
        say(f"{node.runs} runs; a package run has brought {node.wants}")
        for cni, programs in (
            ("the CNI of today", ("cilium", "set_retval")),
            ("a newer CNI, without that call", ("cilium",)),
        ):
            node.keep(**{name: build(name) for name in programs})
            say(f"{node.wants} is asked in a small virtual machine: {cni}")
            began = time.monotonic()
            found = node.rehearse()
            for line in render_blocks(render_rehearsal_screen(found), TerminalStyle()):
                say(f"  {line}")
            say(f"after {time.monotonic() - began:.0f} s, and nobody has rebooted")


if __name__ == "__main__":
    main()
