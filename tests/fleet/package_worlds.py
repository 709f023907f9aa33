"""Drawn clusters in which apt's daily timer installs a bad or a good version of a package.

The first night brings four packages, and maybe a good kernel. If one of them is bad, it breaks
nodes at once or at their next boot. The operator repairs only those, and a fix comes days later.
"""

import random
from collections.abc import Callable
from dataclasses import dataclass, replace
from enum import Enum
from functools import partial
from math import inf
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, TypeAlias

from tests.fleet import accidents, rebooters, verdicts
from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.faults import Fault
from tests.fleet.hosts import Host, Update
from tests.fleet.rebooters import NIGHT, Rebooter
from tests.fleet.site import REPEAT
from tests.fleet.true_node import Setup, TrueScene
from tests.fleet.true_site import HARMLESS_ACCIDENTS, PEERS, SCRIPT, TrueSite, WorldResult
from tests.fleet.upgrading import UpgradingMember
from trialboot.core.rollout.package_results import name_version
from trialboot.features.fleet.rules.package_reports import list_package_failures

LAWS: Final = ("budget", "servers", "service", "cordon", "progress")
_ANY_TIME: Final = (Fault.NO_FORWARDING, Fault.NO_UPLINK, Fault.KUBELET, Fault.GPU)
AT_BOOT: Final = (Fault.NO_POD_NETWORK, Fault.RUNTIME, Fault.MOUNT, *_ANY_TIME)
AT_ONCE: Final = (Fault.NO_ROUTES, *_ANY_TIME)
"""The routes are lost when the network service restarts, and are back after the next boot."""
Versions: TypeAlias = dict[str, int]
"""A version for each source package."""
LIBC, KERNEL = "glibc", "linux-image-amd64"
_EACH_TIME: Final = ("systemd", "pam", "tzdata")
OLD, NEW, FIXED = 1, 2, 3
APT_TIMER: Final = NIGHT + 4 * HOUR
"""The first 06:00. apt-daily-upgrade.timer adds up to an hour, and makes up for a missed day."""
_REBOOTERS: Final = (
    *3 * (Rebooter.KURED,),
    *(Rebooter.KURED_WINDOW, Rebooter.TIMER, Rebooter.PLAY, Rebooter.NIGHTLY, SCRIPT),
)
_ONLY_FOR_KERNELS: Final = frozenset({Rebooter.TIMER, Rebooter.PLAY})
_WAITS: Final = 12 * HOUR
"""For how long apt's service waits for its turn."""
_NOTICED_WITHIN: Final = 30 * MINUTE
"""Seconds from a fault, or from the API server's return, until a broken node must be cordoned."""


