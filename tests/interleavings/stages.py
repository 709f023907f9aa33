"""The stages of a node's life in which the daemon is disturbed."""

import subprocess
from collections.abc import Callable
from copy import deepcopy
from dataclasses import dataclass, replace
from pathlib import Path
from shutil import rmtree
from typing import Final

from tests.interleavings.node import ExploredNode, Story
from tests.tour.node import BAD_FIRMWARE
from tests.unit.scenarios.node import ICE, NEW, OLD, furnish
from trialboot.core.daemon_paths import SPOOL

SETTINGS: Final = 'mode = "armed"\nprove.pings = false\nrehearsal.enabled = false\n'
SECONDS: Final = 150
"""After so long each stage has come to rest."""


def run_apt(node: ExploredNode, package: str) -> None:
    """Leave the package list and the hook's notes of a run that installs one package."""
    node.packages[package] = f"1.{node.clock}"
    node.write_packages()
    for number, event in enumerate(("begin", "end")):
        up, pid = node.host.uptime() + number / 10 - 0.1, round(node.clock * 2)
        plan = f"pkg={package} - - none < {node.packages[package]} amd64 none /a.deb\n"
        head = f"event={event}\nboot={node.boot}\nup={up:.2f}\npid=9\nchain={pid}:apt-get\n"
        note = node.write("/note", f"{head}{'' if number else plan}end\n")
        node.date("/note", int(node.host.now().timestamp()))
        note.rename(node.host.path(f"{SPOOL}/{pid:09}-{number}.ev"))


def _upgrade_kernel(node: ExploredNode) -> None:
    node.install_next()
    run_apt(node, f"linux-image-{NEW}")


def _copy_bad_firmware(node: ExploredNode) -> None:
    node.install_firmware({ICE: BAD_FIRMWARE})
    node.make_initrd(OLD, content=BAD_FIRMWARE)


def _start_backup(node: ExploredNode) -> None:
    node.locked_until = node.clock + 60


@dataclass(frozen=True)
class Stage:
    """What happens after another stage, with or without a reboot, and the phase that results."""

    after: str
    phase: str
    reboots: bool = True
    begin: Callable[[ExploredNode], object] = lambda _node: None

    def start(self, node: ExploredNode) -> Story:
        if not self.reboots:
            yield from node.wait(50)  # the work that follows the daemon's start
            assert not node.jobs
            node.started.clear()
            node.points.clear()
        self.begin(node)


STAGES: Final = {
    "first-boot": Stage("", "steady"),
    "upgrade": Stage("first-boot", "armed", False, _upgrade_kernel),
    "good-trial": Stage("upgrade", "steady"),
    "refusal": Stage("first-boot", "steady", False, lambda n: n.install_next(without=["ice"])),
    "change-by-hand": Stage("first-boot", "armed", False, _copy_bad_firmware),
    "bad-trial": Stage("change-by-hand", "condemned", begin=_start_backup),
    "recovery": Stage("bad-trial", "recovered"),
}


def outcome_of(node: ExploredNode) -> tuple[object, ...]:
    """Return what a disturbance that changes nothing must not change."""
    trial = node.trial
    return trial.phase, trial.known_good, node.next_load(), node.going_down


class Checkpoints:
    """Plays each stage once undisturbed, and keeps a copy of the node at its end."""

    def __init__(self, folder: Path) -> None:
        self._folder, self._root = folder, folder / "node"
        self._ended: dict[str, ExploredNode] = {}
        self.outcomes: dict[str, tuple[object, ...]] = {}

    def undisturbed(self, name: str) -> ExploredNode:
        """Return the node at the end of a stage. Its folder may have been reused since."""
        if name not in self._ended:
            node = self.before(name)
            node.play(_without_disturbance(node, STAGES[name]))
            self._ended[name], self.outcomes[name] = node, outcome_of(node)
            self._root.rename(self._folder / name)
        return self._ended[name]

    def before(self, name: str) -> ExploredNode:
        """Return a new node on which a stage can start."""
        stage = STAGES[name]
        ended = self.undisturbed(stage.after) if stage.after else None
        rmtree(self._root, ignore_errors=True)
        if ended:
            # Unlike copytree, cp keeps the boot store's hard links.
            subprocess.run(["/bin/cp", "-a", self._folder / stage.after, self._root], check=True)
            node = deepcopy(replace(ended, jobs={}, started=[], worked=[], points=[], called=[]))
            node.grub.top = ended.grub.top
        else:
            node = _install(self._root)
        if stage.reboots:
            node.restart()
        return node


def _without_disturbance(node: ExploredNode, stage: Stage) -> Story:
    yield from stage.start(node)
    yield from node.wait(SECONDS)
    assert (node.state()["phase"], node.trial.pinned) == (stage.phase, True), node.trial.story


def _install(root: Path) -> ExploredNode:
    node = ExploredNode(root)
    furnish(node, OLD)
    node.write("/sys/devices/sda/sda2/partition", "2\n")
    node.write("/etc/machine-id", "5" * 32)
    node.write("/etc/trialboot/notify.d/10-mail", "#!/bin/sh\n").chmod(0o755)
    node.host.path(SPOOL).mkdir(parents=True)
    node.write_packages()
    node.menu(OLD)
    node.configure(SETTINGS)
    return node
