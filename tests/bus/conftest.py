"""A private bus with a systemd and a logind by script, and the real daemon as a child."""

import json
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, TypeVar

import pytest

from tests.unit.core.checks.samples import boot_set
from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.errors import HostError
from trialboot.core.protection.protection_level import Protection
from trialboot.core.record_codec import to_json_value
from trialboot.core.status_enums import Outcome, ProtectionLevel
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.verdict import Verdict
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import next_and_past_boot_records, trial_records, verdict_records
from trialboot.records.worker_trouble import Trouble, worker_trouble_record

HERE: Final = Path(__file__).parent
BOOT: Final = BootId("boot-now")
AT: Final = "2026-01-01T00:00:00Z"
SNAPSHOT, VERIFY, PIN, NODE, RENDER, KEEP_OBJECTS = (
    f"trialboot-{name}.service"
    for name in ("snapshot", "verify", "pin", "node", "render", "keep-objects")
)
GOOD, NEW, OLDER = (
    BootSetWithEntry(entry=EntryId(f"entry-{name}"), boot_set=boot_set(name))
    for name in ("good", "new", "older")
)
APT: Final = 777
"""A process that was started before any note of a package hook."""
ARMED: Final = 'mode = "armed"\nnode.enabled = false\n'
OBSERVE: Final = 'mode = "observe"\nnode.enabled = false\n'
_PATIENCE: Final = 15.0
_T = TypeVar("_T")

_BUS: Final = """\
<!DOCTYPE busconfig PUBLIC "-//freedesktop//DTD D-Bus Bus Configuration 1.0//EN"
 "http://www.freedesktop.org/standards/dbus/1.0/busconfig.dtd">
<busconfig><type>system</type><listen>unix:path={socket}</listen>
<policy context="default"><allow user="*"/><allow own="*"/>
<allow send_destination="*" eavesdrop="true"/>
<allow send_type="method_call"/><allow send_type="signal"/>
<allow receive_type="method_call"/><allow receive_type="signal"/>
<allow receive_type="error"/><allow receive_type="method_return"/></policy></busconfig>
"""


def wait_for(what: str, look: Callable[[], _T | None]) -> _T:
    """Look until there is something to see."""
    end = time.monotonic() + _PATIENCE
    while time.monotonic() < end:
        with suppress(OSError, ValueError):  # files come and go meanwhile
            found = look()
            if found:
                return found
        time.sleep(0.02)
    raise AssertionError(f"waited {_PATIENCE:.0f} s for {what}")


def record(value: object) -> str:
    """Give a record as the workers leave it."""
    return json.dumps({"format": records.FORMAT, "value": to_json_value(value)})


def next_boot(
    running: BootSetWithEntry | Unknown = GOOD,
    wanted: BootSetWithEntry | Unknown = GOOD,
    *,
    once: bool = False,
    **more: Any,
) -> dict[str, Any]:
    """Script a snapshot worker that sees this."""
    seen = NextBoot(
        taken_at=AT,
        boot=BOOT,
        running=running,
        wanted=wanted,
        next_entry=EntryId("entry-good"),
        once_pending=once,
        protection=Protection(level=ProtectionLevel.FULL),
        **{"changes": (), "sentence": "The next boot changes nothing.", **more},
    )
    return {"files": {next_and_past_boot_records.NEXT_BOOT: record(seen)}}


def judgement(outcome: Outcome, *reasons: str) -> dict[str, Any]:
    """Script a verify worker that judges so."""
    verdict = Verdict(outcome=outcome, reasons=reasons or (f"because {outcome}",))
    return {
        "files": {verdict_records.JUDGEMENT: record(Judgement(boot=BOOT, at=AT, verdict=verdict))},
    }


def failing(
    worker: str, why: str, kind: str = "LoaderError", *, place: str = "", lacks: int = 0
) -> dict[str, Any]:
    """Script a worker that leaves why it failed."""
    trouble = Trouble(kind=kind, why=why, place=place, lacks=lacks)
    return {"files": {worker_trouble_record(worker): record(trouble)}, "result": "failed"}


