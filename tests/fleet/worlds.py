"""Clusters drawn from a seed, each checked for the laws: the bounds, and progress.

A world gets some kernels that share a bug, and then a good one. The bug may need hardware that
makes no other kind, may show in some boots only, or after some time. Nobody types, but a host that
hangs is replaced within an hour, or reset when the good kernel comes.
"""

import random
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from tests.fleet import accidents, rebooters
from tests.fleet.agenda import DAY, HOUR, MINUTE, WEEK
from tests.fleet.faults import OF_APPLICATIONS, Fault
from tests.fleet.harm import HarmWatch, is_harmed_by_kernel
from tests.fleet.hosts import Host, Update
from tests.fleet.pods import Pod
from tests.fleet.rebooters import Rebooter
from tests.fleet.site import Site
from tests.fleet.storage import Storage, Volume, draw_volumes
from trialboot.core.kubernetes.remembered_pods import list_application_results
from trialboot.core.rollout.board import BoardSettings
from trialboot.core.trial.how_boots_ended import BootEndKind

_FAULTS: Final = (
    *(Fault.LOST_DRIVER, Fault.PEERS_SILENT, Fault.BACKEND_DOWN),
    *2 * (Fault.KILLS, Fault.APPS_CRASH),
)
_UPTIMES: Final = (5 * MINUTE, 25 * MINUTE)
_LATE_UPTIMES: Final = (2 * HOUR, 20 * HOUR)
_REBOOTERS: Final = (
    *2 * (Rebooter.KURED, Rebooter.TIMER),
    *(Rebooter.KURED_WINDOW, Rebooter.WEEKLY),
)


@dataclass(frozen=True, slots=True)
class Bug:
    """What is wrong with a kernel: a fault from its start on, or an end `after` some seconds."""

    fault: Fault | None = None
    after: float = 0.0
    panics: bool = False
    """That end is a panic, and not a hang without a watchdog."""
    only_in_zone: bool = False
    chance: float = 1.0
    """Of showing in one trial, and in the later boots of what that trial has accepted."""

    @property
    def is_late(self) -> bool:
        """Whether it can strike a node that has passed its soak, so that no budget bounds it."""
        return self.after > BoardSettings().soak


