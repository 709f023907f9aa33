"""Drawn clusters whose package runs ask for a reboot for libc, with or without a good kernel.

One package of the first run may break each boot, and a later run brings its fix. In the worlds
without such a fault, the boots meet accidents instead, and the whole cluster loses its power.
"""

import random
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from math import inf
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from tests.fleet import accidents, rebooters, verdicts
from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.commands import CommandMember
from tests.fleet.faults import Fault, Scene
from tests.fleet.hosts import Host, Update
from tests.fleet.rebooters import NIGHT, Kured, Rebooter
from tests.fleet.site import Site
from trialboot.core.trial.state_types import AT_REST

SCRIPT: Final = "a script"
"""Each night it reboots node after node if «may-reboot» agrees, and ignores their verdicts."""
LAWS: Final = ("bound", "service", "cordon", "progress")
FAULTS: Final = (Fault.NO_POD_NETWORK, Fault.RUNTIME, Fault.KUBELET, Fault.MOUNT, Fault.GPU)
_REBOOTERS: Final = (
    *3 * (Rebooter.KURED,),
    *(Rebooter.KURED_WINDOW, Rebooter.TIMER, Rebooter.PLAY, Rebooter.NIGHTLY, SCRIPT),
)
_ACCIDENTS: Final = tuple(
    name for name in accidents.ACCIDENTS if "disk" not in name and "node is" not in name
)
"""Those after which the node is healthy, and still exists."""
_NOTICED_WITHIN: Final = 30 * MINUTE
"""Seconds from a boot, or from the API server's return, until a broken node must be cordoned."""
_PERSON_COMES: Final = 4 * HOUR


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageLayout:
    """A cluster and its package runs. The first hosts are servers."""

    nodes: int
    rebooter: str
    fault: Fault | None
    servers: int = 0
    has_kernel: bool = False
    has_prometheus: bool = False
    spares: float = 0.0
    """The share of the hosts on which the fault does not show."""
    fixed_after: float = 3 * DAY
    fix_needs_reboot: bool = False
    accident: str = ""
    """What the first reboot meets."""
    blackout: float | None = None
    """The seconds by which the API server and the switch come late after a blackout."""
    seed: int = 1

    @property
    def budget(self) -> int:
        """The shipped budget, computed apart from the product."""
        return max(2, (self.nodes + 9) // 10)


@dataclass
class PackageResult:
    laws: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    """What has happened that no law counts."""


def draw_package_layout(seed: int, *, is_healthy: bool = False) -> PackageLayout:
    dice = random.Random(f"packages {seed}")  # noqa: S311  it is no secret
    nodes, rebooter = dice.choice((1, 2, 3, 3, 4, 5, 5, 6, 8, 12, 21)), dice.choice(_REBOOTERS)
    layout = PackageLayout(
        nodes=nodes,
        rebooter=rebooter,
        fault=dice.choice(FAULTS),
        servers=dice.choice((0, 1, 3, 3)) if nodes >= 3 else dice.choice((0, 1)),
        has_kernel=rebooter in {Rebooter.TIMER, Rebooter.PLAY} or dice.random() < 1 / 3,
        has_prometheus=dice.random() < 1 / 2,
        spares=dice.choice((0, 0, 1 / 2)),
        fixed_after=dice.choice((DAY, 3 * DAY, 9 * DAY)),
        fix_needs_reboot=dice.random() < 1 / 2,
        seed=seed,
    )
    if rebooter is Rebooter.NIGHTLY and layout.servers:  # a server needs «may-reboot» for a trial
        layout = replace(layout, has_kernel=False)
    if not is_healthy:
        return layout
    blackout = dice.choice((0, 3 * MINUTE, 12 * MINUTE, 50 * MINUTE, 3 * HOUR))
    return replace(layout, fault=None, accident=dice.choice(_ACCIDENTS), blackout=blackout)


class PackageWorld(Site):
    """The course of one layout. The nodes' files are in `folder`."""

    def __init__(self, layout: PackageLayout, folder: Path) -> None:
        super().__init__(layout.seed)
        self.layout, self._folder = layout, folder
        self.most_broken = 0
        self._broken_laws: dict[str, str] = {}
        self._installed: dict[Host, int] = {}
        """The number of each host's last package run."""
        self._runs = 0
        self._was_away, self._back_at = False, 0.0
        self._restarted: dict[Host, int] = {}
        """The boots whose running verification is replaced, because the API server is back."""
        self._accident = layout.accident
        for number in range(layout.nodes):
            self.add_host(self.updates[0], "kind", is_server=number < layout.servers)
        self._exposed = {one for one in self.hosts if self.random.random() >= layout.spares}
        self.agenda.run_for(HOUR)
        self.on_boot = self._begin_boot
        self.on_change.append(self._watch)
        self._start_rebooter()

    def make_node(self, host: Host, like: str, go_back: Callable[[], None]) -> CommandMember:
        node = CommandMember(
            host.name,
            self.agenda,
            like=like,
            reboot=go_back,
            api=self.api,
            is_server=host.is_server,
            observe=partial(self._observe_soak, host),
        )
        node.root = self._folder / host.name
        return node

    # --- who reboots ----------------------------------------------------------------------------

    def _start_rebooter(self) -> None:
        layout = self.layout
        if layout.rebooter == SCRIPT:
            self.agenda.every(DAY, NIGHT, lambda: self._run_script([*self.hosts]))
        elif layout.rebooter in {Rebooter.KURED, Rebooter.KURED_WINDOW}:
            has_window = layout.rebooter is Rebooter.KURED_WINDOW
            Kured(self, has_window=has_window, has_prometheus=layout.has_prometheus)
        else:
            rebooters.start(Rebooter(layout.rebooter), self)

    def _run_script(self, hosts: list[Host]) -> None:
        while hosts:
            host = hosts.pop(0)
            node = host.node
            is_due = node.is_reboot_requested or node.running is not node.wanted
            if host.is_at_rest and is_due and node.run_may_reboot() == 0:
                self.reboot(host)
                self._await_verdict(host, hosts, self.agenda.seconds + HOUR)
                return

    def _await_verdict(self, host: Host, rest: list[Host], until: float) -> None:
        if self.agenda.seconds < until and not host.is_at_rest:
            self.agenda.after(MINUTE, partial(self._await_verdict, host, rest, until))
        else:
            self.agenda.after(10, partial(self._run_script, rest))

    def _reboot_for_fix(self, host: Host) -> None:
        """Let a person reboot a broken node, on which kured cannot start."""
        if self.layout.fault in host.faults and host.is_up:
            self.excuses.add("a person rebooted a broken node, because the fix needs a reboot")
            self.reboot(host)

    # --- packages -------------------------------------------------------------------------------

    def run_packages(self) -> None:
        """Publish a run, which each host installs within six hours. The first has the fault."""
        self._runs += 1
        self.note("cluster", f"package run {self._runs} comes out")
        # An accident and a blackout together may stop a kernel, as two failed trials do.
        if self.layout.has_kernel and (self._runs == 1 or not self.layout.fault):
            self.updates.append(Update(self._runs))
        self.updates[-1].at = self.agenda.seconds
        for host in self.hosts:
            self.soon(0, 6 * HOUR, partial(self.install, host))

    def install(self, host: Host) -> None:
        node = host.node
        if not host.is_up or host.is_verifying or node.is_going_back:
            self.agenda.after(7 * MINUTE, partial(self.install, host))
            return
        self.note(host.name, f"installs run {self._runs}")
        self._installed[host] = self._runs
        if self._runs == 1 or self.layout.fix_needs_reboot:
            node.is_reboot_requested = True
        if host.menu[node.wanted.entry].number != self.updates[-1].number:
            self._unpack(host, self.updates[-1])
        if self.layout.fault in host.faults and self._runs > 1:
            if self.layout.fix_needs_reboot:
                self.in_this_boot(host, _PERSON_COMES, partial(self._reboot_for_fix, host))
            else:
                del host.faults[self.layout.fault]
                self._publish_nodes(host)
        self.in_this_boot(host, 30, partial(self._verify, host))
        self.changed(host)

    def _begin_boot(self, host: Host) -> None:
        fault = self.layout.fault
        if fault and host in self._exposed and self._installed.get(host) == 1:
            self.note(host.name, "meets the fault")
            host.faults[fault] = inf
            self.in_this_boot(host, _NOTICED_WITHIN, partial(self._check_service, host))
        elif fault:
            host.faults.pop(fault, None)
        self._publish_nodes(host)
        if self._accident and self._installed:
            name, self._accident = self._accident, ""
            self.note(host.name, f"accident: {name}")
            accidents.ACCIDENTS[name](self, host)

    # --- the API server -------------------------------------------------------------------------

    def scene(self, host: Host) -> Scene:
        scene = super().scene(host)
        away = {Fault.API_AWAY} if self.api.is_away() else set()
        return replace(scene, faults=scene.faults | away)

    def black_out(self, late: float) -> None:
        """Cut all power. No pod starts before the API server is back, and so no pod network."""
        self.note("cluster", "blackout")
        seconds = 6 * MINUTE + late
        self.away_until = self.agenda.seconds + seconds
        for host in self.hosts:
            self.reset(host)
            self.afflict(host, Fault.API_AWAY, seconds)
            self.afflict(host, Fault.NO_POD_NETWORK, seconds + self.random.uniform(30, 150))
        self.agenda.after(seconds, partial(self.changed, None))

    def _watch_api_server(self) -> None:
        """Let each node that was cut off verify its boot again, as its daemon does."""
        was_away, self._was_away = self._was_away, self.api.is_away()
        if is_back := was_away and not self._was_away:
            self._back_at = self.agenda.seconds
        for host in (one for one in self.hosts if is_back and one.is_up):
            if host.is_verifying and host.faults.get(Fault.API_AWAY, 0) < host.node.started:
                host.is_verifying = False  # it was played as if the server never came back
                self._restarted[host] = host.epoch
            self.in_this_boot(host, MINUTE, partial(self._verify, host))
            self.in_this_boot(host, _NOTICED_WITHIN, partial(self._check_service, host))

    def _judge(self, host: Host, found: verdicts.Verified, scene: Scene) -> None:
        is_outdated = Fault.API_AWAY in scene.faults and self._restarted.get(host) == host.epoch
        if is_outdated:
            del self._restarted[host]
        else:
            super()._judge(host, found, scene)

    # --- the laws -------------------------------------------------------------------------------

    def _watch(self, host: Host | None) -> None:
        self._watch_api_server()
        broken = sum(self.layout.fault in one.faults for one in self.hosts)
        self.most_broken = max(self.most_broken, broken)
        trial = host.node.trial if host else None
        if host and trial and not self.layout.fault and trial.phase in AT_REST and trial.broken:
            if trial.cordon and not host.node.lacks_room:
                self._break_law("cordon", f"{host.name} is healthy: {trial.broken}")
            else:
                self.excuses.add("a healthy node counted as broken for a time, without a cordon")

    def _check_service(self, host: Host) -> None:
        """Check every few hours that a node with the fault is out of service."""
        if self.layout.fault not in host.faults:
            return
        if self.api.is_away():
            self.excuses.add("the fault took the API server down")
        elif host.is_in_service and host.node.lacks_room:
            self.excuses.add("a broken node stayed in service, because too few others were")
        elif host.is_in_service and self.agenda.seconds >= self._back_at + _NOTICED_WITHIN:
            self._break_law("service", f"{host.name} is in service with the fault")
        self.in_this_boot(host, 5 * HOUR, partial(self._check_service, host))

    def _break_law(self, law: str, how: str) -> None:
        if law not in self._broken_laws:
            self.note("cluster", f"breaks the law of {law}")
            self._broken_laws[law] = how

    def _list_lacking(self) -> list[str]:
        """Return the hosts that lack the last run, its reboot or its kernel, or are cordoned."""
        reboots = self.layout.rebooter not in {Rebooter.TIMER, Rebooter.PLAY}
        return [
            host.name
            for host in self.hosts
            if self._installed.get(host) != self._runs
            or (reboots and host.node.is_reboot_requested)
            or host.proven.number != self.updates[-1].number
            or self.layout.fault in host.faults
            or host.node.trial.broken
            or not host.is_in_service
        ]

    def play(self) -> PackageResult:
        layout = self.layout
        self.run_packages()
        if layout.blackout is not None:
            self.soon(0, layout.fixed_after, partial(self.black_out, layout.blackout))
        self.agenda.run_for(layout.fixed_after)
        self.run_packages()
        weeks = 6 + layout.nodes if layout.rebooter in rebooters.WITH_WINDOW else 4
        for _ in range(7 * weeks):
            self.agenda.run_for(DAY)
            if not (lacking := self._list_lacking()):
                break
        else:
            self._break_law("progress", f"the updates do not reach {', '.join(lacking[:3])}")
        if self.most_broken > layout.budget and layout.rebooter is Rebooter.NIGHTLY:
            self.excuses.add("reboots that ask nobody broke more nodes than the budget")
        elif self.most_broken > layout.budget:
            self._break_law("bound", f"{self.most_broken} broken, of {layout.budget} allowed")
        if self.most_broken:
            self.excuses.add("the fault broke at least one node")
        laws = [f"{law}: {how}" for law, how in self._broken_laws.items()]
        return PackageResult(laws, sorted(self.excuses))


def play_package_layout(layout: PackageLayout) -> tuple[PackageResult, str]:
    """Return the result of a world, and its trace."""
    with TemporaryDirectory(dir=verdicts.MEMORY) as folder:
        world = PackageWorld(layout, Path(folder))
        return world.play(), world.trace()


def play_package_world(seed: int, *, is_healthy: bool = False) -> PackageResult:
    return play_package_layout(draw_package_layout(seed, is_healthy=is_healthy))[0]


def summarize_package_results(results: Sequence[PackageResult]) -> Iterator[str]:
    """Yield the number of worlds that break each law, and of those with each note."""
    laws = Counter(law.partition(":")[0] for result in results for law in result.laws)
    yield from (f"{laws[law]:6} break the law: {law}" for law in LAWS)
    notes = Counter(note for result in results for note in result.notes)
    yield from (f"{count:6} {note}" for note, count in notes.most_common())