class Repair(str, Enum):
    """What the operator does on a broken node."""

    NONE = "waits for the fix"
    DOWNGRADE = "downgrades the package, which comes back the next night"
    HOLD = "downgrades the package, and holds it until the fix is out"
    UNDO = "downgrades all packages of that night"
    RESTART = "restarts the CNI, and keeps the package"


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageLayout:
    """A cluster and its packages. The first hosts are servers."""

    nodes: int
    rebooter: str
    fault: Fault | None
    culprit: str = "systemd"
    """The product thinks of systemd for many faults, and of pam for none."""
    acts_at_once: bool = False
    servers: int = 0
    setup: Setup = Setup()  # noqa: RUF009  it is frozen
    takes_turns: bool = True
    """apt's daily upgrade asks «may-upgrade»."""
    has_libc: bool = True
    """The first night's packages ask for a reboot."""
    has_kernel: bool = False
    has_prometheus: bool = False
    spares: float = 0.0
    """The share of the hosts on which the fault does not show."""
    repair: Repair = Repair.NONE
    person_comes: float = 4 * HOUR
    fixed_after: float = 3 * DAY
    has_second_night: bool = False
    """An innocent package of the first night gets another version on the next day."""
    innocent: str = "tzdata"
    """That package. It may be the one that seems to fit the fault."""
    fix_needs_reboot: bool = False
    """So does a downgrade."""
    accident: str = ""
    """What one of the first nodes meets after its upgrade."""
    seed: int = 1

    @property
    def budget(self) -> int:
        """The shipped budget, computed apart from the product."""
        return max(2, (self.nodes + 9) // 10)


def draw_package_layout(seed: int, *, is_good: bool = False) -> PackageLayout:
    dice = random.Random(f"packages {seed} {is_good}")  # noqa: S311  it is no secret
    sizes = (3, 5, 8, 20, 20) if is_good else (1, 2, 3, 3, 4, 5, 5, 6, 8, 12, 21)
    nodes, rebooter = dice.choice(sizes), dice.choice(_REBOOTERS)
    servers = dice.choice((0, 1, 3, 3)) if nodes >= 3 else dice.choice((0, 1))
    has_kernel = rebooter in _ONLY_FOR_KERNELS or dice.random() < 1 / 3
    layout = PackageLayout(
        nodes=nodes,
        rebooter=rebooter,
        fault=None,
        servers=servers,
        setup=Setup(cni=dice.choice(("flannel", "cilium"))),
        # A server needs «may-reboot» for a trial.
        has_kernel=has_kernel and not (rebooter is Rebooter.NIGHTLY and servers),
        has_prometheus=dice.random() < 1 / 2,
        seed=seed,
    )
    return _add_accident(dice, layout) if is_good else _add_fault(dice, layout)


def _add_fault(dice: random.Random, layout: PackageLayout) -> PackageLayout:
    acts_at_once = dice.random() < 1 / 2
    fault = dice.choice(AT_ONCE if acts_at_once else AT_BOOT)
    repairs = [one for one in Repair if one is not Repair.RESTART or fault is Fault.NO_ROUTES]
    culprit = dice.choice(("systemd", "systemd", "pam"))
    return replace(
        layout,
        fault=fault,
        culprit=culprit,
        acts_at_once=acts_at_once,
        has_libc=not acts_at_once or dice.random() < 1 / 2,
        spares=dice.choice((0, 0, 1 / 2)),
        repair=dice.choice(repairs),
        person_comes=dice.choice((30 * MINUTE, 4 * HOUR, 30 * HOUR)),
        fixed_after=dice.choice((DAY, 3 * DAY, 9 * DAY)),
        has_second_night=dice.random() < 1 / 2,
        fix_needs_reboot=dice.random() < 1 / 2,
        innocent=dice.choice([name for name in _EACH_TIME if name != culprit]),
    )


def _add_accident(dice: random.Random, layout: PackageLayout) -> PackageLayout:
    """Give three in four an accident. Each 25th world is large, and has no reboots."""
    accident = dice.choice(HARMLESS_ACCIDENTS) if dice.random() < 3 / 4 else ""
    if layout.seed % 25 == 0:
        layout = replace(layout, nodes=200)
    reboots = layout.nodes < 200 and dice.random() < 1 / 2
    return replace(
        layout, accident=accident, has_libc=reboots, has_kernel=reboots and layout.has_kernel
    )


class PackageWorld(TrueSite):
    """The course of one layout."""

    node_class = UpgradingMember

    def __init__(self, layout: PackageLayout, folder: Path) -> None:
        self._verified: dict[Host, TrueScene] = {}
        """What each host's last verification has begun with."""
        super().__init__(
            layout.seed, folder, layout.setup, nodes=layout.nodes, servers=layout.servers
        )
        self.layout, self.culprit = layout, layout.culprit
        self.archive: Versions = dict.fromkeys((*_EACH_TIME, LIBC, KERNEL, "curl"), OLD)
        self.installed = {host: dict(self.archive) for host in self.hosts}
        self.broken_in_all: set[Host] = set()
        self.most_broken = 0
        self._held: set[Host] = set()
        """The hosts on which the operator holds the culprit."""
        self._missed_timer: set[Host] = set()
        self._upgrades, self._last_upgrade_at = 0, 0.0
        self._exposed = {one for one in self.hosts if self.random.random() >= layout.spares}
        self._accident_after = self.random.randint(1, min(3, layout.nodes))
        self.on_boot = self._begin_boot
        self._broken_at: dict[Host, float] = {}
        self._was_in_doubt = False
        self._surroundings: object = None
        self.on_change.append(self._watch_surroundings)
        self.start_rebooter(layout.rebooter, has_prometheus=layout.has_prometheus)
        self.agenda.every(DAY, APT_TIMER, lambda: [*map(self._start_timer, self.hosts)])

    def make_node(self, host: Host, like: str, go_back: Callable[[], None]) -> UpgradingMember:
        node = super().make_node(host, like, go_back)
        node.verify_after = partial(self._verify_after, host)
        return node

    # --- verifications --------------------------------------------------------------------------

    def scene(self, host: Host) -> TrueScene:
        return replace(super().scene(host), follows_package_run=host.node.follows_package_run)

    def _verify(self, host: Host) -> None:
        if not host.is_verifying:
            self._verified[host] = self.scene(host)
        super()._verify(host)

    def _verify_after(self, host: Host, seconds: float) -> None:
        def begin() -> None:
            if host.is_verifying:
                self._verify_after(host, MINUTE)
            self._verify(host)

        self.in_this_boot(host, seconds, begin)

    def _watch_surroundings(self, _: Host | None) -> None:
        """Play each node's next routine verification, if its peers may have changed its pings."""
        now = [(one.is_up, *one.faults) for one in self.hosts[: PEERS + 1]]
        if now != self._surroundings:
            self._surroundings = now
            for host in (one for one in self.hosts if one.is_up):
                pause = self.random.uniform(0, REPEAT)
                self.in_this_boot(host, pause, partial(self._verify_if_peers_differ, host))

    def _verify_if_peers_differ(self, host: Host) -> None:
        def reach(scene: TrueScene) -> tuple[bool, bool]:
            reached = [peer for peer in scene.peers if peer.is_reachable]
            return bool(reached), scene.has_dns_pod or any(peer.has_dns_pod for peer in reached)

        if host in self._verified and reach(self._verified[host]) != reach(self.scene(host)):
            self._verify(host)

    # --- the archive and apt --------------------------------------------------------------------

    def publish_packages(self) -> None:
        layout = self.layout
        self.note("cluster", "new packages come out")
        self.archive |= dict.fromkeys((*_EACH_TIME, LIBC if layout.has_libc else "curl"), NEW)
        if layout.has_second_night:
            self.agenda.after(DAY, partial(self.archive.update, {layout.innocent: FIXED}))
        if layout.has_kernel:
            self.archive[KERNEL] = NEW
            self.updates.append(Update(1))
        self.updates[-1].at = self.agenda.seconds

    def publish_fix(self) -> None:
        self.note("cluster", "the fix comes out")
        self.archive[self.culprit] = FIXED
        self.updates[-1].at = self.agenda.seconds
        self._held.clear()
        self.agenda.after(3 * DAY, self._retry_if_guess_is_wrong)
        self.agenda.after(7 * DAY, self._publish_kernel_if_suspects_await_boot)
        for host in self.hosts:
            if self.layout.fault in host.faults:
                self.agenda.after(self.layout.person_comes, partial(self._carry_fix_to, host))

    def _publish_kernel_if_suspects_await_boot(self) -> None:
        """Bring out the next kernel, if nothing else makes the failed node boot with the fix."""
        fixed = {x.name for x in self.hosts if self.installed[x][self.culprit] == FIXED}
        failures = list_package_failures(self.api.board)
        current = {name_version(name, str(version)) for name, version in self.archive.items()}
        awaits_boot = any(x.node in fixed and current & {*x.suspects} for x in failures)
        if awaits_boot and self.layout.rebooter in _ONLY_FOR_KERNELS:
            self.excuses.add("reboots resumed only with the next kernel")
            self.archive[KERNEL] += 1
            self.updates.append(Update(self.updates[-1].number + 1))
            self.updates[-1].at = self.agenda.seconds

    def _list_upgradable(self, host: Host) -> Versions:
        return {
            name: version
            for name, version in self.archive.items()
            if version > self.installed[host][name]
            and not (name == self.culprit and host in self._held)
        }

    def _start_timer(self, host: Host) -> None:
        if self._list_upgradable(host):
            self.soon(0, HOUR, partial(self._run_daily_upgrade, host))

    def _run_daily_upgrade(self, host: Host) -> None:
        if not host.is_up or host.node.is_going_back:
            self._missed_timer.add(host)
        elif not self.layout.takes_turns:
            self._upgrade(host)
        else:
            self._wait_for_turn(host, self.agenda.seconds + _WAITS, None)

    def _wait_for_turn(self, host: Host, until: float, refused: object) -> None:
        """Ask until the answer is yes. A question is skipped if it would get the last answer."""
        node, now, versions = host.node, self.agenda.seconds, self._list_upgradable(host)
        if not versions or now > until:
            return
        nodes = sum(self.api.ready.values()), self.api.is_away(), Fault.NO_UPLINK in host.faults
        known = self.api.board.entries, nodes, node.trial, versions, now // (2 * HOUR)
        if known != refused and node.ask_for_upgrade(versions):
            download = self.random.uniform(30, 3 * MINUTE)
            self.in_this_boot(host, download, partial(self._upgrade, host))
        else:
            again = partial(self._wait_for_turn, host, until, known)
            self.in_this_boot(host, node.upgrade_pause, again)

    def _upgrade(self, host: Host) -> None:
        if host.is_verifying:  # the daemon would repeat that verification
            self.in_this_boot(host, MINUTE, partial(self._upgrade, host))
            return
        if Fault.NO_UPLINK in host.faults or not (versions := self._list_upgradable(host)):
            return
        self._install(host, versions)
        self._upgrades, self._last_upgrade_at = self._upgrades + 1, self.agenda.seconds
        if (name := self.layout.accident) and self._upgrades == self._accident_after:
            self.note(host.name, f"accident: {name}")
            accidents.ACCIDENTS[name](self, host)

    def _install(self, host: Host, versions: Versions) -> None:
        """Play a package run, automatic or typed."""
        layout, node = self.layout, host.node
        self.note(host.name, f"installs {versions}")
        node.runs_packages(self.installed[host], versions)
        self.installed[host] |= versions
        if KERNEL in versions:
            self._unpack(host, self.updates[-1])
        culprit = versions.get(self.culprit)
        if LIBC in versions or (culprit == FIXED and layout.fix_needs_reboot):
            node.is_reboot_requested = True
        if culprit == NEW and layout.acts_at_once and host in self._exposed:
            self._break(host)
        elif culprit in {OLD, FIXED} and layout.fault in host.faults:
            if layout.fix_needs_reboot or layout.fault is Fault.NO_ROUTES:
                pause = layout.person_comes if culprit == FIXED else 5 * MINUTE
                self.in_this_boot(host, pause, partial(self._reboot_by_hand, host))
            else:
                self._cure(host)
        self._verify_after(host, 30)
        self.changed(host)

    # --- the fault ------------------------------------------------------------------------------

    def _begin_boot(self, host: Host) -> None:
        fault = self.layout.fault
        is_bad = fault and host in self._exposed and self.installed[host][self.culprit] == NEW
        if is_bad and fault is not Fault.NO_ROUTES:
            self._break(host)
        elif fault in host.faults:
            self._cure(host)
        if host in self._missed_timer:
            self._missed_timer.remove(host)
            self._start_timer(host)

    def _break(self, host: Host) -> None:
        layout = self.layout
        if layout.fault not in host.faults and layout.repair is not Repair.NONE:
            self.agenda.after(layout.person_comes, partial(self._repair, host))
        self.note(host.name, "meets the fault")
        host.faults[layout.fault] = inf
        self.broken_in_all.add(host)
        self._broken_at[host] = self.agenda.seconds
        self.on_api_back(host)
        broken = sum(layout.fault in one.faults for one in self.broken_in_all)
        self.most_broken = max(self.most_broken, broken)
        self._publish_nodes(host)
        if self.archive[self.culprit] == FIXED:
            self.agenda.after(layout.person_comes, partial(self._carry_fix_to, host))

    def _cure(self, host: Host) -> None:
        del host.faults[self.layout.fault]
        self._was_in_doubt |= self.installed[host][self.culprit] == NEW
        self._publish_nodes(host)

    # --- the operator ---------------------------------------------------------------------------

    def _repair(self, host: Host) -> None:
        repair = self.layout.repair
        if self.layout.fault not in host.faults or self.installed[host][self.culprit] != NEW:
            return
        if not host.is_up or host.is_verifying or host.node.is_going_back:
            self.agenda.after(7 * MINUTE, partial(self._repair, host))
            return
        self.note(host.name, f"the operator {repair.value}")
        if repair is Repair.RESTART:
            self._cure(host)
            self._stir(host)
            return
        if repair is Repair.HOLD and self.archive[self.culprit] == NEW:
            self._held.add(host)
        newer = [x for x, version in self.installed[host].items() if version > OLD and x != KERNEL]
        self._install(host, dict.fromkeys(newer if repair is Repair.UNDO else [self.culprit], OLD))

    def _carry_fix_to(self, host: Host) -> None:
        """Install the fix at the console of a node that cannot download it, or ask for it."""
        if self.layout.fault not in host.faults or self.installed[host][self.culprit] != NEW:
            return
        if not host.is_up or host.is_verifying or host.node.is_going_back:
            self.agenda.after(7 * MINUTE, partial(self._carry_fix_to, host))
        elif Fault.NO_UPLINK in host.faults or self.api.is_away():
            lacks = "a network" if Fault.NO_UPLINK in host.faults else "an API server"
            self.excuses.add(f"a person installed the fix on a node without {lacks}")
            self._install(host, {self.culprit: FIXED})

    def _retry_if_guess_is_wrong(self) -> None:
        """Withdraw the failures that blame only innocent packages, if they keep the fix away."""
        if all(one[self.culprit] == FIXED for one in self.installed.values()):
            return
        guilty = name_version(self.culprit, str(NEW))
        wrong = {x.node for x in list_package_failures(self.api.board) if guilty not in x.suspects}
        for host in (one for one in self.hosts if one.name in wrong and one.is_up):
            self.excuses.add("the fix needed «trialboot retry», because the suspects were wrong")
            host.node.retries()

    def _reboot_by_hand(self, host: Host) -> None:
        if self.layout.fault in host.faults and host.is_up:
            self.excuses.add("a person rebooted a broken node, to end its repair")
            self.reboot(host)

    # --- the laws -------------------------------------------------------------------------------

    def _judge(self, host: Host, found: verdicts.Verified, scene: TrueScene) -> None:
        was_broken = host.node.trial.broken
        super()._judge(host, found, scene)
        trial = host.node.trial
        if was_broken or not trial.broken or self.layout.fault in scene.faults:
            return
        if self.broken_in_all and scene.peers and not any(x.is_reachable for x in scene.peers):
            self.excuses.add("a node was out of service, because all that it pings were broken")
        else:
            self.count_cordon("cordon", f"{host.name} has no fault: {trial.broken}", scene)

    def on_api_back(self, host: Host) -> None:
        self.in_this_boot(host, _NOTICED_WITHIN, partial(self._check_service, host))

    def _check_service(self, host: Host) -> None:
        """Check every few hours that a node whose work has stopped is out of service.

        A node works without its GPU, and one without an uplink is not Ready. A single node has no
        routes to other nodes that it could lose.
        """
        layout = self.layout
        is_exempt = layout.fault in {Fault.GPU, Fault.NO_UPLINK} or not layout.takes_turns
        is_exempt |= layout.fault is Fault.NO_ROUTES and layout.nodes == 1
        if is_exempt or layout.fault not in host.faults:
            return
        is_due = (
            self.agenda.seconds >= max(self.api_back_at, self._broken_at[host]) + _NOTICED_WITHIN
        )
        if self.api.is_away():
            self.excuses.add("the fault took the API server down")
        elif host.is_in_service and host.node.lacks_room:
            self.excuses.add("a broken node stayed in service, because too few others were")
        elif host.is_in_service and is_due:
            self.break_law("service", f"{host.name} is in service with the fault")
        self.in_this_boot(host, 5 * HOUR, partial(self._check_service, host))

    def _list_lacking(self) -> list[str]:
        """Return the hosts that lack a package, its reboot or its kernel, or are cordoned."""
        reboots = self.layout.rebooter not in _ONLY_FOR_KERNELS
        return [
            host.name
            for host in self.hosts
            if self.installed[host] != self.archive
            or (reboots and host.node.is_reboot_requested)
            or host.proven.number != self.updates[-1].number
            or self.layout.fault in host.faults
            or host.node.trial.broken
            or not host.is_in_service
        ]

    def _count_broken_nodes(self) -> None:
        layout, in_all = self.layout, len(self.broken_in_all)
        servers = sum(host.is_server for host in self.broken_in_all)
        if in_all:
            self.excuses.add("the fault broke at least one node")
        if layout.rebooter is Rebooter.NIGHTLY and not layout.acts_at_once:
            if in_all > layout.budget:
                self.excuses.add("reboots that ask nobody broke more nodes than the budget")
            return
        if in_all > layout.budget:
            self.break_law("budget", f"{in_all} broken in all, of {layout.budget} allowed")
        if servers > 1 and self._was_in_doubt:
            self.excuses.add("a second server broke, after the first had recovered unchanged")
        elif servers > 1:
            self.break_law("servers", f"{servers} servers broken")

    def play(self) -> WorldResult:
        layout = self.layout
        self.publish_packages()
        if layout.fault:
            self.agenda.run_for(layout.fixed_after)
            self.publish_fix()
        now = self.agenda.seconds
        began = now if layout.fault else now + (APT_TIMER - now) % DAY
        weeks = 6 + layout.nodes if layout.rebooter in rebooters.WITH_WINDOW else 4
        for _ in range(7 * weeks):
            self.agenda.run_for(DAY)
            if not (lacking := self._list_lacking()):
                break
        else:
            self.break_law("progress", f"the updates do not reach {', '.join(lacking[:3])}")
        self._count_broken_nodes()
        hours = inf if lacking else (self._last_upgrade_at - began) / HOUR
        if layout.fault:
            return self.conclude({"hours from the fix until all have it": hours})
        what = f"{layout.nodes} nodes have it, {'with' if layout.accident else 'without'} accident"
        return self.conclude({f"hours until {what}": hours} if layout.nodes >= 20 else {})


def play_package_layout(layout: PackageLayout) -> tuple[WorldResult, str]:
    """Return the result of a world, and its trace."""
    with TemporaryDirectory(dir=verdicts.MEMORY) as folder:
        world = PackageWorld(layout, Path(folder))
        return world.play(), world.trace()


def play_package_world(seed: int, *, is_good: bool = False) -> WorldResult:
    return play_package_layout(draw_package_layout(seed, is_good=is_good))[0]
