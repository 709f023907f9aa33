"""Plays systemd's manager and logind on a private bus, by a script, and writes down every call.

`python supervisor.py ADDRESS ROOT`. ROOT/script.json says, unit by unit, what each start does:
`[{"files": {"/path": "text"}, "deliver": false, "delay": 0.0, "result": "done"}, ...]`; the last
one repeats. ROOT/calls.jsonl gets a line a call, with the decision that was on disk at that time.
"""

import ctypes
import json
import select
import signal
import sys
import time
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import dbus
import dbus.service
from dbus.mainloop.glib import DBusGMainLoop

SYSTEMD: Final = "org.freedesktop.systemd1"
LOGIND: Final = "org.freedesktop.login1"
TIMEDATE: Final = "org.freedesktop.timedate1"
_PR_SET_PDEATHSIG: Final = 1
_TURN: Final = 0.02


@dataclass
class Script:
    """What the starts of units do."""

    root: Path
    starts: Counter[str] = field(default_factory=Counter)

    def step(self, unit: str) -> dict[str, Any]:
        steps = json.loads((self.root / "script.json").read_text()).get(unit) or [{}]
        found: dict[str, Any] = steps[min(self.starts[unit], len(steps) - 1)]
        self.starts[unit] += 1
        return found

    def perform(self, step: dict[str, Any]) -> str:
        for path, text in step.get("files", {}).items():
            place = self.root / path.lstrip("/")
            if text is None:
                place.unlink(missing_ok=True)
            else:
                self._put(place, text)
        if step.get("deliver"):
            self._deliver()
        return str(step.get("result", "done"))

    def _deliver(self) -> None:
        state = self.root / "var/lib/trialboot"
        desired = json.loads((state / "wish.json").read_text())["value"]
        value = {
            "is": "Delivered",
            "wish": desired,
            "cordoned": desired["cordoned"],
            "foreign": False,
            "notices": [notice["key"] for notice in desired["notices"]],
        }
        self._put(state / "delivered.json", json.dumps({"format": 1, "value": value}))

    def _put(self, place: Path, text: str) -> None:
        draft = place.with_name(f".{place.name}.draft")
        draft.write_text(text, encoding="utf-8")
        draft.replace(place)

    def log(self, call: str, **more: Any) -> None:
        decision = self.root / "var/lib/trialboot/decision.json"
        found = json.loads(decision.read_text())["value"] if decision.exists() else None
        with (self.root / "calls.jsonl").open("a") as file:
            line = {"call": call, "at": time.monotonic(), **more, "decision": found}
            file.write(json.dumps(line) + "\n")


class Units(dbus.service.FallbackObject):  # type: ignore[misc]
    """Says when each unit last started. Its other properties are not played."""

    PATH: Final = "/org/freedesktop/systemd1/unit"

    def __init__(self, connection: Any) -> None:
        super().__init__(connection, self.PATH)
        self.starts: dict[str, float] = {}

    @dbus.service.method(dbus.PROPERTIES_IFACE, "ss", "v", rel_path_keyword="path")  # type: ignore[untyped-decorator]
    def Get(self, interface: str, name: str, path: str) -> Any:
        assert (interface, name) == (f"{SYSTEMD}.Unit", "ActiveEnterTimestamp")
        return dbus.UInt64(self.starts.get(bytes.fromhex(path[1:]).decode(), 0) * 1e6)


