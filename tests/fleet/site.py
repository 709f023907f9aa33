"""The world around simulated nodes: their power, their kernels, their faults and their pods."""

import random
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from math import ceil, inf
from typing import Final

from tests.fleet import verdicts
from tests.fleet.agenda import DAY, HOUR, MINUTE, Agenda
from tests.fleet.faults import UNDER_CORDON, Fault, Scene
from tests.fleet.member import Api, Member
from tests.fleet.node import Node
from tests.unit.core.trial.samples import choice
from trialboot.core.trial.boot_end import Ending
from trialboot.core.trial.values import AT_REST, Choice
from trialboot.core.words import Outcome, Phase
from trialboot.features.fleet.rules.soak import SoakObservation

REPEAT: Final = 10 * MINUTE
"""Seconds between two verifications. Only those after a change are played."""
_NOT_READY_AFTER: Final = 50.0
_STEP, _LONGEST = 3 * MINUTE, 30 * MINUTE
"""A fault ends at a multiple of the first within a verification, which is below the second."""


@dataclass(eq=False)
class Update:
    """A kernel, and what has become of it."""

    number: int
    fault: Fault | None = None
    firmware: int = 0
    """The version of a firmware file that it is installed with."""
    ends_after: float = 0.0
    """The uptime at which it hangs or panics; 0: never."""
    at: float = 0.0
    trials: list["Host"] = field(default_factory=list)
    most_at_once: int = 0
    accidents: list[str] = field(default_factory=list)

    @property
    def parts(self) -> tuple[str, ...]:
        return f"firmware ice.pkg {self.firmware:012}", f"kernel 6.12.{self.number} #1 SMP"


@dataclass(eq=False, kw_only=True)
class Host:
    """What is true of a node, whatever trialboot believes."""

    name: str
    is_server: bool
    runs: Update
    proven: Update
    """The update that it ran when it was last at rest."""
    node: Node = field(init=False)
    menu: dict[str, Update] = field(default_factory=dict)
    faults: dict[Fault, float] = field(default_factory=dict)
    """When each fault ends."""
    learned: verdicts.Learned = ()
    judged_on: tuple[Update | None, Update | None] = (None, None)
    """The last two kernels that came up."""
    is_up: bool = False
    is_drained: bool = False
    load: int = 1
    """How many pods of each application it has."""
    loaded_at: float = -DAY
    epoch: int = 0
    """Grows when it goes down, which cancels what it was about to do."""
    is_verifying: bool = False

    @property
    def is_at_rest(self) -> bool:
        trial = self.node.trial
        return self.is_up and trial.phase in AT_REST and trial.judged is not None

    @property
    def is_in_service(self) -> bool:
        return self.is_up and not self.is_drained and not self.node.trial.cordon


