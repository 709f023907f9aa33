"""What `--mishaps` adds to a drawn world: clocks that step, full disks and lost boards.

Each throw has dice of its own, so the rest of a world is drawn as without the option. A further
kind is a class with `meet`, and a row of `MISHAPS`.
"""

from __future__ import annotations

import random
from collections import Counter
from collections.abc import Callable, Mapping
from enum import Enum
from functools import partial
from typing import TYPE_CHECKING, Final, Protocol

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.full_disks import fill_disk
from tests.fleet.hosts import Host
from tests.fleet.site import REPEAT
from trialboot.core.rollout.board import Board

if TYPE_CHECKING:
    from tests.fleet.mixed_world import MixedWorld

_YEAR: Final = 365 * DAY


class Occasion(Enum):
    """What a mishap is aimed at. It has just begun on a host."""

    TURN = "a package turn"
    RUN = "a package run"
    BAD_RUN = "a run with the bad package"
    REPAIR = "a repair"
    TRIAL = "a trial"
    SOAK = "a kernel's soak"
    FAILURE = "a reported failure"


class Mishap(Protocol):
    def meet(self, occasion: Occasion, host: Host, dice: random.Random) -> None:
        """Perhaps plan a mishap. No other call gets these dice."""


def is_hit(world: MixedWorld, occasion: Occasion, dice: random.Random) -> bool:
    """Draw whether an occasion gets a mishap. Large clusters get no more than small ones."""
    is_rare = occasion in {Occasion.BAD_RUN, Occasion.REPAIR, Occasion.FAILURE}
    return dice.random() < (1 / 3 if is_rare else 1 / (3 * world.layout.nodes))


def expect_polls(world: MixedWorld, hosts: list[Host]) -> None:
    """Skip none of these hosts' next polls. Each comes when the product has planned it."""
    world.api.refused.clear()
    world.api.unmoved.clear()
    for host in (one for one in hosts if one.is_up):
        host.node._poll_soon()


class SteppedClocks:
    """Steps the clock of a node, that of the API server, or all, as a bad time server does."""

    def __init__(self, world: MixedWorld) -> None:
        self._world = world

    def meet(self, occasion: Occasion, host: Host, dice: random.Random) -> None:
        world = self._world
        if not is_hit(world, occasion, dice):
            return
        hosts, has_api = dice.choices((([host], False), ([], True), (None, True)), (3, 2, 1))[0]
        sizes = (
            dice.uniform(2 * MINUTE, HOUR),
            dice.uniform(HOUR, 12 * HOUR),
            dice.uniform(DAY, 10 * DAY),
            _YEAR,
        )
        size = dice.choices(sizes, (9, 8, 2, 1))[0]
        seconds = round(size) * dice.choice((1, -1))
        pause = dice.uniform(0, 2 * MINUTE if occasion is Occasion.TURN else 30 * MINUTE)
        step = partial(self.step, [*world.hosts] if hosts is None else hosts, has_api=has_api)
        world.agenda.after(pause, partial(step, seconds))
        if size == _YEAR or dice.random() < 2 / 3:  # a year off, certificates soon call somebody
            lasts = dice.choice((5 * MINUTE, HOUR, 12 * HOUR)) * dice.uniform(1 / 2, 1)
            world.agenda.after(pause + lasts, partial(step, -seconds))

    def step(self, hosts: list[Host], seconds: int, *, has_api: bool) -> None:
        world = self._world
        concerned = world.hosts if has_api else hosts
        expect_polls(world, concerned)
        clocks = {one.name: one.node.clock for one in hosts}
        for name, clock in (clocks | ({"api": world.api.clock} if has_api else {})).items():
            clock.step(seconds)
            world.note(name, f"its clock steps by {seconds} s, and is {clock.ahead} s ahead")
        for pause in (REPEAT, abs(seconds) + REPEAT):  # by then, dates of the future have passed
            world.agenda.after(pause, partial(self._look_again, concerned))

    def _look_again(self, hosts: list[Host]) -> None:
        """Play the routine verifications and polls, which may now count other ages of pods."""
        for host in (one for one in hosts if one.is_up):
            self._world._learn_work(host)
            self._world._plan_looks(host)
        expect_polls(self._world, hosts)


