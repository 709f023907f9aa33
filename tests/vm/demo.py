"""`make demo`: the main job in a throw-away machine, told as it happens.

Builds the package and the machine, and plays the incident: a kernel update that refuses the CNI's
eBPF programs, and a node that goes back by itself. Ends with 0 only if every step was observed.
"""

from __future__ import annotations

import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.vm import image as images
from tests.vm import loaderfiles, stories
from tests.vm.errors import InfrastructureError
from tests.vm.node import Node, build_package, steady_disk, timeline

_RERUNS = 2
"""How often it begins anew where the emulator breaks a kernel, as the stories do."""


def main() -> int:
    """Play it once."""
    for left in range(_RERUNS, -1, -1):
        try:
            with prepared() as node:
                stories.boot_known_good(node)
                stories.incident(node)
                loaderfiles.assert_default_is_whole(node, node.good)
        except InfrastructureError as error:  # noqa: PERF203  it seldom begins anew
            print(error, file=sys.stderr)
            if left:
                print("The emulator failed, and nothing that is shown here: from the beginning.")
        except AssertionError as error:
            print(error, file=sys.stderr)
            break
        else:
            print("Every step was observed; the machine is thrown away, this host is as it was.")
            return 0
    print("NOT observed; the demo ends here.")
    return 1


@contextmanager
def prepared() -> Iterator[Node]:
    """Make a throw-away node with this checkout's package, whose known-good is 6.12. Still off."""
    say = timeline(sys.stdout)
    with tempfile.TemporaryDirectory(prefix="trialboot-demo-") as name:
        folder = Path(name)
        say("the disk image: Debian 12 with kernel 6.12 and, in a repository, 7.x")
        image = images.build()
        say("the package: packaging/build-deb")
        package = build_package(folder / "deb")
        say(f"{package.name} is built; a machine is prepared with it (kept for the next time)")
        disk = steady_disk(image, package, say)
        with Node(image, folder / "node", say, disk) as node:
            say("the node is switched on")
            yield node


if __name__ == "__main__":
    sys.exit(main())
