"""Follows the good updates of one world: when they arrive, and why they need a person."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final

from tests.fleet import causes as kinds
from tests.fleet import figures
from tests.fleet.agenda import DAY, HOUR
from tests.fleet.apt import APT_TIMER, KERNEL, LIBC, NEW, OLD, VITAL, WAITS, Versions
from tests.fleet.causes import Cause, CauseFinder, Causes, count_events, describe, list_kinds
from tests.fleet.figures import Score
from tests.fleet.hosts import Host, Update
from trialboot.core.rollout.board_entries import Entry, Failed, PackagesFailed
from trialboot.package_rollout.failures.package_results import name_version

if TYPE_CHECKING:
    from tests.fleet.mixed_world import MixedWorld

_PLAY_STOPS: Final = "the play stops"


@dataclass(eq=False)
class Rollout:
    """The good versions of one night, or a good kernel."""

    versions: Versions
    begins: float
    """The first run of apt's timer after they have come out."""
    arrived: float = inf
    rescue: Causes = frozenset()
    """What had stopped it when a person came."""
    stops: Causes = frozenset()
    """Those of these causes that did so by stopping a package."""
    has_awaited_disk: bool = False
    is_undisturbed: bool = True
    """No bad update was out on its first morning."""
    failures: list[Entry] = field(default_factory=list)
    rollbacks: int = 0

    @property
    def kernel(self) -> int:
        """The number of its kernel; 0 for packages."""
        return self.versions.get(KERNEL, OLD) - OLD

    @property
    def kind(self) -> str:
        return "kernels" if self.kernel else "packages"


