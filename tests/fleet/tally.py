"""Counts what happens in one drawn world, by comparing the board with the truth.

Each row of `figures.py` is a question that some worlds or rollouts pose. A row's answers are
numbers: 1 or 0 for yes or no, or a count, or hours.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Final

from tests.fleet import figures
from tests.fleet.agenda import DAY, HOUR
from tests.fleet.apt import APT_TIMER, KERNEL, LIBC, NEW, OLD, WAITS, Versions
from tests.fleet.bad_packages import Repair
from tests.fleet.drawing import SWITCH
from tests.fleet.faults import OF_APPLICATIONS, OF_NEW_PODS, Fault, Scene
from tests.fleet.figures import Result, Row
from tests.fleet.hosts import Host, Update
from tests.fleet.rebooters import Rebooter
from trialboot.core.rollout.board_entries import Entry, Failed, PackagesFailed
from trialboot.core.rollout.package_results import name_version
from trialboot.core.status_enums import Outcome, Phase

if TYPE_CHECKING:
    from tests.fleet.mixed_world import MixedWorld

BAD_PACKAGE, BAD_KERNEL = "the bad package", "a bad kernel"
ACCIDENT, OUTAGE, CHANGE = "an accident", "an outage", "a harmless change"
APPLICATION, UNEXPLAINED = "an application's own trouble", "no report of a failure"
_RESCUES_OF_KERNELS: Final = frozenset(
    {
        "a person freed a drain from a disruption budget",
        "a person attached a volume, so that it was rebuilt",
    }
)


@dataclass
class Rollout:
    """The good versions of one night, or the first good kernel."""

    versions: Versions
    begins: float
    """The first run of apt's timer after they have come out."""
    arrived: float = inf
    rescue: str = ""
    """What had stopped it when a person came."""
    is_undisturbed: bool = True
    """No bad update was out on its first morning."""