@dataclass(frozen=True, slots=True, kw_only=True)
class Layout:
    """A cluster and what happens to it. The first hosts are servers, and the last are a zone."""

    nodes: int
    rebooter: Rebooter
    bug: Bug
    servers: int = 3
    kinds: int = 1
    zone: int = 0
    """Hosts with other hardware."""
    is_zone_a_kind: bool = False
    zone_lag: float = 0.0
    """Seconds by which the zone installs later."""
    pool: int = 0
    """The last hosts, which run one application only."""
    replaces: bool = False
    bad_kernels: int = 1
    period: float = WEEK
    accident: str = ""
    """What the good kernel's first trial meets."""
    has_storage: bool = False
    """Longhorn runs on all hosts."""
    seed: int = 1

    @property
    def budget(self) -> int:
        """The shipped budget, computed apart from the product."""
        return max(2, (self.nodes + 9) // 10)


def draw_layout(seed: int, *, is_late: bool = False) -> Layout:
    dice = random.Random(f"world {seed}")  # noqa: S311  it is no secret
    nodes = dice.choice((3, 4, 5, 6, 6, 8, 8, 10, 12, 12, 21, 32))
    zone = dice.choice((0, nodes // 3, nodes // 2))
    bug = Bug(dice.choice(_FAULTS))
    if is_late or dice.random() < 1 / 4:
        after = dice.choice(_LATE_UPTIMES if is_late else _UPTIMES)
        bug = Bug(after=after, panics=dice.random() < 1 / 3)
    chance, only_in_zone = dice.choice((1, 1, 1 / 2, 1 / 3)), zone > 0 and dice.random() < 2 / 3
    return Layout(
        nodes=nodes,
        rebooter=dice.choice(_REBOOTERS),
        bug=replace(bug, chance=chance, only_in_zone=only_in_zone),
        servers=dice.choice((0, 3, 3)),
        kinds=dice.choice((1, 1, 1, 2, nodes)),
        zone=zone,
        is_zone_a_kind=dice.random() < 1 / 3,
        zone_lag=dice.choice((0, 0, DAY, 2 * DAY)),
        replaces=dice.random() < 1 / 2,
        bad_kernels=dice.choice((1, 1, 2, 3)),
        period=dice.choice((3 * DAY, WEEK, 2 * WEEK)),
        accident=dice.choice([*accidents.ACCIDENTS]) if dice.random() < 1 / 2 else "",
        seed=seed,
    )


class World(Site):
    """The course of one layout."""

    taken_replica = ""
    """Which last good replica a reboot has taken, although it had asked."""

    def __init__(self, layout: Layout) -> None:
        super().__init__(layout.seed)
        self.layout = layout
        self.hit: list[Host] = []
        """The host of each boot that has shown the bug."""
        self.most_exposed = self.most_broken = self.most_servers_dead = self.most_resets = 0
        self._broken: set[Host] = set()
        self._dead: set[Host] = set()
        self._resets: Counter[Host] = Counter()
        """Those since its last trial."""
        self.lost: dict[int, set[Host]] = {}
        """The hosts that have hung, by the number of the kernel."""
        self.harm = HarmWatch(self)
        self._accident = layout.accident
        self._dice = random.Random(f"bug {layout.seed}")  # noqa: S311  it is no secret
        first = layout.nodes - layout.zone
        for number in range(layout.nodes):
            is_apart = layout.is_zone_a_kind and number >= first
            node_group = "zone" if is_apart else f"kind {number % layout.kinds}"
            self.add_host(
                self.updates[0], node_group, is_server=number < layout.servers, has_load=False
            )
        self.deploy_applications()
        self.storage = Storage(self, self.draw_volumes()) if layout.has_storage else None
        self._zone = set(self.hosts[first:])
        self.agenda.run_for(HOUR)
        for host in self.hosts:  # a pod that has always crashed looks steady in the first minutes
            results = list_application_results(host.node.work.usual).items()
            host.node.work = replace(host.node.work, worked=tuple(x for x, ok in results if ok))
        self.on_trial, self.on_boot = self._begin_trial, self._plan_end
        self.on_change.append(self._measure)
        self.start_reboots()

    def start_reboots(self) -> None:
        rebooters.start(self.layout.rebooter, self)

    def deploy_applications(self) -> None:
        for host in self.hosts:
            self.deploy_usual_load(host)

    def draw_volumes(self) -> list[Volume]:
        dice = random.Random(f"volumes {self.layout.seed}")  # noqa: S311  it is no secret
        return draw_volumes(self.hosts, dice)

    def drain(self, host: Host) -> list[Pod]:
        self._check_last_replicas(host, has_asked=True)
        left = super().drain(host)
        if self.storage:
            self.storage.end_agent(host)
        return left

    def reboot_at_rest(self, host: Host) -> None:
        if host.is_at_rest:
            has_asked = host.is_server or self.layout.rebooter is not Rebooter.WEEKLY
            self._check_last_replicas(host, has_asked=has_asked)
        super().reboot_at_rest(host)

    def _check_last_replicas(self, host: Host, *, has_asked: bool) -> None:
        for name in self.storage.list_last_replicas(host) if self.storage else ():
            if has_asked:
                self.taken_replica = f"{host.name} takes the last good replica of {name}"
            else:
                self.excuses.add("a reboot that did not ask took a last good replica")

    def run_bad_kernels(self) -> None:
        for number in range(self.layout.bad_kernels):
            self.release(Update(number + 1), 6 * HOUR)
            self.agenda.run_for(self.layout.period)

    def run_good_kernel(self) -> list[str]:
        """Return the hosts that it does not reach."""
        good = Update(self.layout.bad_kernels + 1)
        self.release(good, 6 * HOUR)
        return self.run_until_all_have(lambda proven: proven.number == good.number)

    def run_until_all_have(self, is_wanted: Callable[[Update], bool]) -> list[str]:
        """Return the hosts that never get an update. One reboot a week serves few at a time."""
        weeks = 6 + self.layout.nodes if self.layout.rebooter in rebooters.WITH_WINDOW else 3
        lacking = []
        for _ in range(7 * weeks):
            self.run_day_with_resets()
            lacking = [
                host.name
                for host in self.hosts
                if not is_wanted(host.proven) or not host.is_in_service
            ]
            if not lacking:
                break
        return lacking

    def run_day_with_resets(self) -> None:
        for host in sorted(self._dead, key=lambda one: one.name):
            self._reset_by_hand(host)
        self.agenda.run_for(DAY)

    def install(self, host: Host) -> None:
        wait = self.updates[-1].at + self.layout.zone_lag - self.agenda.seconds
        if host in self._zone and wait > 0:
            self.agenda.after(wait + 1, partial(self.install, host))
        elif not self.has_installed(host, self.updates[-1]):
            self.updates[-1] = replace(self.updates[-1], fault=None)  # each host has its own
            super().install(host)

    def has_installed(self, host: Host, update: Update) -> bool:
        return host.menu[host.node.wanted.entry].number == update.number

    def has_bug(self, update: Update) -> bool:
        return 0 < update.number <= self.layout.bad_kernels

    def replace_host(self, host: Host, image: Update) -> None:
        self._broken.discard(host)
        self._dead.discard(host)
        super().replace_host(host, self.updates[0] if image.number else image)
        self._zone |= {self.hosts[-1]} if host in self._zone else set()

    def shows_bug(self, host: Host) -> bool:
        """Draw whether the boot that a host begins shows the bug."""
        bug, is_bad = self.layout.bug, self.has_bug(host.runs)
        is_exposed = is_bad and (host in self._zone or not bug.only_in_zone)
        return is_exposed and self._dice.random() < bug.chance

    def _begin_trial(self, host: Host) -> None:
        bug, shows = self.layout.bug, self.shows_bug(host)
        self._resets[host] = 0
        host.runs.fault = bug.fault if shows else None
        host.runs.ends_after = bug.after if shows else 0.0
        if host.runs.fault:
            self._strike(host, is_dead=bug.fault is Fault.KILLS)
        if host.runs.number > self.layout.bad_kernels and self._accident:
            name, self._accident = self._accident, ""
            self.note(host.name, f"accident: {name}")
            accidents.ACCIDENTS[name](self, host)

    def _plan_end(self, host: Host) -> None:
        if host.runs.fault is Fault.STORAGE_AGENT:
            self.harm.watch_agent(host)
        if host.runs.ends_after:
            self.in_this_boot(host, host.runs.ends_after, partial(self._end, host))

    def _end(self, host: Host) -> None:
        if self.layout.bug.panics:
            self.reset(host, BootEndKind.PANIC)
        else:
            self.hang(host)
        self._strike(host, is_dead=not self.layout.bug.panics)

    def _strike(self, host: Host, *, is_dead: bool) -> None:
        self.note(host.name, "meets the bug")
        self.hit.append(host)
        self._broken.add(host)
        if is_dead:
            self._dead.add(host)
            self.lost.setdefault(host.runs.number, set()).add(host)
            if self.layout.replaces:
                self.in_this_boot(host, HOUR, partial(self.replace_host, host, self.updates[0]))
        self._measure(None)

    def _reset_by_hand(self, host: Host) -> None:
        """Reset a host that hangs, and lift kured's cordon."""
        self.excuses.add("a person reset a node that hung")
        self._resets[host] += 1
        self.most_resets = max(self.most_resets, self._resets[host])
        self._dead.discard(host)
        host.is_drained = False
        self._restart(host, host.node.panics(BootEndKind.UNKNOWN))

    def _measure(self, host: Host | None) -> None:
        """Count the hosts that are down or faulty. Applications fail only where there are some."""
        if host and host.is_at_rest and not host.runs.fault:
            self._broken.discard(host)
        broken = len(self._broken)
        self.most_exposed = max(self.most_exposed, broken)
        if self.layout.bug.fault in OF_APPLICATIONS:
            broken = sum(any(map(is_harmed_by_kernel, one.pods)) for one in self._broken)
        if broken > self.most_broken:
            self.note("cluster", f"{broken} broken at once")
            self.most_broken = broken
        servers = sum(one.is_server for one in self._dead)
        self.most_servers_dead = max(self.most_servers_dead, servers)

    def on_pods_changed(self, host: Host) -> None:
        super().on_pods_changed(host)
        self.harm.watch_pods(host)

    def on_repair_failed(self, host: Host) -> None:
        super().on_repair_failed(host)
        self._measure(None)
        self.harm.watch_pods(host)

    def _learn_work(self, host: Host) -> None:
        super()._learn_work(host)
        self.harm.note_working_pods(host)

    @property
    def left_broken(self) -> str:
        """What an update has broken for hours, without an alert; or empty."""
        return next(iter(self.harm.untold.values()), "")

    def find_broken_law_of_losses(self) -> list[str]:
        """Check that a kernel that always hangs stops: at twice the budget, if within hours."""
        layout, bug = self.layout, self.layout.bug
        most = max(map(len, self.lost.values()), default=0)
        allowed = 2 * layout.budget + (layout.nodes if bug.after > 3 * HOUR else 0)
        is_told_apart = not bug.only_in_zone or layout.is_zone_a_kind
        if most <= 2 * layout.budget:
            return []
        if bug.chance < 1 or not is_told_apart:
            self.excuses.add("a hang that spares some nodes took more than twice the budget")
        elif most <= allowed:
            self.excuses.add("a hang after 20 hours took more than twice the budget")
        else:
            return [f"losses: one kernel takes {most} nodes, of {allowed} allowed"]
        return []

    def find_broken_laws(self) -> list[str]:
        """Play the world, and return the laws that it breaks."""
        self.run_bad_kernels()
        lacking = ", ".join(self.run_good_kernel()[:3])
        return [
            *[f"progress: the good kernel does not reach {lacking}"] * bool(lacking),
            *[f"untold: {self.left_broken}"] * bool(self.left_broken),
            *self.list_broken_kernel_laws(),
        ]

    def list_broken_kernel_laws(self) -> list[str]:
        """Check the bounds. A late hang of all hosts is bounded only among the servers."""
        layout, bug, laws = self.layout, self.layout.bug, []
        if self.most_broken > layout.budget and bug.is_late:
            self.excuses.add("a fault after the soak broke more nodes than the budget")
        elif self.most_broken > layout.budget:
            laws.append(f"bound: {self.most_broken} broken at once, of {layout.budget} allowed")
        if self.most_servers_dead > 1 and bug.is_late and (bug.chance < 1 or bug.only_in_zone):
            self.excuses.add("a late hang that spares some nodes lost the quorum")
        elif self.most_servers_dead > 1:
            laws.append(f"quorum: {self.most_servers_dead} servers hang at once")
        if self.most_resets > 2 and not bug.is_late:
            laws.append(f"resets: a host needs {self.most_resets} to leave a kernel that hangs")
        laws += [f"replica: {self.taken_replica}"] * bool(self.taken_replica)
        return [*laws, *self.find_broken_law_of_losses()]
