"""Counts a world's reboots by their true reason, and those that vital packages cost besides."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final

from tests.fleet import figures
from tests.fleet.agenda import DAY
from tests.fleet.apt import FIXED, LIBC, VITAL, Versions
from tests.fleet.figures import Score
from tests.fleet.hosts import Host, Update
from tests.fleet.rebooters import wants_reboot_for_new_pods

if TYPE_CHECKING:
    from tests.fleet.mixed_world import MixedWorld

KERNEL, ROLLBACK, NEW_LIBC, FIX = "a kernel", "a rollback", "libc", "the fix of a bad package"
UNPLANNED: Final = "other: an accident, a crash or a repair"
PLAY: Final = "other: the play, after each upgrade"
EXTRA, UNEXPLAINED = "other: a vital package", "other: no known reason"
REASONS: Final = (KERNEL, NEW_LIBC, ROLLBACK, FIX, UNPLANNED, PLAY, EXTRA, UNEXPLAINED)


class RebootCount:
    def __init__(self, world: MixedWorld) -> None:
        self._world = world
        self.by_reason: Counter[str] = Counter()
        self._extra: dict[int, int] = {}
        """For each night with a vital source."""
        self._nights: dict[tuple[str, int], int] = {}
        """The night in which each vital version has come out."""
        self._installed: dict[Host, Versions] = {}
        """What each host has installed in its present boot."""
        self._planned: set[Host] = set()

    def note_release(self, versions: Versions) -> None:
        night = int(self._world.agenda.seconds // DAY)
        for name in VITAL.intersection(versions):
            self._nights[name, versions[name]] = night
            self._extra.setdefault(night, 0)

    def note_install(self, host: Host, versions: Versions) -> None:
        self._installed.setdefault(host, {}).update(versions)

    def note_planned(self, host: Host) -> None:
        """Note that the reboot which begins now is the rebooter's."""
        self._planned.add(host)

    def count(self, host: Host, boots: Update) -> None:
        installed = self._installed.pop(host, {})
        reason = self._find_reason(host, boots, installed)
        nights = [self._nights[one] for one in installed.items() if one in self._nights]
        if reason == EXTRA and nights:
            self._extra[max(nights)] += 1
        self.by_reason[UNEXPLAINED if reason == EXTRA and not nights else reason] += 1
        self._planned.discard(host)

    def _find_reason(self, host: Host, boots: Update, installed: Versions) -> str:
        world, node, is_planned = self._world, host.node, host in self._planned
        is_fixed = world.bad.fix_needs_reboot and installed.get(world.culprit) == FIXED
        is_refused = node.running is not node.wanted and not wants_reboot_for_new_pods(host)
        reasons = (
            (
                ROLLBACK,
                boots.number < host.runs.number or (is_planned and node.trial.wants_reboot),
            ),
            (UNPLANNED, not is_planned),
            (KERNEL, boots.number > host.runs.number),
            (NEW_LIBC, LIBC in installed),
            (FIX, is_fixed),
            (PLAY, world.play_run and installed),
            (KERNEL, is_refused),  # it reboots for a kernel that does not get its turn
        )
        return next((reason for reason, holds in reasons if holds), EXTRA)

    def conclude(self, score: Score) -> None:
        for count in self._extra.values():
            score.answer(figures.EXTRA_REBOOTS, count, self._world.layout.rebooter)
        score.answer(figures.REBOOTS, self.by_reason.total())
        for reason in REASONS:
            score.answer(figures.REBOOTS, self.by_reason[reason], reason)