@dataclass
class Machine:
    """A host with its private bus, its script, and its daemon."""

    root: Path
    address: str
    notify: socket.socket
    bus_daemon: subprocess.Popen[bytes]
    daemons: list[subprocess.Popen[str]] = field(default_factory=list)
    said: dict[int, Path] = field(default_factory=dict)
    told: list[str] = field(default_factory=list)

    @property
    def host(self) -> Host:
        return Host(root=self.root)

    def write(self, path: str, text: str) -> None:
        place = self.root / path.lstrip("/")
        place.parent.mkdir(parents=True, exist_ok=True)
        draft = place.with_name(f".{place.name}.test")
        draft.write_text(text, encoding="utf-8")
        draft.replace(place)

    def script(self, **units: list[dict[str, Any]]) -> None:
        """Say what the starts of units do from now on; `snapshot`, `verify`, `Reboot`, ..."""
        known = json.loads((self.root / "script.json").read_text())
        for unit, steps in units.items():
            known[unit if unit == "Reboot" else f"trialboot-{unit}.service"] = steps
        self.write("/script.json", json.dumps(known))

    def remembers(self, decision: Decision) -> None:
        trial_records.save_decision(self.host, decision)

    def configure(self, text: str) -> None:
        self.write("/etc/trialboot/trialboot.toml", text)

    def start(self) -> subprocess.Popen[str]:
        said = self.root / f"said-{len(self.daemons)}"
        with said.open("w") as file:
            daemon = subprocess.Popen(
                [sys.executable, HERE / "resident.py", self.root],
                env=self._environment(),
                stderr=file,
                text=True,
            )
        self.daemons.append(daemon)
        self.said[daemon.pid] = said
        return daemon

    def _environment(self) -> dict[str, str]:
        return {
            **os.environ,
            "PYTHONPATH": os.pathsep.join(sys.path),
            "DBUS_SYSTEM_BUS_ADDRESS": self.address,
            "NOTIFY_SOCKET": str(self.root / "notify"),
        }

    def runs(self) -> subprocess.Popen[str]:
        """Start the daemon and wait until it has judged this boot and come to rest."""
        daemon = self.start()
        wait_for("the first verdict", lambda: self.state()["verdict"])
        self.rests()
        return daemon

    def runs_until(self, unit: str) -> subprocess.Popen[str]:
        """Start the daemon and wait until it has started this unit."""
        daemon = self.start()
        wait_for(unit, lambda: self.starts(unit))
        return daemon

    def rests(self) -> None:
        """Wait until nothing more is asked of systemd for a while."""

        def quiet() -> bool:
            self.heard()
            before = len(self.calls())
            for _ in range(2):  # on a busy machine the daemon takes longer to answer, and to act
                time.sleep(0.2)
                with suppress(HostError):  # it may have ended
                    self.ask("Status")
            return len(self.calls()) == before

        wait_for("rest", quiet)

    def ends(self, daemon: subprocess.Popen[str]) -> tuple[int, str]:
        code = daemon.wait(_PATIENCE)
        return code, self.said[daemon.pid].read_text()

    def ask(self, member: str, *arguments: str | list[str]) -> Any:
        """Call a method of the daemon."""
        return self._call("org.trialboot1", "/org/trialboot1", member, *arguments)

    def restart(self, unit: str) -> None:
        """Have somebody else start a unit, as an upgrade of its package does."""
        systemd = "org.freedesktop.systemd1"
        self._call(systemd, "/org/freedesktop/systemd1", "StartUnit", unit, "replace")

    def _call(self, name: str, path: str, member: str, *arguments: str | list[str]) -> Any:
        import dbus  # noqa: PLC0415  only here: what has no bus is skipped before

        connection = dbus.bus.BusConnection(self.address)
        try:
            target = connection.get_object(name, path, introspect=False)
            call = target.get_dbus_method(member, f"{name}.Manager")
            return call(*arguments, timeout=_PATIENCE)
        except dbus.exceptions.DBusException as error:
            raise HostError(f"{member}: {error.get_dbus_message()}") from error
        finally:
            connection.close()

    def later(self, seconds: float) -> None:
        """Let the daemon's clock run ahead, and wake it."""
        self.write("/ahead", str(float((self.root / "ahead").read_text()) + seconds))
        self.ask("Status")

    def passes(self, seconds: float) -> None:
        """Let the daemon's clock run ahead, and wait until all that follows is done."""
        self.later(seconds)
        self.rests()

    def kill(self, daemon: subprocess.Popen[str]) -> None:
        daemon.kill()
        daemon.wait()

    def state(self) -> dict[str, Any]:
        self.heard()
        found: dict[str, Any] = json.loads((self.root / "run/trialboot/state.json").read_text())
        return found

    def decision(self) -> Decision:
        found = trial_records.read_decision(self.host)  # it changes nothing beside the daemon
        assert isinstance(found, Decision)
        return found

    def calls(self) -> list[dict[str, Any]]:
        self.heard()  # as a supervisor does: the daemon waits for it after ten messages
        # A line that is still being written has no end yet.
        lines, _, _ = (self.root / "calls.jsonl").read_text().rpartition("\n")
        return [json.loads(line) for line in lines.splitlines()]

    def starts(self, unit: str) -> list[dict[str, Any]]:
        """Give the starts of a unit, each with the decision that was on disk then."""
        return [call for call in self.calls() if call.get("unit") == unit]

    def reboots(self) -> list[dict[str, Any]]:
        return [call for call in self.calls() if call["call"] == "Reboot"]

    def heard(self) -> list[str]:
        """Give what the supervisor was told so far."""
        with suppress(BlockingIOError):
            while True:
                self.told.append(self.notify.recv(4096).decode())
        return self.told


