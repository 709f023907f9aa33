"""A Debian root with trialboot and the toy repository in it, and what a test asks of it."""

import re
from collections.abc import Sequence
from pathlib import Path

from tests.fakes.folder import folder_host, write
from tests.fakes.spooled import take_notes
from tests.system import roots
from tests.system.terminal import Terminal
from trialboot.core.packages.hook_note import HookNote

SPOOL = "var/lib/trialboot/spool"
_CORE = "usr/lib/python3/dist-packages/trialboot/core"
_WAITS = {
    "baseline": ("baseline.py", "contract.py"),
    "agents": ("running_agents.py", "running.py"),
}
"""The module of each rule that waits for agents, and its name up to 0.7.0."""

STARTED_BY_BOOT = {
    "trialboot-ask.service",
    "trialboot-before-reboot.service",
    "trialboot-boot-check.service",
    "trialboot-drill.service",
    "trialboot-kexec.service",
    "trialboot-late-start.timer",
    "trialboot-load-test.service",
    "trialboot-mark.service",
    "trialboot-metrics.socket",
    "trialboot-standstill.service",
    "trialboot-take.service",
    "trialboot-uncover.service",
    "trialbootd.service",
}
_FILES = (Path(__file__).parents[2] / "systemd").iterdir()
UNITS = {path.name for path in _FILES if path.suffix in {".service", ".socket", ".timer"}}
STARTED_BY_OTHERS = UNITS - STARTED_BY_BOOT


class Installed:
    """One private root in which trialboot is installed. No systemd runs in it."""

    def __init__(self, place: Path) -> None:
        self.place = place

    def run(self, *argv: str) -> str:
        return roots.chroot_run(self.place, argv)

    def try_run(self, *argv: str) -> tuple[int, str]:
        """Run a command that may fail; give its code and what it said."""
        return roots.said_by(roots.chroot_words(self.place, argv), timeout=120)

    def apt(self, *words: str) -> str:
        return self.run(*apt(*words))

    def at_terminal(self, script: str) -> Terminal:
        return Terminal(roots.chroot_words(self.place, ("sh", "-c", script)))

    def state(self, name: str) -> str:
        """Say what dpkg has written down about a package, as «installed 1.0», or «absent»."""
        form = "${db:Status-Status} ${Version}"
        code, said = self.try_run("dpkg-query", "--show", "--showformat", form, name)
        return said.strip() if code == 0 else "absent"

    def audit(self) -> str:
        return self.run("dpkg", "--audit")

    def notes(self) -> list[HookNote]:
        """Take the notes that the hook has left, in their order."""
        return list(take_notes(folder_host(self.place)))

    def events(self) -> list[str]:
        """Take the notes and give their events alone; a torn note fails the test."""
        notes = self.notes()
        assert all(note.whole for note in notes)
        return [note.event for note in notes]

    def write(self, path: str, text: str, mode: int = 0o644) -> None:
        write(self.place, path, text).chmod(mode)

    def add_check(self, name: str, script: str) -> None:
        """Give trialboot a program of the operator's."""
        self.write(f"/etc/trialboot/checks.d/{name}", f"#!/bin/sh\n{script}\n", 0o755)

    def hasten(self, rule: str, seconds: float) -> None:
        """Have a rule of `_WAITS` wait so long for agents: it is minutes or half of one."""
        file = next(x for name in _WAITS[rule] for x in (self.place / _CORE).rglob(name))
        path = f"/{file.relative_to(self.place)}"
        less = rf"s/^\(ST[A-Z]*_SECONDS: Final =\) .*/\1 {seconds}/w /dev/stdout"
        assert self.run("sed", "-i", less, path) != ""

    def read(self, path: str) -> str:
        return (self.place / path.lstrip("/")).read_text()

    def exists(self, path: str) -> bool:
        """Tell whether the root has a file, a broken link included."""
        file = self.place / path.lstrip("/")
        return file.is_symlink() or file.exists()

    def traces(self) -> list[str]:
        """List all files with our name, but for dpkg's and apt's own records of the past."""
        found = (path.relative_to(self.place) for path in self.place.rglob("*trialboot*"))
        return sorted(str(path) for path in found if not re.match(r"srv/|var/log/", str(path)))


def units(host: Installed) -> dict[str, set[str]]:
    _, said = host.try_run("systemctl", "list-unit-files", "--no-legend", "trialboot*")
    found: dict[str, set[str]] = {}
    for name, state, *_ in map(str.split, said.splitlines()):
        found.setdefault(state, set()).add(name)
    return found


def apt(*words: str) -> Sequence[str]:
    return ("apt-get", "-q", "-y", *words)


def steps(note: HookNote) -> dict[str, str]:
    """Read a plan: the package of each step, and what happens to it: install, remove, ..."""
    plan = (line.split(" ", 8) for line in note.packages)
    return {
        name: f"{old} {direction} {new}"
        for name, old, _, _, direction, new, _, _, what in plan
        if what != "**CONFIGURE**"
    }