class GoodUpdates:
    def __init__(self, world: MixedWorld, score: Score, causes: CauseFinder) -> None:
        self._world, self._score, self._causes = world, score, causes
        self.rollouts: list[Rollout] = []
        self.kernels: dict[int, Rollout] = {}
        self.stopped_by: set[str] = set()
        """The kinds of causes that have kept a good package from some node overnight."""
        self._booted_libc: dict[Host, int] = {}

    def begin_rollout(self, versions: Versions) -> None:
        agenda = self._world.agenda
        rollout = Rollout(versions, agenda.seconds + (APT_TIMER - agenda.seconds) % DAY)
        self.rollouts.append(rollout)
        if rollout.kernel:
            self.kernels[rollout.kernel] = rollout
        else:
            agenda.after(rollout.begins - agenda.seconds, partial(self._begin_night, rollout))

    def has(self, host: Host, versions: Versions) -> bool:
        if KERNEL in versions:
            return host.proven.number >= versions[KERNEL] - OLD
        has = self._world.installed[host]
        return all(has.get(name, version) >= version for name, version in versions.items())

    def count_arrivals(self) -> None:
        for rollout in (one for one in self.rollouts if one.arrived == inf):
            if all(self.has(host, rollout.versions) for host in self._world.hosts):
                rollout.arrived = self._world.agenda.seconds

    def list_open(self) -> list[Rollout]:
        """Return the rollouts that some host lacks, or whose libc still waits for a reboot."""
        world = self._world
        waiting = filter(world.awaits_reboot, world.hosts)
        booted = min((self._booted_libc.get(host, OLD) for host in waiting), default=inf)
        return [x for x in self.rollouts if x.arrived == inf or x.versions.get(LIBC, 0) > booted]

    def note_failure(self, report: Entry) -> None:
        for number, rollout in self.kernels.items():
            if isinstance(report, Failed) and is_about_kernel(report, number):
                rollout.failures.append(report)

    def note_boot(self, host: Host, boots: Update) -> None:
        self._booted_libc[host] = self._world.installed[host][LIBC]
        if boots.number < host.runs.number and host.runs.number in self.kernels:
            self.kernels[host.runs.number].rollbacks += 1

    # --- stopped versions -----------------------------------------------------------------------

    def list_package_failures(self, version: str) -> list[PackagesFailed]:
        reports = self._world.api.board.reports
        return [x for x in reports if isinstance(x, PackagesFailed) and version in x.suspects]

    def _explain_stops(self, versions: Versions) -> Causes:
        """Return the true causes of the failures that stop any of these versions."""
        stopped = self._world.hosts[0].node.list_stopped_versions()
        names = {*name_versions(versions)}.intersection(stopped)
        return self._causes.list_causes(x for y in names for x in self.list_package_failures(y))

    def look_at_stops(self) -> None:
        """Note why good versions are stopped that some host still has to install or to boot."""
        world = self._world
        for host in world.hosts:
            waiting = world.installed[host] if world.awaits_reboot(host) else {}
            for name, version in (waiting | world.list_upgradable(host)).items():
                found = list_kinds(self._explain_stops({name: version}) if version > OLD else ())
                if kinds.BAD_PACKAGE not in found:
                    self.stopped_by |= found

    def _begin_night(self, rollout: Rollout) -> None:
        world = self._world
        is_bad_out = world.archive[world.culprit] == NEW or world.has_bug(world.updates[-1])
        rollout.is_undisturbed = not is_bad_out and all(map(world.is_healthy, world.hosts))
        stopped = world.hosts[0].node.list_stopped_versions()
        wanted = {x for host in world.hosts for x in name_versions(world.list_upgradable(host))}
        if world.layout.has_apt and wanted.intersection(stopped):
            self._follow_unrelated(rollout, set(world.hosts))

    def _follow_unrelated(self, rollout: Rollout, hosts: set[Host]) -> None:
        """Follow versions for two nights, unless the budget fills or they become suspects."""
        world = self._world
        out = [one for one in world.hosts if not world.is_healthy(one) or not one.is_at_rest]
        out += [x for x in world.hosts if x not in out and x.node.trial.wants_reboot]
        is_suspect = any(map(self.list_package_failures, name_versions(rollout.versions)))
        if len(out) >= world.layout.budget or is_suspect or world.api.is_away():
            return
        is_server_out = any(one.is_server for one in out)
        hosts = {x for x in hosts if x in world.hosts and x not in out}
        hosts = {
            x for x in hosts if not (x.is_server and is_server_out) and not x.node.is_disk_full
        }
        lacking = [x for x in world.hosts if x in hosts and not self.has(x, rollout.versions)]
        if lacking and world.agenda.seconds < rollout.begins + DAY + HOUR + WAITS:
            world.agenda.after(HOUR, partial(self._follow_unrelated, rollout, hosts))
        elif hosts:
            self._score.answer(figures.UNRELATED_ARRIVES, not lacking)
            if lacking:
                name, asked = lacking[0].name, lacking[0].node.asked
                why = asked.upgrade_wait.why if asked and asked.upgrade_wait else "no wait is left"
                self._score.break_law("unrelated", f"{name} lacks {rollout.versions}: {why}")

    # --- persons --------------------------------------------------------------------------------

    def count_rescue(self, rollouts: Iterable[Rollout]) -> Causes:
        """Count these rollouts as ones that have needed a person; return all their causes."""
        self.look_at_stops()
        found: Causes = frozenset()
        for rollout in rollouts:
            stops, others = self._explain_standstill(rollout)
            found |= stops | others
            if not rollout.rescue:
                rollout.rescue, rollout.stops = stops | others, stops
        return found

    def _explain_standstill(self, rollout: Rollout) -> tuple[Causes, Causes]:
        """Return the causes of the stopped packages that hold a rollout now, and any others."""
        world = self._world
        lacking = [x for x in world.hosts if not self.has(x, rollout.versions)]
        stops: Causes = frozenset()
        behind = lacking or [*filter(world.awaits_reboot, world.hosts)]
        for host in behind:
            stops |= self._explain_stops(self._list_obstacles(host, rollout))
        standing = (x for x in world.api.board.reports if is_about_kernel(x, rollout.kernel))
        names = {x.name for x in lacking} | {x.node for x in standing if isinstance(x, Failed)}
        others = self._causes.list_causes(x for x in rollout.failures if x.node in names)
        if not (stops or others):
            losses = frozenset().union(*map(self._causes.list_causes_of_verdict, world.hosts))
            others = self._causes.explain_blocked_drains(behind) or losses
        if not (stops or others):
            stops = self._explain_stops(world.archive)
        return stops, others or (frozenset() if stops else self._explain_silent_standstill())

    def _list_obstacles(self, host: Host, rollout: Rollout) -> Versions:
        """Return the versions whose stop would keep a host from installing or booting these."""
        world, wait = self._world, host.node.asked and host.node.asked.package_wait
        plan = world.list_upgradable(host)
        own = {name: plan[name] for name in plan if name in rollout.versions}
        if own:
            return own if world.leaves_out else plan
        return world.installed[host] if wait and wait.is_stopped else {}

    def _explain_silent_standstill(self) -> Causes:
        world, reports = self._world, self._world.api.board.reports
        if any(world.bad.fault in one.faults for one in world.hosts):
            return frozenset({Cause(kinds.BAD_PACKAGE)})
        if not all(map(world.is_healthy, world.hosts)):
            return frozenset({Cause(kinds.BAD_KERNEL)})
        if world.play_run and world.play_run.stopped_by:
            return frozenset({Cause(_PLAY_STOPS, world.play_run.stopped_by)})
        unhealthy = (
            x for x in reports if isinstance(x, Failed | PackagesFailed) and x.is_unhealthy
        )
        return self._causes.list_causes(unhealthy) or frozenset({Cause(kinds.UNEXPLAINED)})

    def count_new_disk(self) -> None:
        for rollout in self.list_open():
            rollout.has_awaited_disk |= self._world.agenda.seconds > rollout.begins + 2 * DAY

    # --- the end --------------------------------------------------------------------------------

    def conclude(self) -> None:
        for rollout in self.rollouts:
            (self._count_kernel if rollout.kernel else self._count_packages)(rollout)
            self._count_person(rollout)
            self._check_innocence(rollout)
        for kind in sorted(self.stopped_by):
            self._score.answer(figures.HELD_OVERNIGHT, 1, kind)

    def list_persons(self) -> list[str]:
        """Return what a person was needed for, each with the number of rollouts."""
        has = "with" if self._world.layout.bad.fault else "without"
        needs = Counter((x.kind, describe(x.rescue)) for x in self.rollouts if x.rescue)
        needs += Counter((x.kind, "a new disk") for x in self.rollouts if x.has_awaited_disk)
        return [f"{kind}, {has} a bad package: {why}" for kind, why in needs.elements()]

    def _count_kernel(self, rollout: Rollout) -> None:
        answer, hours = self._score.answer, (rollout.arrived - rollout.begins) / HOUR
        answer(figures.KERNEL_HOURS, inf if rollout.rescue else hours, self._world.layout.rebooter)
        answer(figures.ROLLBACKS, rollout.rollbacks > 0)
        causes = self._causes.list_causes(rollout.failures if rollout.rollbacks else ())
        for kind in sorted(list_kinds(causes)):
            answer(figures.ROLLBACK_CAUSES, 1, kind)
        is_bad = kinds.BAD_PACKAGE in list_kinds(rollout.stops)
        answer(figures.PACKAGE_STOPS_KERNEL, is_bad, "the bad one, or its suspects")
        answer(figures.PACKAGE_STOPS_KERNEL, bool(rollout.stops) and not is_bad, "a good one")

    def _count_packages(self, rollout: Rollout) -> None:
        layout, answer = self._world.layout, self._score.answer
        hours = (rollout.arrived - rollout.begins) / HOUR
        if not rollout.is_undisturbed:
            return
        vital = "vital" if VITAL.intersection(rollout.versions) else "not vital"
        for part in ("", vital, f"{vital}, {layout.rebooter}") if layout.nodes == 20 else ():
            answer(figures.PACKAGE_HOURS, hours, part)
        has = "always" if layout.has_broken_application else "not always"
        answer(figures.LATE_PACKAGES, hours > 48, f"{has} a broken application")

    def _count_person(self, rollout: Rollout) -> None:
        layout, answer = self._world.layout, self._score.answer
        group = f"{rollout.kind}, {'with' if layout.bad.fault else 'without'} a bad package"
        hardware = kinds.CARD if layout.loses_card else "all hardware stays"
        for part in ("", group, f"{group}, {hardware}"):
            answer(figures.NEEDS_PERSON, bool(rollout.rescue), part)
        answer(figures.NEEDS_DISK, rollout.has_awaited_disk, rollout.kind)
        if rollout.rescue:
            why = " and ".join(sorted(list_kinds(rollout.rescue)))
            answer(figures.RESCUE_CAUSES, 1, f"{rollout.kind}, {why}")

    def _check_innocence(self, rollout: Rollout) -> None:
        what = f"kernel {rollout.kernel}" if rollout.kernel else f"{rollout.versions}"
        how = f"{what} needs a person after {describe(rollout.rescue)}"
        if count_events(rollout.rescue) == 1 and list_kinds(rollout.rescue) <= kinds.HARMLESS:
            self._score.break_law("innocent", how)
        stops = list_kinds(rollout.stops)
        if rollout.kernel and stops and stops.isdisjoint({kinds.BAD_PACKAGE, kinds.CARD}):
            self._score.break_law("kernel", how)


def name_versions(versions: Versions) -> list[str]:
    return [name_version(name, str(version)) for name, version in versions.items()]


def is_about_kernel(report: Entry, kernel: int) -> bool:
    return Update(kernel).parts[1] in report.update.parts
