"""The disk fails at each single place that the daemon touches: it goes on, and so does the trial.

The whole daemon runs, from its start to SIGTERM, on a folder whose workers do their work at once.
"""

import errno
import os
import signal
import sys
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from tests.bus.conftest import ARMED, BOOT, GOOD, NEW, VERIFY, judgement, next_boot
from tests.fakes.folder import Clock, folder_host, write
from tests.unit.core.trial.flat import flat_replace, flat_trial
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.actions import Reboot, SecureRollback
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.records import trial_records
from trialboot.report.state_file import read_state

dbus = pytest.importorskip("dbus")
pytestmark = pytest.mark.deep
_EFFECTS = {"os.rename", "os.mkdir", "os.remove"}
_ERRORS = {True: (errno.ENOSPC, errno.EROFS), False: (errno.EIO, errno.ENODEV, errno.EACCES)}
_EARNED = flat_trial(known_good=GOOD.boot_set, pinned=True)
_ARMED = flat_replace(_EARNED, phase=Phase.ARMED, candidate=NEW)
_TRIED = flat_replace(_ARMED, phase=Phase.TRIAL, boot=BOOT, running=NEW)
_LEAVE = (SecureRollback(GOOD.boot_set), Reboot("worse", BOOT))
_ASKED, _WELL_AGAIN, _ASKED_AGAIN, _END = 4, 9, 12, 24
"""Turns of the loop, of 100 seconds each."""
FILES = {
    "/proc/sys/kernel/random/boot_id": f"{BOOT}\n",
    "/proc/uptime": "500.00 900.00\n",
    "/etc/trialboot/trialboot.toml": ARMED,
    "/var/lib/trialboot/spool/nothing": "",
    "/run/trialboot/nothing": "",
    "/boot/grub/grub.cfg": "",
}


@dataclass
class Disk:
    """Fails before one access below a folder, or also at all that follow."""

    root: str = ""
    writes: bool = False
    left: int = 0
    lasts: bool = False
    failed: bool = False

    def touch(self, path: object, *, writes: bool) -> None:
        place = str(path)
        is_ours = self.root and place.startswith(self.root) and "/proc/" not in place
        if not is_ours or writes is not self.writes:
            return
        self.left -= 1
        if self.left == -1 or (self.left < 0 and self.lasts):
            self.failed = True
            code = _ERRORS[writes][-self.left % len(_ERRORS[writes])]
            raise OSError(code, os.strerror(code), place)


disk = Disk()


def _hear(event: str, arguments: tuple[Any, ...]) -> None:
    if event == "open":
        disk.touch(arguments[0], writes=bool((arguments[2] or 0) & 3))
    elif event in _EFFECTS or event in {"os.listdir", "os.scandir"}:
        disk.touch(arguments[0], writes=event in _EFFECTS)


sys.addaudithook(_hear)


class _Path(type(Path())):  # type: ignore[misc]  # it is PosixPath here
    def stat(self, **options: bool) -> os.stat_result:  # no audit hook hears of it
        disk.touch(self, writes=False)
        return super().stat(**options)  # type: ignore[no-any-return]


@dataclass(frozen=True)
class Scene:
    """What is on disk when the daemon starts, what its workers find, and what somebody asks."""

    decision: Decision
    runs: BootSetWithEntry
    outcome: Outcome = Outcome.WORSE
    ask: tuple[str, ...] = ("Verify",)
    wanted: BootSetWithEntry = NEW
    step: int = 3
    """Each so many-th place is tried."""


SCENES = {
    "a candidate that has just booted": Scene(Decision(trial=_ARMED), NEW),
    "a trial": Scene(Decision(trial=_TRIED), NEW),
    "a condemned candidate": Scene(
        Decision(trial=flat_replace(_TRIED, phase=Phase.CONDEMNED), todo=_LEAVE), NEW
    ),
    "an armed candidate": Scene(
        Decision(trial=_ARMED), GOOD, Outcome.SOUND, ("Hold", "busy", ""), step=11
    ),
    "rest": Scene(Decision(trial=_EARNED), GOOD, Outcome.SOUND, ("Look",), GOOD, step=11),
}


