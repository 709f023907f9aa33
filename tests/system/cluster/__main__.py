"""Runs a cluster for work by hand, until interrupted: python3 -m tests.system.cluster FOLDER.

The new folder gets the logs, and in `bin` a command for each node and one for kubectl.
"""

import argparse
import os
import shlex
import signal
from contextlib import suppress
from pathlib import Path

from tests.fakes.folder import write
from tests.system import roots
from tests.system.cluster.running import Cluster, cluster
from tests.vm.node import build_package


def write_commands(made: Cluster) -> None:
    """Write the commands that enter the nodes, and one for kubectl."""
    commands = {name: node.machine.words(()) for name, node in made.nodes.items()}
    for name, words in {**commands, "kubectl": made.server.kubectl_words()}.items():
        script = f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n'
        write(made.folder, f"bin/{name}", script).chmod(0o755)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--routed", action="store_true", help="plain routes in place of VXLAN")
    given = parser.parse_args()
    folder = given.folder.absolute()
    folder.mkdir(parents=True)
    roots.make_mounts_private()
    package = Path(os.environ.get("TRIALBOOT_DEB") or build_package(folder))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with suppress(KeyboardInterrupt), cluster(package, folder, tunnel=not given.routed) as made:
        write_commands(made)
        while True:
            made.pass_time()


if __name__ == "__main__":
    main()
