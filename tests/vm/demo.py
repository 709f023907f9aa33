"""`make demo`: the main job in a throw-away machine, told as it happens.

Builds the package and an ordinary server, installs trialboot there and arms it. The first firmware
update is bad, and the server goes back by itself. Ends with 0 only if every step was observed.
"""

from __future__ import annotations

import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.vm import image as images
from tests.vm import plain_host
from tests.vm.errors import InfrastructureError
from tests.vm.node import Node, build_package, timeline

_RERUNS = 2
"""How often it begins anew where the emulator breaks a kernel, as the stories do."""


def main() -> int:
    """Play it once."""
    for left in range(_RERUNS, -1, -1):
        try:
            with prepared() as node:
                plain_host.survive_bad_firmware(node)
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
    """Make a throw-away server, on which this checkout's package is installed and armed."""
    say = timeline(sys.stdout)
    with tempfile.TemporaryDirectory(prefix="trialboot-demo-") as name:
        folder = Path(name)
        say("the disk image: Debian 12 with kernel 6.12 and, in a repository, newer firmware")
        image = images.build()
        say("the package: packaging/build-deb")
        package = build_package(folder / "deb")
        say(f"{package.name} is built; the server is switched on")
        with plain_host.plainly_armed(image, package, folder / "node", say) as node:
            yield node


if __name__ == "__main__":
    sys.exit(main())