class Site:
    """The hosts of one cluster, and all that is random."""

    def __init__(self, seed: int) -> None:
        self.agenda = Agenda()
        self.random = random.Random(seed)  # noqa: S311  it is no secret
        self.hosts: list[Host] = []
        self.servers: list[Host] = []
        self.updates = [Update(0)]
        self.api = Api(self._on_write, self._is_api_away)
        self.away_until = 0.0
        """The API server does not answer before this time."""
        self.on_change: list[Callable[[Host | None], None]] = []
        """Called after a change of a host, or with None after one of the board."""
        self.on_trial: Callable[[Host], None] = lambda _: None
        self.on_boot: Callable[[Host], None] = lambda _: None
        self.idle_reboots = 0
        self.overlaps = 0
        """How often a server was rebooted while another was not back."""
        self.log: list[tuple[float, str, str]] = []
        self._trying: set[Host] = set()
        self._pending_load = 0
        self._count = 0

    def soon(self, least: float, most: float, call: Callable[[], object]) -> None:
        self.agenda.after(self.random.uniform(least, most), call)

    def in_this_boot(self, host: Host, seconds: float, call: Callable[[], object]) -> None:
        """Call something later, unless the host goes down before."""
        epoch = host.epoch
        self.agenda.after(seconds, lambda: host.epoch == epoch and call())

    def note(self, name: str, text: str) -> None:
        self.log.append((self.agenda.seconds, name, text))

    def trace(self, since: float = 0.0, until: float = inf) -> str:
        """Return what has happened between two times, with the day and the hour."""
        return "\n".join(
            f"{at // DAY:3.0f} {at % DAY // HOUR:02.0f}:{at % HOUR // MINUTE:02.0f} {name}: {text}"
            for at, name, text in self.log
            if since <= at <= until
        )

    def changed(self, host: Host | None) -> None:
        for call in self.on_change:
            call(host)

    def _on_write(self, name: str, text: str) -> None:
        self.note(name, f"writes {text}")
        self.changed(None)

    def _publish_nodes(self, host: Host) -> None:
        self.api.ready[host.name] = host.is_up
        if host not in self.hosts:
            del self.api.ready[host.name]
        self.api.servers = frozenset(server.name for server in self.servers)
        self.api.refused.clear()

    def _is_api_away(self) -> bool:
        up = sum(server.is_up for server in self.servers)
        return self.agenda.seconds < self.away_until or 0 < len(self.servers) >= 2 * up

    # --- hosts and updates ----------------------------------------------------------------------

    def add_host(self, image: Update, like: str, *, is_server: bool = False) -> Host:
        self._count += 1
        name = f"worker-{self._count}"
        host = Host(name=name, is_server=is_server, runs=image, proven=image)
        go_back = partial(self.in_this_boot, host, 1, partial(self.reboot, host))
        host.node = self.make_node(host, like, go_back)
        self.hosts.append(host)
        self.servers += [host] if is_server else []
        self.agenda.after(0, partial(self._come_up, host, self._unpack(host, image)))
        return host

    def make_node(self, host: Host, like: str, go_back: Callable[[], None]) -> Node:
        return Member(
            host.name,
            self.agenda,
            like=like,
            reboot=go_back,
            api=self.api,
            is_server=host.is_server,
            observe=partial(self._observe_soak, host),
        )

    def replace_host(self, host: Host, image: Update) -> None:
        """Delete a host and its Node, as a controller does, and start a new one."""
        self.note(host.name, "is deleted")
        self.drain(host)
        self.hang(host)
        self._trying.discard(host)
        self.hosts.remove(host)
        self.servers = [server for server in self.servers if server is not host]
        self._publish_nodes(host)
        self.changed(host)
        new = self.add_host(image, host.node.like, is_server=host.is_server)
        new.load = 0
        self.agenda.after(HOUR, partial(self.install, new))

    def release(self, update: Update, spread: float) -> None:
        """Publish an update, which each host installs within `spread` seconds."""
        update.at = self.agenda.seconds
        self.updates.append(update)
        self.note("cluster", f"kernel {update.number} comes out: {update.fault or 'good'}")
        for host in self.hosts:
            self.soon(0, spread, partial(self.install, host))

    def install(self, host: Host) -> None:
        if host.is_up and not host.is_verifying and not host.node.is_going_back:
            self._unpack(host, self.updates[-1])
            self.changed(host)
        elif host in self.hosts:
            self.agenda.after(HOUR, partial(self.install, host))

    def _unpack(self, host: Host, update: Update) -> Choice:
        wanted = choice(f"{update.number}-{host.name}")  # each host builds its own initrd
        host.menu[wanted.entry] = update
        host.node.installs(wanted, update.parts)
        return wanted

    # --- power ----------------------------------------------------------------------------------

    def reboot_at_rest(self, host: Host) -> None:
        """Reboot a host for an update, unless it is on trial or down."""
        if host.is_at_rest:
            self.overlaps += host.is_server and not all(one.is_at_rest for one in self.servers)
            self.idle_reboots += self.reboot(host) != host.node.wanted

    def reboot(self, host: Host) -> Choice:
        boots = host.node.goes_down()
        self._restart(host, boots)
        return boots

    def reset(self, host: Host, how: Ending = Ending.UNKNOWN) -> None:
        """End a boot without a shutdown; by default as a power cut does."""
        if host.is_up:
            self._restart(host, host.node.panics(how))

    def hang(self, host: Host) -> None:
        host.node.hangs()
        host.is_up = host.is_verifying = False
        host.epoch += 1
        host.faults.pop(Fault.LOCKUP, None)
        self.agenda.after(_NOT_READY_AFTER, partial(self._publish_nodes, host))
        self.changed(host)

    def _restart(self, host: Host, boots: Choice) -> None:
        self.hang(host)
        update = host.menu[boots.entry]
        self.note(host.name, f"reboots into kernel {update.number}")
        self._trying.discard(host)
        if host.node.trial.phase is Phase.ARMED and boots == host.node.wanted:
            self._trying.add(host)
            update.trials.append(host)
            at_once = sum(one.menu[one.node.wanted.entry] is update for one in self._trying)
            update.most_at_once = max(update.most_at_once, at_once)
        seconds = self.random.uniform(2 * MINUTE, 6 * MINUTE)
        self.in_this_boot(host, seconds, partial(self._come_up, host, boots))

    def _come_up(self, host: Host, boots: Choice) -> None:
        host.runs = host.menu[boots.entry]
        if host.runs.fault is Fault.PANIC:
            self._restart(host, host.node.fails_to_start(boots, Ending.PANIC))
            return
        if host in self._trying:
            self.on_trial(host)
        if host.runs.fault is Fault.KILLS:
            return
        previous, last = host.judged_on
        host.learned = verdicts.after_reboot(
            host.learned, is_same=host.runs is last, is_previous=host.runs is previous
        )
        host.is_up, host.judged_on = True, (previous if host.runs is last else last, host.runs)
        self._publish_nodes(host)
        host.node.starts(boots)
        self.on_boot(host)
        self.changed(host)
        self.in_this_boot(host, 30, partial(self._verify, host))

    # --- faults and verdicts --------------------------------------------------------------------

    def afflict(self, host: Host, fault: Fault, seconds: float) -> None:
        host.faults[fault] = self.agenda.seconds + seconds
        self._stir(host)
        self.agenda.after(seconds, partial(self._stir, host))

    def scene(self, host: Host) -> Scene:
        now, is_cordoned = self.agenda.seconds, not host.is_in_service
        faults = {fault for fault, end in host.faults.items() if end > now}
        faults |= {host.runs.fault} if host.runs.fault else set()
        return Scene(
            faults=frozenset(faults if is_cordoned else faults - UNDER_CORDON),
            is_cordoned=is_cordoned,
            has_load=host.load > 0,
            has_peers=len(self.hosts) > 1,
        )

    def _stir(self, host: Host) -> None:
        """Play the next poll and the next verification of a host on which something is new."""
        if host.is_up:
            host.node.wake()
            self.in_this_boot(host, REPEAT, partial(self._verify, host))
            self.changed(host)

    def _verify(self, host: Host) -> None:
        if host.is_verifying or host.node.is_going_back:
            return
        now, scene = self.agenda.seconds, self.scene(host)
        uptime = now - host.node.started
        ends = frozenset(
            (fault, ceil((end - now) / _STEP) * _STEP)
            for fault, end in host.faults.items()
            if 0 < end - now < _LONGEST and fault is not host.runs.fault
        )
        age = 30.0 if uptime < MINUTE else HOUR if uptime < DAY or not scene.faults else 2 * DAY
        recalled = [host.menu[entry] for entry in host.node.recalled_entries]
        previous, last = (update in recalled for update in host.judged_on)
        course = verdicts.Course(scene=scene, ends=ends, uptime=age, given_up=(previous, last))
        found = verdicts.verify(host.learned, host.node.trial, course)
        host.is_verifying = True
        self.in_this_boot(host, found.seconds, partial(self._judge, host, found, scene))

    def _judge(self, host: Host, found: verdicts.Verified, scene: Scene) -> None:
        node, verdict, before = host.node, found.verdict, host.node.trial
        host.is_verifying, host.learned = False, found.learned
        node.is_judged(verdict)
        phase, is_sound = node.trial.phase, verdict.outcome is Outcome.SOUND
        if phase is not before.phase or not (is_sound or before.judged == verdict):
            self.note(host.name, f"{verdict.outcome}, so {phase}: {verdict.reasons[0]}")
        if host.is_at_rest:
            self._trying.discard(host)
            host.proven = host.runs
            self._place_pods()
        self.changed(host)
        uptime = self.agenda.seconds - node.started
        is_pausing = any(one.in_doubt and one.in_soak for one in node.trial.condemned[-1:])
        is_settled = is_sound and phase in {Phase.STEADY, Phase.ARMED} and not is_pausing
        if scene != self.scene(host):
            self.in_this_boot(host, REPEAT, partial(self._verify, host))
        elif not is_settled and uptime < 2 * DAY:
            self.in_this_boot(host, max(REPEAT, uptime), partial(self._verify, host))

    # --- pods -----------------------------------------------------------------------------------

    def drain(self, host: Host) -> None:
        """Cordon a host, and move its applications to the emptiest ones. They do not return."""
        self._pending_load += host.load
        host.is_drained, host.load = True, 0
        self._place_pods()

    def uncordon(self, host: Host) -> None:
        host.is_drained = False
        self._place_pods()
        self._stir(host)

    def redeploy(self) -> None:
        """Spread the applications evenly again, as new versions of them do."""
        for host in self.hosts:
            if host.load > 1:
                self._pending_load += host.load - 1
                host.load = 1
        self._place_pods()

    def _place_pods(self) -> None:
        while self._pending_load:
            emptiest = sorted(self.hosts, key=lambda one: one.load)
            host = next((one for one in emptiest if one.is_in_service), None)
            if host is None:
                return
            self._pending_load -= 1
            host.load += 1
            if host.load == 1:
                host.loaded_at = self.agenda.seconds
                self._stir(host)
                self.in_this_boot(host, 5 * MINUTE + 1, host.node.wake)  # they have started

    def _observe_soak(self, host: Host) -> SoakObservation:
        minutes = 0 if self.agenda.seconds - host.loaded_at < 5 * MINUTE else 5
        return verdicts.observe_soak(
            host.learned, self.scene(host), minutes, self.api.board.rules.soak
        )
