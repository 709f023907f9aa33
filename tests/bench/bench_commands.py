"""CPU time of each command that only reads, typed on a small and a large node with an update.

The nodes are containers with the installed package. Their kernels are toys without modules.
"""

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final

from tests.bench.cost import least, row
from tests.fakes.folder import write
from tests.system import roots, toys
from tests.system.cluster_node import Node, furnished, running
from tests.system.conftest import PACKAGE
from tests.system.large_node import SETTINGS, add_firmware, enlarge, wait_until
from tests.system.packages import Installed
from tests.system.switch import Switch
from tests.vm.node import build_package

_ROUNDS: Final = 3
_SIZES: Final = {"small": (10, 10, 10), "large": (700, 18_000, 14_000)}
"""Pod links, routes, and firmware files that the update brings."""
_COMMANDS: Final = (
    *("status", "why", "next", "doctor", "may-reboot --no-reserve", "history", "fleet"),
    *("verify", "contract", "config", "report", "report --bundle"),
)


def figures() -> list[dict[str, Any]]:
    roots.make_mounts_private()
    rows = []
    with tempfile.TemporaryDirectory(prefix="trialboot-bench-") as name:
        folder = Path(name)
        with roots.copy(roots.root("bookworm"), folder / "installed") as installed:
            _install(installed, os.environ.get("TRIALBOOT_DEB") or build_package(folder / "deb"))
            for size, counts in _SIZES.items():
                with _node_with_update(installed, folder / size, *counts) as node:
                    rows += _measure(node, size)
    return rows


def _install(place: Path, package: Path | str) -> None:
    shutil.copy(package, place / PACKAGE[1:])
    roots.compile_libraries(place)
    toys.lay(place)
    roots.chroot_run(place, ("sh", "-ec", f"apt-get -q update; apt-get -q -y install {PACKAGE}"))
    Installed(place).notes()


@contextmanager
def _node_with_update(
    installed: Path, folder: Path, links: int, routes: int, files: int
) -> Iterator[Node]:
    with furnished(installed, folder) as place, Switch() as switch:
        write(place, "etc/trialboot/trialboot.toml", SETTINGS)
        Installed(place).hasten("baseline", 5.0)
        enlarge(place, links, routes)
        with running(place, folder, "n1", switch, 11) as node:
            baselines = place / "var/lib/trialboot/contracts.json"
            wait_until(node, lambda state: state["pinned"] and baselines.exists())
            add_firmware(place, files)
            node.install(f"linux-image-{toys.KERNELS[1]}")
            wait_until(node, lambda state: state["next"]["once"] and not state["verifying"])
            yield node


def _measure(node: Node, size: str) -> Iterator[dict[str, Any]]:
    bare = least(10, partial(_cpu_ms, node, "python3 -c pass"))
    for command in _COMMANDS:
        own = least(_ROUNDS, partial(_cpu_ms, node, f"trialboot {command}"))
        yield row(f"{command}, {size} node", own, peer="python3 -c pass", peer_figure=bare)


def _cpu_ms(node: Node, command: str) -> float:
    script = f"cd $(mktemp -d); TIMEFORMAT='%U %S'; time {command} >/dev/null 2>&1"
    return 1000 * sum(map(float, node.machine.run(("bash", "-c", script), timeout=300).split()))
