"""Runs the real daemon and its workers on the scenario node of the tests, which is a folder.

Simulated: systemd (on a private bus), GRUB, apt, the clock, and what the kernel shows of the
network. The node has no API server, and sends no packet.
"""

import io
import json
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, redirect_stdout
from dataclasses import dataclass, field, replace
from datetime import timedelta
from functools import partial
from typing import Any, Final

from tests.bus import resident
from tests.bus.conftest import private_bus, short_folder
from tests.bus.supervisor import Script, Supervisor
from tests.unit.core.checks.samples import ETH0
from tests.unit.scenarios.node import ICE, OLD, furnish
from tests.unit.screens.life import Life
from tests.unit.screens.verdicts import CILIUM, HEALTHY
from trialboot.core.daemon_paths import SPOOL
from trialboot.core.menus.menu import BOOT_WORD
from trialboot.core.sample.network_facts import Cni, NodeSample
from trialboot.host.host import Host, utc_now
from trialboot.snapshot.how_boots_ended import UPTIMES
from trialboot.workers import pin, snapshot, take_turn, verify

BAD_FIRMWARE: Final = "ice 1.3.36.0"
"""The network card does not start with this one."""
_SETTINGS: Final = """\
mode = "armed"
node.enabled = false
prove.pings = false
rehearsal.enabled = false
"""
_PATIENCE: Final = 90.0
_QUIET: Final = 8.0
_WITHOUT_CARD: Final = replace(
    HEALTHY,
    links=tuple(link for link in HEALTHY.links if link != ETH0),
    attachments=tuple(one for one in HEALTHY.attachments if one.place != f"dev:{ETH0.name}"),
    routes=(),
    gateways=(),
)


@dataclass
class _Workers(Script):
    """Runs the product's own worker for each unit that has one here. Other units just succeed."""

    workers: dict[str, Callable[[], None]] = field(default_factory=dict)

    def step(self, unit: str) -> dict[str, Any]:
        self.starts[unit] += 1
        return {"work": self.workers.get(unit, lambda: None)}

    def perform(self, step: dict[str, Any]) -> str:
        with redirect_stdout(io.StringIO()):  # a worker's output belongs in the journal
            step["work"]()
        return "done"