class Machine:
    """Plays systemd, logind and the bus, and lets time pass."""

    def __init__(self, root: Path, scene: Scene, lost: str = "") -> None:
        self.root, self.scene, self.lost = root, scene, lost
        self.clock, self.turns, self.reboots = Clock(), 0, 0
        self.ended: list[tuple[str, str, str]] = []
        self.jobs = count()
        self.readable, writing = os.pipe()
        os.write(writing, b"nobody sleeps")
        self.connection = SimpleNamespace(
            _register_object_path=lambda _path, call, *_: setattr(self, "manager", call.__self__),
            send_message=lambda _message: None,
            get_unix_user=lambda _sender: 0,
        )

    def start_unit(self, unit: str) -> str:
        job = f"/{next(self.jobs)}"
        seen = next_boot(self.scene.runs, self.scene.wanted, once=self.scene.runs != NEW)
        left = {"trialboot-snapshot.service": seen, VERIFY: judgement(self.scene.outcome)}
        root, disk.root = disk.root, ""
        for path, text in left.get(unit, {"files": {}})["files"].items():
            write(self.root, path, text)
        disk.root = root
        if job != self.lost:
            self.ended.append((job, unit, "done"))
        return job

    def dispatch_messages(self) -> None:
        self.turns += 1
        self.clock.sleep(100)
        if self.turns in {_ASKED, _ASKED_AGAIN}:
            refused = (dbus.exceptions.DBusException,) if self.turns == _ASKED else ()
            with suppress(*refused):
                getattr(self.manager, self.scene.ask[0])(*self.scene.ask[1:], sender="")
        if self.turns == _WELL_AGAIN:
            disk.root = ""
        if self.turns >= _END:
            signal.raise_signal(signal.SIGTERM)
        ended, self.ended = self.ended, []
        for each in ended:
            self.done(*each)

    def call(self, *words: str, **_options: object) -> object:
        if words[3] == "RebootWithFlags":
            self.reboots += 1
            signal.raise_signal(signal.SIGTERM)
        return [] if words[3] == "ListInhibitors" else 1

    def watch_jobs(self, done: Callable[[str, str, str], None]) -> None:
        self.done = done

    def fileno(self) -> int:
        return self.readable

    def is_system_going_down(self) -> bool:
        return self.reboots > 0

    def __getattr__(self, name: str) -> Callable[..., object]:
        answers = {
            "has_startup_finished": True,
            "firmware_and_loader_seconds": 1.0,
            "unit_job_path": "",
        }
        return lambda *_: answers.get(name)


def play(root: Path, scene: Scene, lost: str = "", **fault: Any) -> tuple[object, ...]:
    """Run the daemon, and return how the trial ends, and what is still a trouble."""
    from trialboot.daemon.process import Daemon  # noqa: PLC0415  it needs the library of the bus

    root.mkdir()
    # The listing's own descriptor is closed by now, and the next pipe gets its number.
    opened = {each.name for each in Path("/proc/self/fd").iterdir() if each.exists()}
    machine = Machine(_Path(root), scene, lost)
    clock = machine.clock
    host = folder_host(machine.root, now=clock.now, monotonic=clock.monotonic, call=machine.call)
    for path, text in FILES.items():
        write(root, path, text)
    trial_records.save_decision(host, scene.decision)
    handlers = {each: signal.getsignal(each) for each in (signal.SIGTERM, signal.SIGHUP)}
    vars(disk).update(vars(Disk(str(root), **fault)))
    try:
        Daemon(host, machine).run()  # type: ignore[arg-type]
    finally:
        disk.root = ""
        signal.set_wakeup_fd(-1)
        for number, handler in handlers.items():
            signal.signal(number, handler)
        for descriptor in {each.name for each in Path("/proc/self/fd").iterdir()} - opened:
            with suppress(OSError):  # the one of this list is closed already
                os.close(int(descriptor))
    trial = trial_records.load_or_recover_decision(host).trial
    marks = tuple(each.fingerprint for each in trial.condemned)
    # What was lost for good is told for a day; all else ends with its cause.
    now = () if machine.reboots else read_state(host)["trouble"]
    troubles = tuple(text for text in now if not text.startswith("records: "))
    return trial.phase, trial.known_good, marks, bool(trial.hold), machine.reboots, troubles


@pytest.mark.parametrize("lasts", [False, True], ids=["once", "for a while"])
@pytest.mark.parametrize(
    ("writes", "stride"),
    [
        pytest.param(True, 1, id="writes"),
        pytest.param(False, 5, id="some reads"),
        pytest.param(False, 1, id="reads", marks=pytest.mark.long),
    ],
)
@pytest.mark.parametrize("name", SCENES)
def test_disk_error_never_crashes_daemon_or_changes_trial_outcome(
    tmp_path: Path, name: str, stride: int, *, writes: bool, lasts: bool
) -> None:
    scene = SCENES[name]
    expected = play(tmp_path / "well", scene)
    for left in count(0, scene.step * stride):
        found = play(tmp_path / str(left), scene, writes=writes, left=left, lasts=lasts)
        assert found == expected, f"after {left} places"
        if not disk.failed:
            return


def test_verdict_is_reached_even_if_snapshot_completion_signal_is_lost(
    tmp_path: Path,
) -> None:
    scene = SCENES["a trial"]
    assert play(tmp_path / "lost", scene, lost="/0") == play(tmp_path / "heard", scene)