@contextmanager
def short_folder() -> Iterator[Path]:
    """Give a short path that other users may enter: sockets need both."""
    made = Path(tempfile.mkdtemp(prefix="trialboot-"))
    made.chmod(0o755)
    yield made
    shutil.rmtree(made)


@pytest.fixture(scope="module")
def member_environment() -> Iterator[None]:
    """Let the tests' own process run the nodes of `cluster_member.py`."""
    _skip_without_bus()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(os, "geteuid", lambda: 0)  # each host is a folder
        patch.setenv("PYTHONPATH", str(Path(__file__).parents[2] / "agent"))  # for the daemon
        yield


def _skip_without_bus() -> None:
    for program in ("dbus-daemon", "setpriv"):
        if not shutil.which(program):
            pytest.skip(f"no {program} here")
    pytest.importorskip("dbus")


@pytest.fixture
def folder() -> Iterator[Path]:
    with short_folder() as made:
        yield made


@pytest.fixture
def bus_daemon(folder: Path) -> Iterator[subprocess.Popen[bytes]]:
    _skip_without_bus()
    with private_bus(folder) as daemon:
        yield daemon


@contextmanager
def private_bus(folder: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Run a bus of its own, with its socket in the folder."""
    (folder / "bus.conf").write_text(_BUS.format(socket=folder / "bus"))
    argv = ["setpriv", "--pdeathsig", "KILL", "dbus-daemon", "--nofork", "--nopidfile"]
    with (folder / "bus.log").open("w") as log:
        daemon = subprocess.Popen([*argv, f"--config-file={folder / 'bus.conf'}"], stderr=log)
    try:
        wait_for("the bus", lambda: _is_listening(folder / "bus"))
        yield daemon
    finally:
        daemon.kill()
        daemon.wait()


def _is_listening(path: Path) -> bool:
    """Connect to a socket, whose file is there before its owner listens. Raises `OSError`."""
    with socket.socket(socket.AF_UNIX) as probe:
        probe.connect(str(path))
    return True


@pytest.fixture
def machine(folder: Path, bus_daemon: subprocess.Popen[bytes]) -> Iterator[Machine]:
    with new_machine(folder, bus_daemon) as made:
        yield made


@contextmanager
def new_machine(folder: Path, bus_daemon: subprocess.Popen[bytes]) -> Iterator[Machine]:
    """Make a host on a private bus, with the script that plays its systemd and its logind."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as notify:
        notify.bind(str(folder / "notify"))
        made = Machine(folder, f"unix:path={folder / 'bus'}", notify, bus_daemon)
        made.write("/proc/sys/kernel/random/boot_id", f"{BOOT}\n")
        made.write("/proc/uptime", "500.00 900.00\n")
        made.write(f"/proc/{APT}/stat", f"{APT} (apt-get) S {'0 ' * 18}1000 0\n")
        made.write("/ahead", "0")
        made.write("/units.json", "{}")
        made.write("/script.json", "{}")
        for place in ("run/trialboot", "var/lib/trialboot/spool"):
            (folder / place).mkdir(parents=True)
        made.configure(ARMED)
        made.script(snapshot=[next_boot()], verify=[judgement(Outcome.SOUND)])
        systemd = subprocess.Popen(
            [sys.executable, HERE / "supervisor.py", made.address, folder], env=made._environment()
        )
        wait_for("systemd", (folder / "calls.jsonl").exists)
        yield made
        for daemon in made.daemons:
            made.kill(daemon)
        systemd.kill()
        systemd.wait()
