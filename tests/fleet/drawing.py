"""Draws all that happens in a world from its seed. Every share and time here is an assumption."""

import random
from dataclasses import dataclass, fields, replace
from math import inf
from typing import Final, NamedTuple

from tests.fleet.accidents import ACCIDENTS
from tests.fleet.agenda import DAY, HOUR, MINUTE, WEEK
from tests.fleet.apt import DRAINING_PLAY, LIBC
from tests.fleet.bad_packages import AT_BOOT, AT_ONCE, BadPackage, Repair
from tests.fleet.changes import CARD_LEAVES, OF_EACH_HOST, OF_THE_CLUSTER
from tests.fleet.faults import Fault
from tests.fleet.rebooters import WITH_WINDOW, Rebooter
from tests.fleet.true_node import Outage, Setup
from tests.fleet.true_site import FRIDAYS, SCRIPT
from tests.fleet.worlds import Bug, Layout, draw_layout

CULPRITS: Final = ("systemd", "pam", "runc", "containerd")
COMMON: Final = ("openssl", "tzdata", "curl", "netplan.io", "openssh", "sudo")
OPTIONAL: Final = ("nfs-utils", "lvm2", "vim")
"""Where the nodes' package sets differ, each has these with a chance of one in two."""
_SIZES: Final = (*3 * (1, 2, 3, 3, 3, 4, 4, 5, 6, 6), 8, 8, 12, 20, 20)
_REBOOTERS: Final = (
    *(*6 * (Rebooter.KURED,), *3 * (Rebooter.TIMER,)),
    *(SCRIPT, Rebooter.KURED_WINDOW, Rebooter.WEEKLY),
)
_USUAL: Final = Setup(
    links=frozenset({"bridge", "storage"}),
    has_routing_rule=True,
    mounts=frozenset({"/data", "/shared"}),
    daemonsets=frozenset({"agent", "exporter", "device-plugin"}),
)
K3S: Final = replace(_USUAL, is_k3s=True)
_SETUPS: Final = (_USUAL, _USUAL, replace(_USUAL, cni="cilium"), K3S)
"""There are few, so that worlds share their verifications."""
_OF_KERNELS_ONLY: Final = (Fault.VOLUMES, Fault.ONE_APP, Fault.NOW_AND_THEN)
_IN_PODS: Final = (Fault.APPS_CRASH, Fault.APPS_CRASH, Fault.NO_NEW_PODS, Fault.RESTARTED_APP)
_AT_ONCE: Final = (*AT_ONCE, *2 * (Fault.NO_NAMES, *_IN_PODS), Fault.ONE_APP)
_OF_RUNTIME: Final = frozenset({*_IN_PODS, Fault.ONE_APP, Fault.RUNTIME})
_NOT_HARMLESS: Final = ("disk", "node is", "power fails")
_NEEDED: Final = ("/data", "agent", "device-plugin")
"""Pods or the drawn faults need these, so nobody removes them."""


class Change(NamedTuple):
    at: float
    name: str
    is_at_once: bool
    """Otherwise it acts at each host's next boot."""


class AfterUpgrade(NamedTuple):
    """What happens soon after one of the first upgrades of a night."""

    night: int
    upgrades: int
    pause: float
    name: str


SWITCH, SWITCH_AND_API = "the switch is down", "the switch is down, and so is the API server"


@dataclass(frozen=True, slots=True, kw_only=True)
class MixedLayout(Layout):
    """A cluster with all its kernels, packages, changes and mishaps."""

    setup: Setup = _USUAL
    has_prometheus: bool = True
    """kured asks it."""
    first_kernel: int = 0
    """The night in which it comes out."""
    nights: tuple[tuple[str, ...], ...] = ()
    """The sources that get a good version in each night."""
    bad: BadPackage = BadPackage(fault=None)  # noqa: RUF009  it is frozen
    bad_night: int = 0
    has_apt: bool = True
    has_different_sets: bool = False
    changes: tuple[Change, ...] = ()
    mishaps: tuple[AfterUpgrade, ...] = ()
    pods_start_every: float = inf
    has_broken_application: bool = False
    """At any time some application is broken that has worked before."""
    flaky: tuple[tuple[Fault, float], ...] = ()
    """Faults of services, each with the share of all boots that have it. No seed draws them."""
    added_mishaps: tuple[str, ...] = ()
    """Keys of `MISHAPS`. No seed draws them either."""

    @property
    def reboots_for_packages(self) -> bool:
        return self.rebooter is not Rebooter.TIMER and self.rebooter is not Rebooter.WEEKLY

    @property
    def reboots_weekly(self) -> bool:
        return self.rebooter in {*WITH_WINDOW, FRIDAYS}

    @property
    def has_bad_update(self) -> bool:
        return bool(self.bad.fault or self.bad_kernels)

    @property
    def loses_card(self) -> bool:
        return any(one.name == CARD_LEAVES for one in self.changes)

    def with_rebooter(self, rebooter: str) -> "MixedLayout":
        """Return the same world with another rebooter. The play leaves no version out."""
        return replace(self, rebooter=rebooter, has_apt=self.has_apt and rebooter != DRAINING_PLAY)


