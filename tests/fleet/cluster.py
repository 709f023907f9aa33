"""A simulated cluster that gets an update: who reboots its nodes, and how the update does."""

import random
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from tests.fakes import kubelet, pki
from tests.fakes.apiserver import ApiServer
from tests.fakes.kube_cluster import BOARD_PATH
from tests.fakes.pki import PKI
from tests.fleet.agenda import DAY, HOUR, MINUTE, Agenda
from tests.fleet.machine import UPDATE, Machine
from trialboot.cluster.api import Api
from trialboot.core.facts import Unknown
from trialboot.core.gate.board import Board, Candidate, Entry, Said
from trialboot.core.language import Word
from trialboot.core.trial.values import Choice
from trialboot.core.verify.verdict import Outcome
from trialboot.features.fleet.board_client import read_board, write_entry
from trialboot.features.fleet.rules.messages import parse_board


class Rebooter(Word):
    """Who reboots nodes."""

    KURED = "kured"
    """One after the other, as the recipe for kured has it."""
    HAND = "by hand"
    """Somebody reboots each node every two days, whatever it needs, but none during its trial."""
    NIGHTLY = "nightly"
    """unattended-upgrades at 02:00: all at once, where /run/reboot-required is there."""
    PLAY = "a play"
    """Every five minutes, each node where a reboot is of use and nothing speaks against it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Story:
    """What happens to a cluster."""

    rebooter: Rebooter
    days: float
    """When it ends, unless the update is everywhere before."""
    is_bad: bool = False
    """The update breaks the network of each node that boots it."""
    crashes_after: float = 0.0
    """Seconds of uptime after which the update panics, in each boot; 0: never."""
    hangs: bool = False
    """In place of that panic the node hangs for good."""
    soak: str = "30m"
    recalled_after: float = 0.0
    """Hours after the update came out at which the operator recalls it; 0: never."""
    nodes: int = 200
    cohorts: int = 1
    is_silent: bool = False
    """Who boots the bad update is never heard of again."""
    liars: int = 0
    """More nodes, which say that it is sound, and do nothing else."""
    away: tuple[tuple[float, float], ...] = ()
    """From when to when the API server is away, in hours since the update came out."""
    rest_hours: float = 1.0
    """Before the update comes out. In this time each node finds the board."""
    spread: float = 6.0
    """Hours after which all nodes have got the update."""
    spares: bool = True
    """Looks that change nothing are decided on the same board and counted, but not sent."""
    seed: int = 1

    @property
    def fails_late(self) -> bool:
        """Whether the story goes on after the update has been accepted everywhere."""
        return bool(self.crashes_after or self.recalled_after)


@dataclass(frozen=True, slots=True, kw_only=True)
class Result:
    tried: int
    """Nodes that have booted the update."""
    most_tried: int
    """The same, in the cohort with the most of them."""
    proven: int
    """Nodes on which it has become the known-good."""
    running: int
    """Nodes that run it at the end."""
    hours: float
    """From its release to the last of them."""
    requests: float
    """To the board, for each hour in which the update waited on a node."""
    writes: int
    idle: float
    """Reboots of a node into its known-good, although the update was there."""
    entries: int
    """On the board, at the end."""


def names_of(nodes: int) -> list[str]:
    return [f"worker-{number}" for number in range(1, nodes + 1)]


def make_keys(folder: Path, nodes: int) -> PKI:
    keys = pki.make(folder)
    for name in names_of(nodes):
        keys.issue_node(name, name=name)
    return keys


def play(story: Story, keys: PKI, folder: Path) -> Result:
    """Play a story on a cluster of its own, whose nodes are folders here."""
    with ApiServer(keys) as server:
        server.add_board({"soak": story.soak})
        return Cluster(story, keys, server, folder).run()


class Cluster:
    """The nodes, their board, and all that is random."""

    def __init__(self, story: Story, keys: PKI, server: ApiServer, folder: Path) -> None:
        self._story = story
        self._server = server
        self._agenda = Agenda()
        self._random = random.Random(story.seed)  # noqa: S311  it is no secret
        self._begin = story.rest_hours * HOUR
        self._is_away = False
        self._parsed = Board(rules=parse_board({}, "").rules, entries=(), version="")
        self._lock = ""
        """The node that kured reboots."""
        self._got: dict[str, float] = {}
        self._proven: dict[str, float] = {}
        self._tried: Counter[str] = Counter()
        self._rested: set[str] = set()
        """Nodes that run, and whose boot has a verdict."""
        self._idle = 0
        names = names_of(story.nodes + story.liars)
        honest, liars = names[: story.nodes], names[story.nodes :]
        self._cohorts = {name: f"cohort {n % story.cohorts}" for n, name in enumerate(honest)}
        for name in honest:
            server.add_node(name)
        self.machines = {
            name: Machine(
                folder / name,
                name,
                self._agenda,
                like=like,
                server=(keys, server.url),
                read_board=self._read_board,
                reboot=partial(self._soon, 1, 1, partial(self._reboot, name)),
            )
            for name, like in self._cohorts.items()
        }
        for name in honest:
            self._soon(90, 240, partial(self._judge, name, Outcome.SOUND))
        self._agenda.after(self._begin, lambda: [self._lie(keys, folder, name) for name in liars])
        for begin, end in story.away:
            self._agenda.after(self._begin + begin * HOUR, partial(self._go_away, is_away=True))
            self._agenda.after(self._begin + end * HOUR, partial(self._go_away, is_away=False))

    def rest(self) -> None:
        """Let the time pass until the update comes out."""
        self._agenda.run(self._begin, lambda: False)

    def run(self) -> Result:
        """Let the update come out, and the story end."""
        self.rest()
        before, spared = len(self._server.log), self._spared()
        for name in self.machines:
            self._soon(0, self._story.spread * HOUR, partial(self._update, name))
        if self._story.rebooter is Rebooter.NIGHTLY:
            self._agenda.after(DAY + 2 * HOUR, self._reboot_by_night)
        elif self._story.rebooter is Rebooter.PLAY:
            self._agenda.after(self._story.spread * HOUR, self._play)
        end = self._begin + self._story.days * DAY
        if hours := self._story.recalled_after:
            recall = {"recall": UPDATE[0].partition(" #")[0]}
            self._agenda.after(hours * HOUR, partial(self._server.change_board, recall))
        self._agenda.run(end, lambda: not self._story.fails_late and self._is_everywhere())
        sent = [request for request in self._server.log[before:] if request.path == BOARD_PATH]
        now = self._agenda.seconds
        waited = sum(self._proven.get(name, now) - got for name, got in self._got.items())
        return Result(
            tried=sum(self._tried.values()),
            most_tried=max(self._tried.values(), default=0),
            proven=len(self._proven),
            running=sum(each.running == each.new for each in self.machines.values()),
            hours=(max(self._proven.values(), default=self._begin) - self._begin) / HOUR,
            requests=(len(sent) + self._spared() - spared) * HOUR / waited,
            writes=sum(request.method != "GET" for request in sent),
            idle=self._idle / len(self.machines),
            entries=len(parse_board(self._server.board, "").entries),
        )

    def _is_everywhere(self) -> bool:
        return len(self._proven) == len(self.machines)

    def _spared(self) -> int:
        return sum(machine.count_spared() for machine in self.machines.values())

    def _soon(self, least: float, most: float, call: Callable[[], object]) -> None:
        self._agenda.after(self._random.uniform(least, most), call)

    # --- the board ------------------------------------------------------------------------------

    def _read_board(self) -> Board | Unknown | None:
        """Return the board, parsed once for each version; None where each look must be sent."""
        if not self._story.spares:
            return None
        if self._is_away:
            return Unknown("the API server is away")
        board = self._server.cluster.board
        version = board["metadata"]["resourceVersion"] if board else ""
        if self._parsed.version != version:
            self._parsed = parse_board(self._server.board, version)
        return self._parsed

    def _go_away(self, *, is_away: bool) -> None:
        self._is_away = is_away
        if is_away:
            self._server.refuse_connections()
        else:
            self._server.accept_connections()

    def _lie(self, keys: PKI, folder: Path, name: str) -> None:
        """Say that the update was proven long ago."""
        host = kubelet.install(folder / name, keys, self._server.url, name=name)
        candidate = Candidate(parts=UPDATE, like="cohort 0")
        entry = Entry(node=name, said=Said.SOUND, at="2026-01-01T00:00:00Z", candidate=candidate)
        with Api(host) as api:
            board = read_board(api)
            assert board is not None
            write_entry(api, board, name, entry)

    # --- a node ---------------------------------------------------------------------------------

    def _update(self, name: str) -> None:
        self._got[name] = self._agenda.seconds
        self.machines[name].gets_packages()
        match self._story.rebooter:
            case Rebooter.KURED:
                self._soon(0, HOUR, partial(self._ask_sentinel, name))
            case Rebooter.HAND:
                self._reboot_some_day(name)
            case Rebooter.NIGHTLY | Rebooter.PLAY:
                return  # they reboot many nodes at once

    def _reboot(self, name: str) -> Choice:
        """Reboot a node; return what it boots then, which it decides by itself."""
        self._rested.discard(name)
        boots = self.machines[name].goes_down()
        self._soon(2 * MINUTE, 6 * MINUTE, partial(self._come_up, name, boots))
        return boots

    def _come_up(self, name: str, boots: Choice) -> None:
        machine = self.machines[name]
        is_trial = boots == machine.new and name not in self._proven
        if is_trial:
            self._tried[self._cohorts[name]] += 1
        if is_trial and self._story.is_silent:
            return
        machine.starts(boots)
        if machine.is_going_back:
            return
        if is_trial and self._story.is_bad:
            self._soon(MINUTE, 10 * MINUTE, partial(self._judge, name, Outcome.WORSE))
        else:
            self._soon(90, 240, partial(self._judge, name, Outcome.SOUND))
        if boots == machine.new and self._story.crashes_after:
            self._agenda.after(self._story.crashes_after, partial(self._crash, name, machine.boot))
        if self._lock == name:
            self._soon(MINUTE, MINUTE, partial(self._start_kured, name))

    def _crash(self, name: str, boot: str) -> None:
        machine = self.machines[name]
        if machine.boot != boot or name not in self._rested:
            return
        self._rested.discard(name)
        if self._story.hangs:
            machine.hangs()
        else:
            self._soon(2 * MINUTE, 6 * MINUTE, partial(self._come_up, name, machine.panics()))

    def _judge(self, name: str, outcome: Outcome) -> None:
        machine = self.machines[name]
        machine.is_judged(outcome)
        if outcome is not Outcome.SOUND:
            return
        self._rested.add(name)
        if machine.is_proven:
            self._proven.setdefault(name, self._agenda.seconds)

    def _reboot_at_rest(self, name: str) -> None:
        """Reboot a node that needs it or not, but not one that is on trial or down."""
        if name in self._rested:
            self._idle += self._reboot(name) == self.machines[name].old

    # --- who reboots it -------------------------------------------------------------------------

    def _is_wanted(self, name: str) -> bool:
        """Answer whether a reboot is of use, and nothing speaks against it."""
        machine = self.machines[name]
        return name in self._rested and machine.boots_another() and machine.may_reboot()

    def _ask_sentinel(self, name: str) -> None:
        if self._is_wanted(name) and not self._lock:
            self._lock = name
            self._soon(MINUTE, 5 * MINUTE, partial(self._reboot_at_rest, name))
        if name not in self._proven or self._story.recalled_after:
            self._soon(HOUR / 2, 1.5 * HOUR, partial(self._ask_sentinel, name))

    def _start_kured(self, name: str) -> None:
        """Start kured's pod on a node that it has rebooted; it passes the lock on."""
        if self.machines[name].has_ended_trial():
            self._lock = ""
        else:
            self._soon(MINUTE, MINUTE, partial(self._start_kured, name))

    def _reboot_some_day(self, name: str) -> None:
        def reboot() -> None:
            self._reboot_at_rest(name)
            self._reboot_some_day(name)

        if name not in self._proven:
            self._agenda.after(self._random.expovariate(1 / (2 * DAY)), reboot)

    def _reboot_by_night(self) -> None:
        for name, machine in self.machines.items():
            if machine.is_reboot_required():
                self._soon(0, 20, partial(self._reboot_at_rest, name))
        self._agenda.after(DAY, self._reboot_by_night)

    def _play(self) -> None:
        for name in filter(self._is_wanted, self.machines):
            self._reboot_at_rest(name)
        self._agenda.after(5 * MINUTE, self._play)
