"""An ordinary year of three k3s servers: a drawn world in which nothing is aimed at an update.

Every rate here is an assumption. A person types only for a real fault, or once a good update has
stood still for days.
"""

import random
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Final

from tests.fleet import causes, figures
from tests.fleet.agenda import DAY, HOUR, MINUTE, WEEK
from tests.fleet.apt import LIBC, NEW, VITAL
from tests.fleet.bad_packages import BadPackage, Repair
from tests.fleet.causes import Cause, describe, list_kinds
from tests.fleet.changes import CARD_LEAVES
from tests.fleet.drawing import (
    COMMON,
    K3S,
    OPTIONAL,
    SWITCH,
    MixedLayout,
    draw_bad_package,
    draw_change,
    list_possible_changes,
)
from tests.fleet.faults import Fault
from tests.fleet.figures import Result
from tests.fleet.good_updates import Rollout
from tests.fleet.hosts import Update
from tests.fleet.mixed_world import ACCEPT, NEW_DISK, MixedWorld
from tests.fleet.pods import CRASHES
from tests.fleet.rebooters import Rebooter
from tests.fleet.site import FREED_DRAIN
from tests.fleet.troubles import TROUBLES
from tests.fleet.true_node import Outage
from tests.fleet.worlds import Bug

YEAR: Final = 365
BREAKS, POWER_CUT = "an application breaks by itself", "the power fails"
UNREADY, OUTAGE, DEAD_DISK = "a DaemonSet is not ready", "an outage", "a disk dies"
_PER_YEAR: Final[Mapping[str, float]] = {
    BREAKS: 4,
    "bad release": 6,
    "database outage": 1,
    "restart finds no image": 1 / 3,
    "restart finds no Secret": 1 / 3,
    "restart crashes": 1 / 3,
    "crashes now and then": 1,
    POWER_CUT: 1,
    UNREADY: 1.5,
    SWITCH: 1,
    OUTAGE: 1,
    DEAD_DISK: 1 / 10,
}
_CHANGES_PER_YEAR: Final = 1
_BAD_PACKAGE, _BAD_KERNEL = 1 / 3, 1 / 3
"""The chances that a year has one."""
_PACKAGE_NIGHT, _WITH_VITAL, _WITH_LIBC = 2 / 7, 1 / 8, 1 / 26
"""The chance that a night has packages, and that such a night has one of these."""
_PLAIN: Final = tuple(one for one in (*COMMON, *OPTIONAL) if one not in VITAL)
_BUGS: Final = (
    *map(Bug, (Fault.LOST_DRIVER, Fault.APPS_CRASH, Fault.ONE_APP, Fault.VOLUMES)),
    *(Bug(after=25 * MINUTE, panics=True), Bug(after=2 * HOUR)),
)
_OF_DRAINS: Final = (FREED_DRAIN, f"after {causes.BLOCKED_DRAIN}")
_LAST_DAYS: Final = 60
"""For so long after the year at most, the last updates may still arrive."""


@dataclass(frozen=True, slots=True, kw_only=True)
class YearLayout(MixedLayout):
    kernels: tuple[float, ...] = ()
    """When each comes out."""
    bad_kernel: int = 0
    """The number of the one that has the bug; 0 if none has."""
    events: tuple[tuple[float, str], ...] = ()

    @property
    def has_bad_update(self) -> bool:
        return bool(self.bad.fault or self.bad_kernel)


def draw_year(seed: int, days: int = YEAR) -> YearLayout:
    dice = random.Random(f"year {seed}")  # noqa: S311  it is no secret
    bad = draw_bad_package(dice) if dice.random() < _BAD_PACKAGE else BadPackage(fault=None)
    vital = sorted(VITAL - {LIBC, bad.culprit})
    kernels = [dice.uniform(0, 2 * WEEK)]
    while (at := kernels[-1] + dice.uniform(2 * WEEK, 3 * WEEK)) < days * DAY:
        kernels.append(at)
    has_bad_kernel = dice.random() < _BAD_KERNEL and len(kernels) > 1
    names = [one for one in list_possible_changes(K3S) if one != CARD_LEAVES]
    changes = [dice.choice(names) for _ in _draw_times(dice, _CHANGES_PER_YEAR, days)]
    events = [(at, x) for x, rate in _PER_YEAR.items() for at in _draw_times(dice, rate, days)]
    return YearLayout(
        seed=seed,
        nodes=3,
        servers=3,
        setup=K3S,
        has_storage=True,
        rebooter=Rebooter.KURED,
        has_prometheus=dice.random() < 1 / 2,
        pods_start_every=3 * DAY,
        nights=tuple(_draw_night(dice, vital) for _ in range(days)),
        bad=bad,
        bad_night=dice.randrange(days),
        kernels=tuple(kernels),
        bad_kernels=0,
        bad_kernel=dice.randrange(1, len(kernels)) if has_bad_kernel else 0,
        bug=dice.choice(_BUGS),
        changes=tuple(draw_change(dice, name, days) for name in changes),
        events=tuple(sorted(events)),
    )


def _draw_times(dice: random.Random, per_year: float, days: int) -> Iterator[float]:
    at = DAY
    while (at := at + dice.expovariate(per_year) * YEAR * DAY) < days * DAY:
        yield at


def _draw_night(dice: random.Random, vital: list[str]) -> tuple[str, ...]:
    if dice.random() >= _PACKAGE_NIGHT:
        return ()
    return (
        *dice.sample(_PLAIN, dice.randint(1, 3)),
        *[dice.choice(vital)] * (dice.random() < _WITH_VITAL),
        *[LIBC] * (dice.random() < _WITH_LIBC),
    )