class Systemd(dbus.service.Object):  # type: ignore[misc]  # dbus-python has no types
    """The manager: jobs end after their step's delay, with its result."""

    def __init__(self, connection: Any, script: Script) -> None:
        super().__init__(connection, "/org/freedesktop/systemd1")
        self._script = script
        self._jobs: list[tuple[float, int, str, dict[str, Any]]] = []
        self._number = 0
        self._subscribed = False
        self._starting = self._has_queued_shutdown = False
        self._units = Units(connection)

    @dbus.service.method(f"{SYSTEMD}.Manager", "s", "o")  # type: ignore[untyped-decorator]
    def LoadUnit(self, unit: str) -> str:
        return f"{Units.PATH}/{unit.encode().hex()}"

    @dbus.service.method(f"{SYSTEMD}.Manager")  # type: ignore[untyped-decorator]
    def Subscribe(self) -> None:
        self._subscribed = True

    @dbus.service.method(f"{SYSTEMD}.Manager", "ss", "o")  # type: ignore[untyped-decorator]
    def StartUnit(self, unit: str, mode: str) -> str:
        assert mode in {"replace", "ignore-dependencies"}
        if mode == "replace" and self._has_queued_shutdown:
            why = f"Transaction for {unit}/start is destructive"
            raise dbus.exceptions.DBusException(why, name=f"{SYSTEMD}.TransactionIsDestructive")
        # A start of what is starting is that same job (`job_install`, systemd's src/core/job.c).
        if merged := self._job_of(str(unit)):
            self._script.log("Merged", started=str(unit))
            return merged
        self._script.log("StartUnit", unit=str(unit))
        step = self._script.step(str(unit))
        if step.get("refuse"):
            raise dbus.exceptions.DBusException(step["refuse"], name=f"{SYSTEMD}.NoSuchUnit")
        self._number += 1
        due = time.monotonic() + step.get("delay", 0.0)
        self._jobs.append((due, self._number, str(unit), step))
        return _path(self._number)

    @dbus.service.method(f"{SYSTEMD}.Manager", "as", "a(ssssssouso)")  # type: ignore[untyped-decorator]
    def ListUnitsByNames(self, names: list[str]) -> list[tuple[Any, ...]]:
        states = json.loads((self._script.root / "units.json").read_text())
        jobs = dict.fromkeys(states.get("starting", ()), "/1")
        jobs |= {"shutdown.target": "/1"} if self._has_queued_shutdown else {}
        found = {name: jobs.get(name) or self._job_of(str(name)) for name in names}
        return [
            (name, "", "loaded", *states.get(name, ["inactive", "dead"]), "", "/", *_job(job))
            for name, job in found.items()
        ]

    def queue_shutdown(self) -> None:
        """Cancel all jobs, and refuse those that would cancel the shutdown."""
        self._has_queued_shutdown = True
        canceled, self._jobs = self._jobs, []
        for _, number, unit, _ in canceled:
            self._remove(number, unit, "canceled")

    def _job_of(self, unit: str) -> str:
        return next((_path(number) for _, number, known, _ in self._jobs if known == unit), "")

    @dbus.service.method(dbus.PROPERTIES_IFACE, "ss", "v")  # type: ignore[untyped-decorator]
    def Get(self, interface: str, name: str) -> Any:
        assert interface == f"{SYSTEMD}.Manager"
        finished = 0 if self._is_starting() else 9_000_000
        times = {"FinishTimestampMonotonic": finished, "FirmwareTimestampMonotonic": 7_500_000}
        return dbus.UInt64(times[name])

    def _is_starting(self) -> bool:
        return (self._script.root / "starting").exists()

    @dbus.service.signal(f"{SYSTEMD}.Manager", "tttttt")  # type: ignore[untyped-decorator]
    def StartupFinished(  # noqa: PLR0917  as systemd has it
        self, firmware: int, loader: int, kernel: int, initrd: int, userspace: int, total: int
    ) -> None:
        """Tell that no job of the start is left."""

    def tell_of_the_start(self) -> None:
        """Tell once, when the file ROOT/starting has gone."""
        was, self._starting = self._starting, self._is_starting()
        if was and not self._starting and self._subscribed:
            self.StartupFinished(0, 0, 0, 3_000_000, 6_000_000, 9_000_000)

    @dbus.service.signal(f"{SYSTEMD}.Manager", "uoss")  # type: ignore[untyped-decorator]
    def JobRemoved(self, number: int, job: str, unit: str, result: str) -> None:
        """Tell that a job has ended."""

    def end_jobs(self) -> None:
        now = time.monotonic()
        due = [job for job in self._jobs if job[0] <= now]
        self._jobs = [job for job in self._jobs if job[0] > now]
        for _, number, unit, step in due:
            self._remove(number, unit, self._script.perform(step))
            if step.get("result") == "canceled":  # by the job that stops it, which ends in turn
                self._number += 1
                self._remove(self._number, unit, "done")

    def _remove(self, number: int, unit: str, result: str) -> None:
        ahead = self._script.root / "ahead"
        if result == "done" and ahead.exists():
            self._units.starts[unit] = time.time() + float(ahead.read_text())
        if self._subscribed:
            self.JobRemoved(number, _path(number), unit, result)


