"""The tour's node as a member of a cluster, with its real daemon, workers and commands.

Released versions run this file too, with their own code and test helpers. So it uses only what
they have had since 0.8.0.
"""

import io
import json
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from dataclasses import dataclass, field, replace
from email.utils import format_datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

from tests.bus.conftest import short_folder
from tests.fakes import kubelet, pki
from tests.fakes.apiserver import ApiServer
from tests.tour.node import SimulatedNode
from tests.unit.scenarios.node import OLD, furnish
from trialboot.cli import commands
from trialboot.cluster.api import ApiClient
from trialboot.cluster.read_node_and_pods import read_node_and_pods
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.sample.network_facts import Gateway, NodeSample, Sysctl
from trialboot.host.host import Host
from trialboot.workers import ask_fleet, fleet, node

NAMES: Final = ("a", "b", "c")
SETTINGS: Final = "prove.pings = false\nrehearsal.enabled = false\nverify.deadline_seconds = 60\n"
FAULTS: Final[dict[str, dict[str, Any]]] = {
    "no rule": {"rules": ()},
    "no forwarding": {"sysctls": (Sysctl(name="net.ipv4.ip_forward", value="0"),)},
    "unreadable": {"attachments": Unknown("the kernel does not answer")},
    "no gateway": {"gateways": (Gateway(link="eth0", address="10.0.0.1", answers=False),)},
}
"""These are harmless, stop the node's work, leave it unsure, and may lie outside it."""
_DAEMON: Final = ("org.trialboot1", "/org/trialboot1", "org.trialboot1.Manager")
_PACKAGES: Final = ("apparmor", "libc6", "sed", "systemd", "tzdata", "vim", "trialboot")
SPOOL: Final = "/var/lib/trialboot/spool"
_APT: Final = "/proc/8/stat"
_SAVED: Final = ("name", "clock", "boots_so_far", "packages", "sources", "faults", "offered")


@dataclass
class Member(SimulatedNode):
    """A node with a kubelet's credential for the fake API server."""

    server: ApiServer = field(kw_only=True)
    name: str = "a"
    sources: dict[str, str] = field(default_factory=lambda: {"libc6": "glibc"})
    faults: list[str] = field(default_factory=list)
    """Keys of `FAULTS`."""
    offered: dict[str, str] = field(default_factory=dict)
    """The versions that an upgrade would install."""
    verifies: bool = True
    """False while each verification is stopped before its verdict."""
    sets_date: bool = True
    """Whether the server's time follows this node's."""

    def wait(self, seconds: float, step: float = 60) -> None:
        """Let time pass in steps, and the daemon finish its work after each."""
        end = self.clock + seconds
        while self.clock < end:
            self._sleep(min(step, end - self.clock))
            quiet = 0
            while quiet < 2:
                starts = self._systemd.starts.total()
                self._ask_daemon(*_DAEMON, "Status")
                quiet = quiet + 1 if starts == self._systemd.starts.total() else 0

    def trialboot(self, line: str) -> tuple[int, str]:
        """Run a command, and return its exit code and what it has printed."""
        host = replace(self.host, call=self._call_from_command, sleep=self.wait)
        with redirect_stdout(io.StringIO()) as screen, redirect_stderr(screen):
            return commands.main(line.split(), host), screen.getvalue()

    def poll(self) -> None:
        """Have the daemon read the board now: `may-reboot` may answer from the last poll."""
        self._ask_daemon(*_DAEMON, "LookAtBoard")
        self.wait(1)

    def install(self, **versions: str) -> None:
        """Run apt, and wait for the verdict that follows."""
        self.run_apt("unattended-upgrade", versions)
        self.wait(120)

    def begin_apt(self) -> None:
        """Begin a package run, and let the daemon hear of it."""
        self.write(_APT, "8 (apt-get) S\n")
        self._leave_note("begin")
        self.wait(5)

    def end_apt(self) -> None:
        """End that run, whose packages must be written."""
        date = f"{self.host.now().astimezone():%Y-%m-%d  %H:%M:%S}"
        history = f"\nStart-Date: {date}\nCommandline: apt-get upgrade\nEnd-Date: {date}\n"
        self.write("/var/log/apt/history.log", history)
        self._leave_note("end")
        self.host.path(_APT).unlink()

    def _leave_note(self, event: str) -> None:
        fields = f"event={event}\nboot={self.boot}\nup={self.host.uptime()}\n"
        draft = self.write("/note", f"{fields}pid=9\nchain=8:apt-get\nend\n")
        self.date("/note", int(self.host.now().timestamp()))
        draft.rename(self.host.path(f"{SPOOL}/{event}.ev"))

    def write_packages(self) -> None:
        rows = (
            f"Package: {name}\nStatus: install ok installed\nArchitecture: amd64\n"
            f"Source: {self.sources.get(name, name)}\nVersion: {version}\n"
            for name, version in self.packages.items()
        )
        self.write("/var/lib/dpkg/status", "\n".join(rows))

    def save(self, folder: Path) -> None:
        """Copy the node and its cluster, as they are now, into a new folder."""
        folder.mkdir()
        _copy(self.root, folder / "root")
        own = {key: getattr(self, key) for key in _SAVED}
        saved = {"node": own, "kernel": self.grub.top, **self.describe_cluster()}
        (folder / "saved.json").write_text(json.dumps(saved))

    def describe_cluster(self) -> dict[str, Any]:
        """Return a copy of what the API server has, and its time."""
        cluster = self.server.cluster
        found = {"nodes": cluster.nodes, "board": cluster.board, "version": cluster.version}
        found["pods"] = cluster.pods.found
        return {**json.loads(json.dumps(found)), "date": self.server.date}

    def start_daemon(self) -> None:
        """Start the daemon anew in the running boot."""
        self.power.close()
        booted_at = self.clock - self.host.uptime()
        self._look()
        self.booted_at = booted_at
        self._sleep(0)

    def go_down(self) -> None:
        if self.boots_so_far:
            self.going_down = True
            self.power.close()
            with redirect_stdout(io.StringIO()):
                ask_fleet.work(self.host)
        super().go_down()

    def _sleep(self, seconds: float) -> None:
        super()._sleep(seconds)
        if self.sets_date:
            self.server.date = format_datetime(self.host.now(), usegmt=True)

    def _run(self, argv: Sequence[str], **options: object) -> str:
        if any("apt_simulation" in word for word in argv):
            return "".join(f"{name} {version}\n" for name, version in self.offered.items())
        if argv[-1] == "reboot.target":
            return "412 reboot.target start waiting\n" if self.going_down else ""
        return super()._run(argv, **options)

    def _sample(self, host: Host) -> NodeSample:
        sample = super()._sample(host)
        network = sample.network
        for fault in self.faults:
            network = replace(network, **FAULTS[fault])
        with ApiClient(host) as api:
            view = read_node_and_pods(api, self.name, self.boot)
        pods = tuple(replace(pod, has_sandbox=True) for pod in view.pods)  # as its processes show
        return replace(sample, network=network, cluster=replace(view, pods=pods))

    def _look(self) -> None:
        self.server.cluster.report_boot(self.name, self.boot)
        super()._look()
        self._systemd.workers["trialboot-fleet.service"] = partial(fleet.work, self.host)
        self._systemd.workers["trialboot-node.service"] = partial(node.work, self.host)
        vars(self._systemd)["perform"] = partial(self._perform_as_a_unit, self._systemd.perform)
        bus = self._supervisor.connection
        self.wait_until("the daemon", lambda _: bus.name_has_owner(_DAEMON[0]))

    def _perform_as_a_unit(self, perform: Callable[[Any], str], step: dict[str, Any]) -> str:
        if not self.verifies and step["work"] is self._systemd.workers["trialboot-verify.service"]:
            return "canceled"
        try:
            return perform(step)
        except TrialbootError:
            return "failed"

    def _call_from_command(self, *words: Any, **options: Any) -> Any:
        return (
            self._ask_daemon(*words) if words[0] == _DAEMON[0] else self._call(*words, **options)
        )

    def _ask_daemon(self, *words: Any) -> Any:
        """Call the daemon, and serve it until it answers. Raises `HostError`."""
        answers: list[Any] = []

        def keep(answer: object = None) -> None:
            answers.append(answer)

        self._supervisor.connection.call_async(*words[:4], None, words[4:], keep, keep)
        while not answers:
            self._supervisor.serve()
        if isinstance(answers[0], Exception):
            raise HostError(str(answers[0]))
        return answers[0]