class FullDisks:
    """Fills a node's /var for minutes to days: between a yes and its run, in a run, or later."""

    def __init__(self, world: MixedWorld) -> None:
        self._world = world

    def meet(self, occasion: Occasion, host: Host, dice: random.Random) -> None:
        world = self._world
        if not is_hit(world, occasion, dice):
            return
        lengths = (
            dice.uniform(2 * MINUTE, HOUR),
            dice.uniform(HOUR, 12 * HOUR),
            dice.uniform(12 * HOUR, 3 * DAY),
        )
        fill = partial(fill_disk, world, host, dice.choice(lengths))
        if occasion not in {Occasion.SOAK, Occasion.FAILURE} and dice.random() < 1 / 2:
            fill()  # nothing of what begins now is stored
        else:
            world.agenda.after(dice.uniform(0, 10 * MINUTE), fill)


class LostBoards:
    """Restores the board from a backup that is hours old, or takes it away for some minutes."""

    def __init__(self, world: MixedWorld) -> None:
        self._world = world
        self._backups: list[tuple[float, Board]] = [(0.0, world.api.board)]
        self._missing = 0
        world.on_change.append(self._back_up)

    def _back_up(self, _: Host | None) -> None:
        if (board := self._world.api.board) is not self._backups[-1][1]:
            self._backups.append((self._world.agenda.seconds, board))

    def meet(self, occasion: Occasion, _host: Host, dice: random.Random) -> None:
        is_meant = occasion in {Occasion.TURN, Occasion.SOAK, Occasion.FAILURE}
        if not (is_meant and is_hit(self._world, occasion, dice)):
            return
        if dice.random() < 1 / 2:
            mishap = partial(self.restore, dice.uniform(HOUR, 24 * HOUR), dice.choice((0, 10**9)))
        else:
            mishap = partial(self.take_away, dice.uniform(2 * MINUTE, 20 * MINUTE))
        self._world.agenda.after(dice.uniform(0, dice.choice((30 * MINUTE, DAY))), mishap)

    def restore(self, age: float, bump: int = 0) -> None:
        world = self._world
        made = max(0.0, world.agenda.seconds - age)
        world.note("cluster", f"the board is restored from {age / HOUR:.1f} hours ago")
        expect_polls(world, world.hosts)
        backup = next(x for at, x in reversed(self._backups) if at <= made)
        world.api.restore(backup.entries, backup.version, bump=bump)

    def take_away(self, seconds: float) -> None:
        self._count_missing(1)
        self._world.agenda.after(seconds, partial(self._count_missing, -1))

    def _count_missing(self, change: int) -> None:
        world = self._world
        self._missing += change
        world.api.is_board_missing = self._missing > 0
        world.note("cluster", f"the board is {'missing' if self._missing else 'back'}")
        expect_polls(world, world.hosts)
        world.changed(None)


MISHAPS: Final[Mapping[str, Callable[[MixedWorld], Mishap]]] = {
    "clocks": SteppedClocks,
    "disks": FullDisks,
    "boards": LostBoards,
}


def parse_mishaps(text: str) -> tuple[str, ...]:
    """Parse `NAME,NAME`. Raises `ValueError`."""
    names = {*text.split(",")}
    if unknown := names - MISHAPS.keys():
        raise ValueError(f"no such mishap: {min(unknown)}")
    return tuple(name for name in MISHAPS if name in names)


class AddedMishaps:
    """The mishaps of one world, by their names."""

    def __init__(self, world: MixedWorld) -> None:
        self._world = world
        self.kinds = {name: MISHAPS[name](world) for name in world.layout.added_mishaps}
        self._counts: Counter[tuple[Occasion, str]] = Counter()

    def aim_at(self, occasion: Occasion, host: Host) -> None:
        self._counts[occasion, host.name] += 1
        throw = f"{occasion.name} {host.name} {self._counts[occasion, host.name]}"
        for name, mishap in self.kinds.items():
            mishap.meet(occasion, host, self._world._make_dice(f"{name} {throw}"))