def draw_mixed_layout(seed: int) -> MixedLayout:
    dice = random.Random(f"mixed {seed}")  # noqa: S311  it is no secret
    cluster = _draw_cluster_and_kernels(dice, seed)
    count = 6 if cluster.nodes <= 8 else 3
    nights = [_draw_night(dice) if dice.random() < 5 / 7 else () for _ in range(count)]
    bad_night, setup = dice.randrange(count // 2), dice.choice(_SETUPS)
    nights[bad_night] = _draw_night(dice)
    bad = draw_bad_package(dice) if dice.random() < 3 / 5 else BadPackage(fault=None)
    if bad.fault and not bad.acts_at_once:
        nights[bad_night] = tuple(dict.fromkeys((*nights[bad_night], LIBC)))
    return MixedLayout(
        **{one.name: getattr(cluster, one.name) for one in fields(Layout)},
        setup=setup,
        has_prometheus=dice.random() < 1 / 2,
        first_kernel=dice.randrange(count // 2),
        nights=tuple(nights),
        bad=bad,
        bad_night=bad_night,
        has_apt=dice.random() < 5 / 6,
        has_different_sets=dice.random() < 1 / 2,
        changes=_draw_changes(dice, setup, count),
        mishaps=_draw_mishaps(dice, [number for number, some in enumerate(nights) if some]),
        pods_start_every=dice.choice((3 * HOUR, 3 * HOUR, 12 * HOUR, inf)),
        has_broken_application=dice.random() < 1 / 4,
    )


def _draw_cluster_and_kernels(dice: random.Random, seed: int) -> Layout:
    is_late, nodes = dice.random() < 1 / 12, dice.choice(_SIZES)
    layout, rebooter = draw_layout(seed, is_late=is_late), dice.choice(_REBOOTERS)
    nodes = min(nodes, 6) if rebooter in WITH_WINDOW else nodes
    bug, zone = layout.bug, dice.choice((0, nodes // 3, nodes // 2))
    has_storage = nodes > 1 and dice.random() < 1 / 2
    if not is_late and dice.random() < 1 / 2:
        fault = dice.choice((*_OF_KERNELS_ONLY, *[Fault.STORAGE_AGENT] * has_storage))
        bug = Bug(fault, only_in_zone=bug.only_in_zone, chance=bug.chance)
    servers = dice.choice((0, 1, 3, 3)) if nodes >= 3 else 1
    return replace(
        layout,
        nodes=nodes,
        rebooter=rebooter,
        servers=servers,
        kinds=dice.choice((1, 1, 1, 2)),
        zone=zone,
        zone_lag=dice.choice((0, 0, 0, DAY)),
        bug=replace(bug, only_in_zone=bug.only_in_zone and zone > 0),
        pool=dice.choice((0, nodes // 3, nodes // 2)),
        replaces=layout.replaces and servers != 1,  # the controller may need that server
        bad_kernels=dice.choice((0, 0, 1, 1, 2)),
        period=WEEK if rebooter in WITH_WINDOW else 3 * DAY,
        has_storage=has_storage,
    )


def _draw_night(dice: random.Random) -> tuple[str, ...]:
    others = dice.sample((*COMMON, *OPTIONAL), dice.randrange(3))
    return tuple(dict.fromkeys((dice.choice(COMMON), *others, *[LIBC] * (dice.random() < 1 / 12))))


def draw_bad_package(dice: random.Random) -> BadPackage:
    acts_at_once = dice.random() < 3 / 4
    fault = dice.choice(_AT_ONCE if acts_at_once else AT_BOOT)
    repairs = [one for one in Repair if one is not Repair.RESTART or fault is Fault.NO_ROUTES]
    return BadPackage(
        fault=fault,
        culprit=dice.choice(CULPRITS[2:] if fault in _OF_RUNTIME else CULPRITS[:2]),
        acts_at_once=acts_at_once,
        spares=dice.choice((0, 0, 0, 1 / 2)),
        repair=dice.choice(repairs),
        person_comes=dice.choice((30 * MINUTE, 4 * HOUR, 30 * HOUR)),
        fixed_after=dice.choice((2 * DAY, 4 * DAY, 4 * DAY)),
        fix_needs_reboot=dice.random() < 1 / 3,
    )


def list_possible_changes(setup: Setup) -> list[str]:
    return [
        name
        for name, change in (*OF_EACH_HOST.items(), *OF_THE_CLUSTER.items())
        if change(setup) != setup and not any(word in name for word in _NEEDED)
    ]


def draw_change(dice: random.Random, name: str, days: int) -> Change:
    """Draw a change in working hours. A link or a rule may also be removed on running hosts."""
    is_live = name in OF_THE_CLUSTER or (name.endswith("removed") and dice.random() < 1 / 2)
    return Change(dice.randrange(1, days) * DAY + dice.uniform(-4 * HOUR, 5 * HOUR), name, is_live)


def _draw_changes(dice: random.Random, setup: Setup, days: int) -> tuple[Change, ...]:
    names = dice.sample(list_possible_changes(setup), dice.choice((0, 0, 0, 1, 1, 2)))
    return tuple(draw_change(dice, name, days) for name in names)


def _draw_mishaps(dice: random.Random, nights: list[int]) -> tuple[AfterUpgrade, ...]:
    accidents = [name for name in ACCIDENTS if not any(word in name for word in _NOT_HARMLESS)]
    kinds = ((1 / 3, (SWITCH, SWITCH_AND_API)), (1 / 4, accidents), (1 / 8, list(Outage)))
    return tuple(
        AfterUpgrade(
            dice.choice(nights),
            dice.randint(1, 3),
            dice.choice((0, 0, 3 * MINUTE, 15 * MINUTE)),
            dice.choice(names),
        )
        for chance, names in kinds
        if dice.random() < chance
    )