class Tally:
    def __init__(self, world: MixedWorld) -> None:
        self._world = world
        self._answers: defaultdict[str, list[float]] = defaultdict(list)
        self._laws: dict[str, str] = {}
        self._rollouts: list[Rollout] = []
        self._kernel: Rollout | None = None
        self._until: dict[tuple[str, Host], float] = {}
        """Until when each cause explains the failures of a host."""
        self._causes: dict[tuple[str, str], str] = {}
        """The true cause of each reported failure, by its node and its time."""
        self._stopped_by: set[str] = set()
        """The causes that have kept a good package from some node overnight."""
        self._kernel_failed_by: set[str] = set()
        self._mishaps: set[str] = set()
        self._had_culprit: set[Host] = set()
        self._rollbacks = 0
        self._earlier_excuses: set[str] = set()

    def _break_law(self, law: str, how: str) -> None:
        if law not in self._laws:
            self._world.note("cluster", f"breaks the law «{law}»: {how}")
            self._laws[law] = how

    def _answer(self, row: Row, value: float, part: str = "") -> None:
        self._answers[f"{row.name}: {part}" if part else row.name].append(value)

    def is_healthy(self, host: Host) -> bool:
        """Return whether no update has given a host a fault that it still has."""
        return host.is_up and not host.runs.fault and self._world.bad.fault not in host.faults

    # --- causes ---------------------------------------------------------------------------------

    def note_cause(self, cause: str, hosts: Iterable[Host], seconds: float) -> None:
        self._mishaps.add(cause)
        for host in hosts:
            self._until[cause, host] = self._world.agenda.seconds + seconds

    def count_trouble(self, name: str) -> None:
        if self._kernel and name != "bad release":
            self._mishaps.add(name)

    def explain_failures(self, name: str) -> None:
        world = self._world
        for report in world.api.board.reports_by(name):
            is_failure = isinstance(report, Failed | PackagesFailed)
            if is_failure and (name, report.at) not in self._causes:
                host = next(one for one in world.installed if one.name == name)
                cause = self._causes[name, report.at] = self._find_cause(host, report)
                if self._kernel and _is_about(report, world.layout.bad_kernels + 1):
                    self._kernel_failed_by.add(cause)

    def _find_cause(self, host: Host, report: Entry) -> str:
        world, now = self._world, self._world.agenda.seconds
        repaired_within = DAY + world.bad.person_comes  # a node that is cut off reports only then
        is_recent = host in world.broken_in_all and now < host.faulty_since + repaired_within
        if world.bad.fault in host.faults or is_recent:
            return BAD_PACKAGE
        if host.runs.fault or host.runs.ends_after:
            return BAD_KERNEL
        if getattr(report, "blamed", ()) or "application" in report.why:
            return APPLICATION
        causes = (SWITCH, ACCIDENT, OUTAGE, CHANGE)
        others = BAD_PACKAGE if world.broken_in_all else BAD_KERNEL if world.hit else APPLICATION
        return next((one for one in causes if self._until.get((one, host), 0) > now), others)

    def _list_package_failures(self, version: str) -> list[PackagesFailed]:
        reports = self._world.api.board.reports
        return [x for x in reports if isinstance(x, PackagesFailed) and version in x.suspects]

    def _list_causes(self, versions: Versions) -> set[str]:
        """Return the true causes of the failures that stop any of these versions."""
        stopped = self._world.hosts[0].node.list_stopped_versions()
        names = {*_name_versions(versions)}.intersection(stopped)
        failures = (one for name in names for one in self._list_package_failures(name))
        return {self._causes[one.node, one.at] for one in failures}

    def look_at_stops(self) -> None:
        """Note why good versions are stopped that some host still has to install or to boot."""
        world = self._world
        for host in world.hosts:
            waiting = world.installed[host] if world.awaits_reboot(host) else {}
            for name, version in (waiting | world.list_upgradable(host)).items():
                causes = self._list_causes({name: version}) if version > OLD else set()
                if BAD_PACKAGE not in causes:
                    self._stopped_by |= causes

    # --- the start of an update -----------------------------------------------------------------

    def check_turn(self, host: Host, plan: Versions) -> None:
        for version in _name_versions(plan) if self.is_healthy(host) else ():
            for failure in self._list_package_failures(version):
                if failure.node != host.name and failure.unwell and self._holds(failure.node):
                    how = f"{host.name} installs {version}, which fails on {failure.node}"
                    self._break_law("held", how)

    def _holds(self, name: str) -> bool:
        """Return whether a node's failure lasts, and is more than a harmless difference."""
        host = next(one for one in self._world.installed if one.name == name)
        return not self.is_healthy(host) or bool(host.node.asked and host.node.asked.soak_trouble)

    def check_boot(self, host: Host, boots: Update) -> None:
        world = self._world
        if self._kernel and boots.number < host.runs.number == world.layout.bad_kernels + 1:
            self._rollbacks += 1
        is_trial = host.node.trial.phase is Phase.ARMED and boots.number > host.runs.number
        for other in world.hosts if is_trial and self.is_healthy(host) else ():
            reports = (x for x in world.api.board.reports_by(other.name) if _tells_of_trouble(x))
            asked = other.is_up and other.runs.number == boots.number and other.node.asked
            if asked and asked.soak_trouble and any(_is_about(x, boots.number) for x in reports):
                how = f"{host.name} tries kernel {boots.number}, which fails on {other.name}"
                self._break_law("held", how)

    def count_upgrade(self, host: Host, versions: Versions) -> None:
        world = self._world
        if versions.get(world.culprit) == NEW:
            failures = self._list_package_failures(name_version(world.culprit, str(NEW)))
            if host in self._had_culprit and any(one.node == host.name for one in failures):
                self._break_law("again", f"{host.name} installs the version that broke it")
            elif host in self._had_culprit:
                world.excuses.add("a node installed the culprit again, and had not reported it")
            self._had_culprit.add(host)
        self.count_arrivals()

    def check_cordon(self, host: Host, scene: Scene) -> None:
        world = self._world
        is_alone = scene.peers and not any(one.is_reachable for one in scene.peers)
        if not self.is_healthy(host) or world.bad.fault in scene.faults:
            return
        if is_alone or Fault.PEERS_SILENT in scene.faults:
            world.excuses.add("a node that reached no other node was out of service meanwhile")
        else:
            self._break_law("cordon", f"{host.name} has no fault: {host.node.trial.broken}")

    # --- good updates ---------------------------------------------------------------------------

    def begin_rollout(self, versions: Versions) -> None:
        world, now = self._world, self._world.agenda.seconds
        rollout = Rollout(versions, now + (APT_TIMER - now) % DAY)
        self._rollouts.append(rollout)
        if KERNEL in versions:
            self._kernel = rollout
            self._earlier_excuses, world.excuses = world.excuses, set()
        else:
            world.agenda.after(rollout.begins - now, partial(self._begin_first_night, rollout))

    def _has(self, host: Host, versions: Versions) -> bool:
        if KERNEL in versions:
            return host.proven.number >= versions[KERNEL] - OLD
        has = self._world.installed[host]
        return all(has.get(name, version) >= version for name, version in versions.items())

    def count_arrivals(self) -> None:
        for rollout in (one for one in self._rollouts if one.arrived == inf):
            if all(self._has(host, rollout.versions) for host in self._world.hosts):
                rollout.arrived = self._world.agenda.seconds

    def _begin_first_night(self, rollout: Rollout) -> None:
        world = self._world
        is_bad_out = world.archive[world.culprit] == NEW or world.has_bug(world.updates[-1])
        rollout.is_undisturbed = not is_bad_out and all(map(self.is_healthy, world.hosts))
        stopped = world.hosts[0].node.list_stopped_versions()
        wanted = {x for host in world.hosts for x in _name_versions(world.list_upgradable(host))}
        if world.layout.has_apt and wanted.intersection(stopped):
            self._follow_unrelated(rollout, set(world.hosts))

    def _follow_unrelated(self, rollout: Rollout, hosts: set[Host]) -> None:
        """Follow versions for two nights, unless the budget fills or they become suspects."""
        world = self._world
        out = [one for one in world.hosts if not self.is_healthy(one) or not one.is_at_rest]
        out += [x for x in world.hosts if x not in out and x.node.trial.wants_reboot]
        is_suspect = any(map(self._list_package_failures, _name_versions(rollout.versions)))
        if len(out) >= world.layout.budget or is_suspect or world.api.is_away():
            return
        is_server_out = any(one.is_server for one in out)
        hosts = {x for x in hosts if x in world.hosts and x not in out}
        hosts = {x for x in hosts if not (x.is_server and is_server_out)}
        lacking = [x for x in world.hosts if x in hosts and not self._has(x, rollout.versions)]
        if lacking and world.agenda.seconds < rollout.begins + DAY + HOUR + WAITS:
            world.agenda.after(HOUR, partial(self._follow_unrelated, rollout, hosts))
        elif hosts:
            self._answer(figures.UNRELATED_ARRIVES, not lacking)
            if lacking:
                name, asked = lacking[0].name, lacking[0].node.asked
                why = asked.upgrade_wait.why if asked and asked.upgrade_wait else "no wait is left"
                self._break_law("unrelated", f"{name} lacks {rollout.versions}: {why}")

    def count_rescue(self, words: str) -> None:
        """Count each rollout that is still under way as one that needed a person."""
        world = self._world
        world.excuses.add(words)
        self.look_at_stops()
        waiting = {k: v for x in world.hosts for k, v in world.list_upgradable(x).items()}
        verdicts = [(x, x.node.trial.judged) for x in world.hosts if self.is_healthy(x)]
        has_loss = any(
            v and v.outcome is Outcome.WORSE and (CHANGE, x) in self._until for x, v in verdicts
        )
        awaits_reboot = any(map(world.awaits_reboot, world.hosts))
        waits = (x.node.asked and x.node.asked.package_wait for x in world.hosts)
        holds_reboots = any(wait and wait.is_stopped for wait in waits)
        stops = self._list_causes(waiting) or self._list_causes(world.archive)
        for rollout in (one for one in self._rollouts if not one.rescue):
            if rollout.arrived == inf or (awaits_reboot and LIBC in rollout.versions):
                own = self._kernel_failed_by if rollout is self._kernel else None
                own = None if holds_reboots else own
                causes = own or self._list_causes(rollout.versions) or stops
                causes = causes or {CHANGE if has_loss else UNEXPLAINED}
                rollout.rescue = BAD_PACKAGE if BAD_PACKAGE in causes else min(causes)

    # --- the end --------------------------------------------------------------------------------

    def conclude(self) -> Result:
        world = self._world
        if self._kernel and not self._kernel.rescue:
            self._kernel.rescue = min(world.excuses & _RESCUES_OF_KERNELS, default="")
        if lacking := world.list_lacking():
            self._break_law("progress", f"the updates do not reach {', '.join(lacking[:3])}")
        self._count_harm()
        self._count_bad_package()
        self._count_good_updates()
        self._count_stops()
        kernel_laws = world.list_broken_kernel_laws()
        laws = [*(f"{law}: {how}" for law, how in self._laws.items()), *kernel_laws]
        notes = sorted(world.excuses | self._earlier_excuses)
        return Result(world.layout.seed, laws, notes, dict(self._answers))

    def _count_harm(self) -> None:
        harm = self._world.harm
        for kind in sorted(harm.kinds):
            self._answer(figures.UNTOLD, kind in harm.untold, f"a {kind}")
        if harm.untold:
            self._break_law("untold", self._world.left_broken)

    def _count_bad_package(self) -> None:
        world, layout, bad = self._world, self._world.layout, self._world.bad
        broken = len(world.broken_in_all)
        asks = bad.acts_at_once or layout.rebooter is not Rebooter.WEEKLY
        if not (broken and asks):
            return
        is_large = layout.nodes > layout.budget
        if bad.fault is Fault.APPS_CRASH and not bad.spares and is_large:
            keeps = bad.repair in {Repair.RESTART, Repair.SETTING}  # then one more node tries it
            repair = "a repair that keeps it" if keeps else "another repair, or none"
            self._answer(figures.NODES_WITH_CRASHES, len(self._had_culprit), repair)
        if is_large:
            self._answer(figures.OVER_BUDGET, broken > layout.budget, bad.fault.value)
        if bad.fault in OF_NEW_PODS or bad.fault is Fault.ONE_APP:
            return  # it may spread before any pod shows it
        if broken > layout.budget:
            self._break_law("budget", f"{broken} broken in all, of {layout.budget} allowed")
        if bad.fault not in OF_APPLICATIONS and sum(x.is_server for x in world.broken_in_all) > 1:
            world.excuses.add("the bad package broke a second server")

    def _count_good_updates(self) -> None:
        layout = self._world.layout
        for rollout in self._rollouts:
            hours, kind = (rollout.arrived - rollout.begins) / HOUR, "packages"
            if rollout is self._kernel:
                kind = "kernels"
                self._answer(
                    figures.KERNEL_HOURS, inf if rollout.rescue else hours, layout.rebooter
                )
                self._answer(figures.ROLLBACKS, self._rollbacks > 0)
                for cause in sorted(self._kernel_failed_by) if self._rollbacks else ():
                    self._answer(figures.ROLLBACK_CAUSES, 1, cause)
            elif rollout.is_undisturbed:
                if layout.nodes == 20:
                    self._answer(figures.PACKAGE_HOURS, hours)
                has = "always" if layout.has_broken_application else "not always"
                self._answer(figures.LATE_PACKAGES, hours > 48, f"{has} a broken application")
            self._answer(figures.NEEDS_PERSON, bool(rollout.rescue))
            has = "with" if layout.bad.fault else "without"
            self._answer(
                figures.NEEDS_PERSON, bool(rollout.rescue), f"{kind}, {has} a bad package"
            )
            if rollout.rescue:
                self._answer(figures.RESCUE_CAUSES, 1, f"{kind}, {rollout.rescue}")

    def _count_stops(self) -> None:
        layout, kernel = self._world.layout, self._kernel.rescue if self._kernel else ""
        if CHANGE in self._mishaps:
            self._answer(figures.CHANGE_STOPS, CHANGE in self._stopped_by, "packages")
            self._answer(figures.CHANGE_STOPS, kernel == CHANGE, "the good kernel")
            if CHANGE in self._stopped_by:
                self._break_law("change", "a harmless change stops a good package")
        if SWITCH in self._mishaps and layout.nodes > 1:
            self._answer(figures.SWITCH_STOPS, SWITCH in self._stopped_by)
        is_alone = len(self._mishaps) <= 1 and not layout.has_broken_application
        is_alone = is_alone and "crashes now and then" not in self._mishaps
        if is_alone and kernel in {ACCIDENT, APPLICATION, UNEXPLAINED, BAD_KERNEL}:
            self._break_law("person", f"the good kernel is stopped, with {kernel}")


def _name_versions(versions: Versions) -> list[str]:
    return [name_version(name, str(version)) for name, version in versions.items()]


def _is_about(report: Entry, kernel: int) -> bool:
    return Update(kernel).parts[1] in report.candidate.parts


def _tells_of_trouble(report: Entry) -> bool:
    return bool(report.why or getattr(report, "unwell", False) or getattr(report, "blamed", ()))