def _job(path: str) -> tuple[int, str, str]:
    return (1, "start", path) if path else (0, "", "/")


def _path(number: int) -> str:
    return f"/org/freedesktop/systemd1/job/{number}"


class Logind(dbus.service.Object):  # type: ignore[misc]
    """Writes down that a reboot was asked for."""

    def __init__(self, connection: Any, script: Script) -> None:
        super().__init__(connection, "/org/freedesktop/login1")
        self._script = script
        self._going_down = False

    @dbus.service.method(dbus.PROPERTIES_IFACE, "ss", "v")  # type: ignore[untyped-decorator]
    def Get(self, interface: str, name: str) -> bool:
        assert (interface, name) == (f"{LOGIND}.Manager", "PreparingForShutdown")
        states = json.loads((self._script.root / "units.json").read_text())
        self._going_down = self._going_down and "called off" not in states
        return self._going_down or "logind" in states.get("starting", ())

    @dbus.service.method(f"{LOGIND}.Manager", "", "a(ssssuu)")  # type: ignore[untyped-decorator]
    def ListInhibitors(self) -> list[tuple[object, ...]]:
        states = json.loads((self._script.root / "units.json").read_text())
        return [tuple(lock) for lock in states.get("locks", ())]

    @dbus.service.method(f"{LOGIND}.Manager", "t")  # type: ignore[untyped-decorator]
    def RebootWithFlags(self, flags: int) -> None:
        self._script.log("Reboot", flags=int(flags))
        refused = self._script.step("Reboot").get("refuse")
        if self.ListInhibitors() and flags == 1:
            refused = "Operation denied due to active block inhibitor"
        if refused:
            raise dbus.exceptions.DBusException(refused, name=f"{LOGIND}.OperationInProgress")
        self._going_down = True
        self.PrepareForShutdown(True)

    @dbus.service.signal(f"{LOGIND}.Manager", "b")  # type: ignore[untyped-decorator]
    def PrepareForShutdown(self, begins: bool) -> None:
        """Say that a shutdown was ordered."""


class Timedate(dbus.service.Object):  # type: ignore[misc]
    """Says whether the clock is synchronised: it is, unless ROOT/clock-is-free is there."""

    def __init__(self, connection: Any, script: Script) -> None:
        super().__init__(connection, "/org/freedesktop/timedate1")
        self._script = script

    @dbus.service.method(dbus.PROPERTIES_IFACE, "ss", "v")  # type: ignore[untyped-decorator]
    def Get(self, interface: str, name: str) -> bool:
        assert (interface, name) == (TIMEDATE, "NTPSynchronized")
        return not (self._script.root / "clock-is-free").exists()


class Supervisor:
    """Owns the names of systemd, logind and timedated on a bus, and answers when it is served."""

    def __init__(self, address: str, script: Script) -> None:
        self._glib = ctypes.CDLL("libglib-2.0.so.0")
        self._glib.g_main_context_iteration.argtypes = (ctypes.c_void_p, ctypes.c_int)
        self.connection = dbus.bus.BusConnection(address, mainloop=DBusGMainLoop())
        self.systemd = Systemd(self.connection, script)
        self._others = Logind(self.connection, script), Timedate(self.connection, script)
        for name in (SYSTEMD, LOGIND, TIMEDATE):
            self.connection.request_name(name)

    def serve(self) -> None:
        """Answer the calls that have arrived, end the jobs that are due, and wait a moment."""
        while self._glib.g_main_context_iteration(None, 0):
            pass
        self.systemd.end_jobs()
        self.systemd.tell_of_the_start()
        self.connection.flush()
        select.select([self.connection.get_unix_fd()], [], [], _TURN)


def main(address: str, root: Path) -> None:
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)
    supervisor = Supervisor(address, Script(root))
    (root / "calls.jsonl").touch()
    while True:
        supervisor.serve()


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]))
