"""A stand-in for kured 1.23, driven by our values.

Its pods are real, with our init container. While a pod's main container runs, the stand-in does
for that node what kured would. Its period is shorter, and it releases its lock at once where kured
takes 30 to 90 seconds. After a failed drain it uncordons, whoever has cordoned. kured then asks
the same node again within seconds, so no other node gets the lock here before that answer.
"""

import signal
import time
from collections import Counter
from collections.abc import Generator, Sequence
from typing import Final, TypeAlias

from tests.fakes import kured as values
from tests.system.cluster.prometheus import Prometheus
from tests.system.cluster.running import Cluster
from tests.vm import command

_Loop: TypeAlias = Generator[None, None, None]
"""Yields whenever it waits, and goes on a second later."""

_POLL_SECONDS: Final = 60.0
_PERIOD_SECONDS: Final = 6.0
_DRAIN: Final = ("drain", "--ignore-daemonsets", "--force", "--delete-emptydir-data")


class Kured:
    """Runs on some nodes between `start` and `close`, while the cluster's time passes."""

    def __init__(self, cluster: Cluster, prometheus: Prometheus) -> None:
        self.window: set[str] = set()
        """The nodes for which the reboot window is open."""
        self.concurrency = 1
        self.drain_timeout: str = values.values()["configuration"]["drainTimeout"]
        self.given_up: list[str] = []
        """The nodes whose drains have failed."""
        self.lock: dict[str, bool] = {}
        """The nodes that hold the lock, and whether each was cordoned before."""
        self.wanted: Counter[str] = Counter()
        """How often each node's sentinel has said yes."""
        self.rebooted: list[str] = []
        self.uncordoned: list[str] = []
        """The nodes whose cordon was left for kured to remove."""
        self._cluster = cluster
        self._prometheus = prometheus
        self._loops: dict[str, _Loop] = {}

    def start(self, *names: str) -> None:
        """Start on these nodes, unless it runs there."""
        if not self._loops:
            self._cluster.each_second.append(self._step)
        for name in names:
            self._loops.setdefault(name, self._run_pod(name))

    def close(self) -> None:
        """Stop, and leave no node cordoned."""
        if self._loops:
            self._cluster.each_second.remove(self._step)
        for name, loop in self._loops.items():
            loop.close()
            self._release(name)

    def open_window(self, *names: str) -> None:
        self.start(*names)
        self.window.update(names)

    def reboot(self, name: str) -> None:
        """Open the window for one reboot of a node, and wait until it has booted."""
        node = self._cluster.nodes[name]
        before = node.boots
        self.open_window(name)
        self._cluster.wait(f"kured has rebooted {name}", lambda: node.boots > before)
        self.window.remove(name)

    def wait_until_unlocked(self) -> None:
        self._cluster.wait("kured's lock is free", lambda: not self.lock, timeout=400)

    def wait_for_sentinel(self, name: str) -> None:
        """Wait until a node wants a reboot, without waiting for the next poll."""
        machine = self._cluster.nodes[name].machine
        self._cluster.wait(
            f"{name} wants a reboot", lambda: machine.try_run(values.sentinel())[0] == 0
        )

    def _step(self) -> None:
        for loop in self._loops.values():
            next(loop, None)

    def _run_pod(self, name: str) -> _Loop:
        """Run both of kured's loops in each boot, once the init container has ended."""
        node, before = self._cluster.nodes[name], ""
        while True:
            while (container := self._container(name)) in {"", before}:
                yield
            assert node.state().get("phase") not in {"trial", "condemned"}, "kured starts early"
            before, boot = container, node.boots
            loops = (self._poll(name), self._reboot_when_wanted(name))
            try:
                while node.boots == boot:
                    for loop in loops:
                        next(loop, None)
                    yield
            finally:
                for loop in loops:
                    loop.close()

    def _poll(self, name: str) -> _Loop:
        """Run the sentinel for kured's metric, whatever the window, the alerts and the lock."""
        while True:
            yield from self._ask_sentinel(name)
            yield from _sleep(_POLL_SECONDS)

    def _reboot_when_wanted(self, name: str) -> _Loop:
        cluster = self._cluster
        while True:
            # After a failed reboot command kured exits, and its next run begins here.
            self._release(name)
            while not (yield from self._acquire(name)):
                yield from _sleep(_PERIOD_SECONDS if name in self.window else 0)
            if not (yield from self._drain(name)):
                continue
            cluster.note(f"{name} is drained")
            reboot = cluster.nodes[name].machine.words(values.reboot_command())
            # A signal comes from the shutdown.
            if (yield from self._run(name, reboot)) <= 0:
                cluster.note(f"{name}: a reboot is ordered")
                self.rebooted.append(name)
                return
            cluster.note(f"{name}: the reboot command has failed")

    def _drain(self, name: str) -> Generator[None, None, bool]:
        """Drain a node, again and again while it wants a reboot; return whether that worked."""
        cluster = self._cluster
        while True:
            cordon = {"spec": {"unschedulable": True}}
            cluster.patch(f"/api/v1/nodes/{name}?fieldManager=kured", cordon)
            drain = (*cluster.server.kubectl_words(), *_DRAIN, f"--timeout={self.drain_timeout}")
            if (yield from self._run(name, (*drain, name))) == 0:
                return True
            cluster.note(f"{name}: the drain has failed")
            self.given_up.append(name)
            cluster.uncordon(name)
            self.lock[name] = False
            if not (yield from self._is_due(name)):
                return False

    def _acquire(self, name: str) -> Generator[None, None, bool]:
        """Take the lock, if a reboot is due and the lock is free."""
        if not (yield from self._is_due(name)) or len(self.lock) >= self.concurrency:
            return False
        self.lock[name] = self._cluster.is_cordoned(name)
        return True

    def _is_due(self, name: str) -> Generator[None, None, bool]:
        """Return whether window, sentinel and alerts allow a reboot; kured asks in this order."""
        if name not in self.window or not (yield from self._ask_sentinel(name)):
            return False
        alerts = self._prometheus.query("ALERTS")
        if alerts is None or any(map(values.pauses_for, alerts)):
            self._cluster.note(f"{name}: kured pauses: {alerts or 'Prometheus does not answer'}")
            return False
        return True

    def _release(self, name: str) -> None:
        if name in self.lock and not self.lock.pop(name) and self._cluster.is_cordoned(name):
            self._cluster.uncordon(name)
            self.uncordoned.append(name)

    def _ask_sentinel(self, name: str) -> Generator[None, None, bool]:
        sentinel = self._cluster.nodes[name].machine.words(values.sentinel())
        is_wanted = (yield from self._run(name, sentinel)) == 0
        self.wanted[name] += is_wanted
        return is_wanted

    def _run(self, name: str, words: Sequence[str]) -> Generator[None, None, int]:
        """Run a command in the background, and return its exit code."""
        with command.start(words, self._cluster.folder / name / "kured.log") as process:
            try:
                while process.poll() is None:
                    # nsenter stops if the node shuts down under it, and would hold that up.
                    process.send_signal(signal.SIGCONT)
                    yield
            finally:
                process.kill()
        return process.returncode

    def _container(self, name: str) -> str:
        """Return the id of kured's container on a node; empty unless it is reported to run."""
        pods = self._cluster.pods(name)
        (pod,) = (pod for pod in pods if pod["metadata"]["name"].startswith("kured-"))
        (status,) = pod["status"]["containerStatuses"]
        return str(status["containerID"]) if "running" in status["state"] else ""


def _sleep(seconds: float) -> _Loop:
    end = time.monotonic() + seconds
    yield
    while time.monotonic() < end:
        yield