def _copy(source: Path, target: Path) -> None:
    """Copy a folder with its hard links, which kept boot sets have."""
    subprocess.run(["/bin/cp", "-a", f"{source}/.", target], check=True)


def restore_cluster(server: ApiServer, saved: dict[str, Any]) -> None:
    """Give a server what `describe_cluster` has returned."""
    cluster = server.cluster
    cluster.nodes, cluster.board, server.date = saved["nodes"], saved["board"], saved["date"]
    cluster.pods.found = saved["pods"]
    cluster.version = max(cluster.version, saved["version"])


@contextmanager
def member(name: str = "a", *, saved: Path | None = None, mode: str = "armed") -> Iterator[Member]:
    """Start a node, in a cluster of its own that has a board: a new one, or one that was saved."""
    with ExitStack() as stack:
        keys = pki.make(stack.enter_context(short_folder()))
        keys.issue_node(name)
        server = stack.enter_context(ApiServer(keys))
        server.add_board({"budget": "1"})
        for each in NAMES:
            server.add_node(each)
        made = Member(stack.enter_context(short_folder()), server=server, name=name)
        stack.enter_context(made.power)
        if saved:
            _copy(saved / "root", made.root)
        kubelet.install(made.root, keys, server.url)
        if saved:
            found = json.loads((saved / "saved.json").read_text())
            vars(made).update(found["node"])
            made.grub.top = found["kernel"]
            restore_cluster(server, found)
        else:
            _install(made, mode)
        yield made


def _install(made: Member, mode: str) -> None:
    furnish(made, OLD)
    made.write("/sys/devices/sda/sda2/partition", "2\n")
    made.write("/units.json", "{}")
    for folder in ("/sys/fs/cgroup/system.slice/trialbootd.service", SPOOL):
        made.host.path(folder).mkdir(parents=True)
    made.packages |= dict.fromkeys(_PACKAGES, "1")
    made.write_packages()
    made.menu(OLD)
    made.configure(f'mode = "{mode}"\n{SETTINGS}')
    made.restart()
    made.wait(180)