@dataclass
class SimulatedNode(Life):
    """A node whose decisions are made by trialbootd, in a process of its own."""

    power: ExitStack = field(default_factory=ExitStack)
    """Ends the processes of the running boot."""
    booted_at: float = 0.0
    busy_at: float = 0.0
    firmware: str = ""
    """What the network card loaded in this boot."""

    @property
    def host(self) -> Host:
        return replace(super().host, now=lambda: utc_now() + timedelta(seconds=self.clock))

    def _sleep(self, seconds: float) -> None:
        self.clock += seconds
        self.write("/ahead", str(self.clock))
        self.write("/proc/uptime", f"{self.clock - self.booted_at:.2f} 0.00\n")

    def state(self) -> dict[str, Any]:
        """Return the daemon's state file; empty before it has written one."""
        file = self.root / "run/trialboot/state.json"
        return json.loads(file.read_text()) if file.exists() else {}

    @property
    def has_ordered_reboot(self) -> bool:
        return bool(self._systemd.starts["Reboot"])

    @property
    def is_idle(self) -> bool:
        """Whether the daemon has started no worker for longer than it delays a snapshot."""
        return self.clock - self.busy_at > _QUIET

    def wait_until(self, what: str, has_happened: Callable[[dict[str, Any]], object]) -> None:
        """Serve the daemon, with the clock running fast, until its state is as wanted."""
        end = time.monotonic() + _PATIENCE
        while not ((state := self.state()) and has_happened(state)):
            assert time.monotonic() < end, f"not seen: {what}\n{self._journal.read_text()}"
            answers, starts = [], self._systemd.starts.total()
            self._supervisor.connection.call_async(
                *("org.trialboot1", "/org/trialboot1", "org.trialboot1.Manager", "Status", "", ()),
                reply_handler=answers.append,
                error_handler=answers.append,
            )
            while not answers:
                self._supervisor.serve()
            if starts != self._systemd.starts.total():
                self.busy_at = self.clock
            elif state:
                self._sleep(0.5)

    def run_apt(self, command: str, versions: dict[str, str]) -> None:
        """Leave what apt leaves besides the packages' files: its lists, and the hook's notes."""
        self._sleep(300)
        self.packages |= versions
        self.write_packages()
        now = self.host.now()
        date = f"{now.astimezone():%Y-%m-%d  %H:%M:%S}"
        history = f"\nStart-Date: {date}\nCommandline: {command}\nEnd-Date: {date}\n"
        self.write("/var/log/apt/history.log", history)
        for number, event in enumerate(("begin", "end")):
            up = self.host.uptime() + number - 1
            note = f"event={event}\nboot={self.boot}\nup={up}\npid=9\nchain=8:apt-get\nend\n"
            draft = self.write("/note", note)
            self.date("/note", int(now.timestamp()))
            draft.rename(self.host.path(f"{SPOOL}/{number}.ev"))

    # --- the two ends of `restart`

    def go_down(self) -> None:
        self.going_down = True
        self.power.close()
        if self.boots_so_far:
            with redirect_stdout(io.StringIO()):
                take_turn.work(self.host)
            self.write(f"{UPTIMES}/{self.boot}.down", self.running_release())
            shutil.rmtree(self.root / "run/trialboot")

    def _look(self) -> None:
        """Start this boot's bus, systemd and daemon."""
        self.booted_at, self.firmware = self.clock, self._load_firmware()
        self._sleep(25)
        folder = self.power.enter_context(short_folder())
        self.power.enter_context(private_bus(folder))
        address = f"unix:path={folder / 'bus'}"
        workers = {
            "trialboot-snapshot.service": partial(snapshot.work, self.host),
            "trialboot-pin.service": partial(pin.work, self.host),
            "trialboot-verify.service": partial(verify.work, self.host, self._sample),
        }
        self._systemd = _Workers(self.root, workers=workers)
        self._supervisor = Supervisor(address, self._systemd)
        self.power.callback(self._supervisor.connection.close)
        self._journal = folder / "journal"
        with self._journal.open("w") as journal:
            daemon = subprocess.Popen(
                [sys.executable, resident.__file__, self.root, "--calendar"],
                env={**os.environ, "DBUS_SYSTEM_BUS_ADDRESS": address},
                stderr=journal,
            )
        self.power.enter_context(daemon)
        self.power.callback(daemon.kill)
        self.power.callback(self._stop_daemon_if_going_down, daemon)

    def _stop_daemon_if_going_down(self, daemon: "subprocess.Popen[bytes]") -> None:
        """Do as systemd does at a shutdown: cancel the workers, send SIGTERM, and wait."""
        if not self.going_down:
            return
        self._supervisor.systemd.queue_shutdown()
        daemon.terminate()
        end = time.monotonic() + _PATIENCE
        while daemon.poll() is None:
            assert time.monotonic() < end, f"the daemon stays\n{self._journal.read_text()}"
            self._supervisor.serve()

    def _load_firmware(self) -> str:
        """Read the card's firmware: from the kept tree, if the command line names one."""
        words = dict(w.partition("=")[::2] for w in self.host.read_text("/proc/cmdline").split())
        tree = f"/usr/lib/trialboot/kept/{words[BOOT_WORD]}" if BOOT_WORD in words else "/lib"
        return self.host.read_text(f"{tree}/firmware/{ICE}")

    def _sample(self, _host: Host) -> NodeSample:
        network = _WITHOUT_CARD if self.firmware == BAD_FIRMWARE else HEALTHY
        cni = Cni(configuration=None, agents=(CILIUM,))
        return NodeSample(network=network, cni=cni, modules=())


@contextmanager
def simulated_node() -> Iterator[SimulatedNode]:
    """Install an armed node with one kernel in a temporary folder, and switch it on."""
    with short_folder() as root, ExitStack() as power:
        node = SimulatedNode(root, power=power)
        furnish(node, OLD)
        node.write("/sys/devices/sda/sda2/partition", "2\n")
        node.write("/units.json", "{}")
        node.host.path("/sys/fs/cgroup/system.slice/trialbootd.service").mkdir(parents=True)
        node.host.path(SPOOL).mkdir(parents=True)
        node.packages["linux-firmware"] = "20260901"
        node.write_packages()
        node.menu(OLD)
        node.configure(_SETTINGS)
        node.restart()
        yield node