class OrdinaryYear(MixedWorld):
    layout: YearLayout

    def has_bug(self, update: Update) -> bool:
        return 0 < update.number == self.layout.bad_kernel

    def _plan_kernels(self) -> None:
        for at in self.layout.kernels:
            self._at(max(at, self.agenda.seconds), self._publish_kernel)

    # --- what happens besides -------------------------------------------------------------------

    def _begin_troubles(self, rollout: str, within: float) -> None:
        """Aim no trouble at a rollout."""

    def _plan_life(self) -> None:
        super()._plan_life()
        for at, name in self.layout.events:
            self._at(at, partial(self._happen, name, self._make_dice(f"{name} {at}")))

    def _happen(self, name: str, dice: random.Random) -> None:
        if name in TROUBLES:
            self._begin_trouble(name)
        elif name == BREAKS:
            self._break_application(dice)
        elif name in {SWITCH, OUTAGE}:
            self._meet(name if name == SWITCH else dice.choice(list(Outage)), self.hosts[0])
        else:
            self._strike_hosts(name, dice)

    def _break_application(self, dice: random.Random) -> None:
        app = dice.choice([one for one in self.scheduler.apps if one.name.startswith("app-")])
        lasts = dice.choice((3 * HOUR, DAY, 3 * DAY, 2 * WEEK))
        self.note("cluster", f"{app.name} breaks by itself, for {lasts / HOUR:.0f} hours")
        self.tally.count_trouble(BREAKS)
        self.scheduler.set_trouble(app, CRASHES)
        self.agenda.after(lasts, partial(self.scheduler.set_trouble, app, ""))

    def _strike_hosts(self, name: str, dice: random.Random) -> None:
        hosts = [dice.choice(self.hosts)] if name == DEAD_DISK else self.hosts
        self.note("cluster", name)
        self._note_accident(Cause(causes.ACCIDENT, name), hosts)
        lasts = dice.choice((HOUR, 6 * HOUR, 2 * DAY))
        for host in hosts:
            if name == POWER_CUT:
                self.reset(host)
            elif name == UNREADY:
                self.afflict(host, Fault.BACKEND_DOWN, lasts)
            else:
                self.afflict(host, Fault.DEAD_DISK, 10 * DAY)

    # --- the operator ---------------------------------------------------------------------------

    def play(self) -> Result:
        still: dict[Rollout, tuple[object, int]] = {}
        visits: list[tuple[bool, str]] = []
        for day in range(len(self.layout.nights) + _LAST_DAYS):
            self.run_day_with_resets()
            visits += self._list_chores()
            still = {x: self._count_still_days(x, still) for x in self.tally.good.list_open()}
            if stopped := [one for one, (_, days) in still.items() if days >= self.patience]:
                visits.append(self._rescue(stopped))
                still.clear()
            if day >= len(self.layout.nights) and not self.list_lacking():
                break
        if self.broken_in_all and self.bad.repair is not Repair.NONE:
            visits.append((True, "a person repaired a node after the bad package"))
        return self._conclude(visits)

    def _count_still_days(
        self, rollout: Rollout, still: Mapping[Rollout, tuple[object, int]]
    ) -> tuple[object, int]:
        """Return how far a rollout has got, and for how many days it has not moved on."""
        has = [self.tally.good.has(host, rollout.versions) for host in self.hosts]
        trials = sum(len(one.trials) for one in self.updates[rollout.kernel :])
        reboots = [*map(self.awaits_reboot, self.hosts)] if LIBC in rollout.versions else []
        now, (before, days) = (has, rollout.kernel and trials, reboots), still.get(rollout, (0, 0))
        awaits_fix = self.archive[self.culprit] == NEW or self.has_dead_disk
        awaits_fix |= bool(rollout.kernel) and self.has_bug(self.updates[-1])
        return now, days + 1 if now == before and not awaits_fix else 0

    def _rescue(self, stopped: list[Rollout]) -> tuple[bool, str]:
        """Send a person; return whether a real fault is to blame, and the causes."""
        found = self.tally.good.count_rescue(stopped)
        what = " and ".join(sorted({one.kind for one in stopped}))
        self.note("cluster", f"{ACCEPT}: {[one.versions for one in stopped]} stand still")
        self._accept_and_retry()
        is_real = not causes.REAL_FAULTS.isdisjoint(list_kinds(found))
        return is_real, f"{what} stand still after {describe(found)}"

    def _list_chores(self) -> list[tuple[bool, str]]:
        """Return what else a person has done today, and whether a real fault called for it."""
        is_bad_out = self.archive[self.culprit] == NEW or self.has_bug(self.updates[-1])
        is_real = is_bad_out or not all(map(self.is_healthy, self.hosts))
        chores = (one for one in sorted(self.tally.take_excuses()) if "a person" in one)
        return [(is_real or one == NEW_DISK or "broken" in one, one) for one in chores]

    def _conclude(self, visits: list[tuple[bool, str]]) -> Result:
        words = {False: "without a real fault", True: "for a real fault"}
        for is_real, part in words.items():
            has_typed = any(real is is_real for real, _ in visits)
            self.tally.score.answer(figures.YEARS_TYPED, has_typed, part)
        is_blamed = any(not real and not why.endswith(_OF_DRAINS) for real, why in visits)
        part = f"{words[False]}, for more than a drain that a disruption budget blocks"
        self.tally.score.answer(figures.YEARS_TYPED, is_blamed, part)
        persons = [f"{words[is_real]}: {why}" for is_real, why in visits]
        return replace(self.tally.conclude(), persons=persons)
