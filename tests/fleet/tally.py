"""Counts what happens in one drawn world, by comparing the board with the truth."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from tests.fleet import causes, figures
from tests.fleet.apt import DRAINING_PLAY, KERNEL, NEW, Versions
from tests.fleet.bad_packages import Repair
from tests.fleet.causes import Cause, CauseFinder, list_kinds
from tests.fleet.faults import OF_APPLICATIONS, OF_NEW_PODS, Fault, Scene
from tests.fleet.figures import Result, Score
from tests.fleet.good_updates import GoodUpdates, is_about_kernel, name_versions
from tests.fleet.hosts import Host, Update
from tests.fleet.reboot_count import RebootCount
from tests.fleet.rebooters import Rebooter
from tests.fleet.site import FREED_DRAIN
from tests.fleet.stops_and_soaks import StopsAndSoaks
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import Phase
from trialboot.package_rollout.failures.package_results import name_version

if TYPE_CHECKING:
    from tests.fleet.mixed_world import MixedWorld

_RESCUES_OF_KERNELS: Final = frozenset(
    {FREED_DRAIN, "a person attached a volume, so that it was rebuilt"}
)
_DRAINS_AT_ONCE: Final = {Rebooter.KURED: "kured at any time", DRAINING_PLAY: DRAINING_PLAY}


class Tally:
    def __init__(self, world: MixedWorld) -> None:
        self._world = world
        self.score = Score(lambda words: world.note("cluster", words))
        self.causes = CauseFinder(world)
        self.good = GoodUpdates(world, self.score, self.causes)
        self.reboots = RebootCount(world)
        self.stops_and_soaks = StopsAndSoaks(world, self.score)
        self.mishaps: set[str] = set()
        """The kinds of accidents, changes and troubles that have happened."""
        self._had_culprit: set[Host] = set()
        self._hit_by_package: set[Host] = set()
        """The hosts on which it has met a pod that it breaks, even one that failed already."""
        self._most_hit_by_kernel = 0
        """The same for a kernel, but at once."""
        self._earlier_excuses: set[str] = set()

    def count_trouble(self, name: str) -> None:
        if self.good.kernels and name != "bad release":
            self.mishaps.add(name)

    def explain_failures(self, name: str) -> None:
        for report in self.causes.explain_new_failures(name):
            self.good.note_failure(report)

    def begin_rollout(self, versions: Versions) -> None:
        self.good.begin_rollout(versions)
        self.reboots.note_release(versions)
        if KERNEL in versions:
            self.take_excuses()

    def take_excuses(self) -> set[str]:
        """Return what has been excused since the last call."""
        excuses, self._world.excuses = self._world.excuses, set()
        self._earlier_excuses |= excuses
        return excuses

    # --- what bad updates reach -----------------------------------------------------------------

    def look_at_pods(self, host: Host) -> None:
        if any(pod.package_trouble for pod in host.pods):
            self._hit_by_package.add(host)
        if host.runs.fault in OF_APPLICATIONS:
            up = (one.pods for one in self._world.hosts if one.is_up)
            hit = sum(any(x.is_hit_by_kernel and not x.app.needs_person for x in y) for y in up)
            self._most_hit_by_kernel = max(self._most_hit_by_kernel, hit)

    def count_kept_kernels(self) -> None:
        """Count the hosts that still run a kernel with its fault, as the good one comes out."""
        world, fault = self._world, self._world.layout.bug.fault
        if world.hit and fault:
            kept = sum(one.is_up and one.runs.fault is fault for one in world.hosts)
            for part in ("", fault.value):
                self.score.answer(figures.KEEP_BAD_KERNEL, kept, part)

    # --- the start of an update -----------------------------------------------------------------

    def check_turn(self, host: Host, plan: Versions) -> None:
        self.stops_and_soaks.check_turn(host, plan)
        for version in name_versions(plan) if self._world.is_healthy(host) else ():
            for failure in self.good.list_package_failures(version):
                if (
                    failure.node != host.name
                    and failure.is_unhealthy
                    and self._holds(failure.node)
                ):
                    how = f"{host.name} installs {version}, which fails on {failure.node}"
                    self.score.break_law("held", how)

    def _holds(self, name: str) -> bool:
        """Return whether a node's failure lasts, and is more than a harmless difference."""
        host = next(one for one in self._world.installed if one.name == name)
        return not self._world.is_healthy(host) or bool(
            host.node.asked and host.node.asked.soak_trouble
        )

    def check_boot(self, host: Host, boots: Update) -> None:
        world = self._world
        self.causes.note_reboot(host)
        self.good.note_boot(host, boots)
        self.reboots.count(host, boots)
        is_trial = host.node.trial.phase is Phase.ARMED and boots.number > host.runs.number
        if is_trial:
            self.stops_and_soaks.check_trial(host)
        for other in world.hosts if is_trial and world.is_healthy(host) else ():
            reports = (x for x in world.api.board.reports_by(other.name) if _tells_of_trouble(x))
            asked = other.is_up and other.runs.number == boots.number and other.node.asked
            if (
                asked
                and asked.soak_trouble
                and any(is_about_kernel(x, boots.number) for x in reports)
            ):
                how = f"{host.name} tries kernel {boots.number}, which fails on {other.name}"
                self.score.break_law("held", how)

    def count_upgrade(self, host: Host, versions: Versions) -> None:
        world = self._world
        if versions.get(world.culprit) == NEW:
            failures = self.good.list_package_failures(name_version(world.culprit, str(NEW)))
            if host in self._had_culprit and any(one.node == host.name for one in failures):
                self.score.break_law("again", f"{host.name} installs the version that broke it")
            elif host in self._had_culprit:
                world.excuses.add("a node installed the culprit again, and had not reported it")
            self._had_culprit.add(host)
        self.good.count_arrivals()

    def check_cordon(self, host: Host, scene: Scene) -> None:
        world = self._world
        is_alone = scene.peers and not any(one.is_reachable for one in scene.peers)
        if not world.is_healthy(host) or world.bad.fault in scene.faults:
            return
        if is_alone or Fault.PEERS_SILENT in scene.faults:
            world.excuses.add("a node that reached no other node was out of service meanwhile")
        else:
            self.score.break_law("cordon", f"{host.name} has no fault: {host.node.trial.broken}")

    # --- the end --------------------------------------------------------------------------------

    def count_late_persons(self) -> None:
        """Count those who have helped the last kernel on, without a command of trialboot."""
        kernel = self.good.kernels[max(self.good.kernels)]
        if not kernel.rescue:
            kernel.rescue = frozenset(map(Cause, self._world.excuses & _RESCUES_OF_KERNELS))

    def conclude(self) -> Result:
        world, score = self._world, self.score
        if lacking := world.list_lacking():
            score.break_law("progress", f"the updates do not reach {', '.join(lacking[:3])}")
        self._count_harm()
        self._count_bad_kernel()
        self._count_bad_package()
        self._count_new_pods()
        self.good.conclude()
        self.stops_and_soaks.conclude()
        self.reboots.conclude(score)
        self._count_stops()
        laws = [*score.list_broken_laws(), *world.list_broken_kernel_laws()]
        notes = sorted(world.excuses | self._earlier_excuses)
        return Result(
            world.layout.seed, laws, notes, dict(score.answers), self.good.list_persons()
        )

    def _count_harm(self) -> None:
        harm = self._world.harm
        for kind in sorted(harm.kinds):
            self.score.answer(figures.UNTOLD, kind in harm.untold, f"a {kind}")
        if harm.untold:
            self.score.break_law("untold", self._world.left_broken)

    def _count_bad_kernel(self) -> None:
        world, layout = self._world, self._world.layout
        if world.hit:
            self.score.answer(figures.NODES_HIT, len(set(world.hit)), "a bad kernel")
        if self._most_hit_by_kernel and layout.nodes > layout.budget:
            is_over = self._most_hit_by_kernel > layout.budget
            self.score.answer(figures.HIDDEN_OVER_BUDGET, is_over, "a kernel, at once")

    def _count_bad_package(self) -> None:
        world, layout, bad, score = self._world, self._world.layout, self._world.bad, self.score
        broken, is_large = len(world.broken_in_all), layout.nodes > layout.budget
        if self._hit_by_package and is_large:
            is_over = len(self._hit_by_package | world.broken_in_all) > layout.budget
            score.answer(figures.HIDDEN_OVER_BUDGET, is_over, "a package, in all")
        if self._had_culprit:
            score.answer(figures.NODES_HIT, broken, "a bad package")
        if not (broken and (bad.acts_at_once or layout.rebooter is not Rebooter.WEEKLY)):
            return
        if bad.fault is Fault.APPS_CRASH and not bad.spares and is_large:
            keeps = bad.repair in {Repair.RESTART, Repair.SETTING}  # then one more node tries it
            repair = "a repair that keeps it" if keeps else "another repair, or none"
            score.answer(figures.NODES_WITH_CRASHES, len(self._had_culprit), repair)
        if is_large:
            score.answer(figures.OVER_BUDGET, broken > layout.budget, bad.fault.value)
        if bad.fault not in OF_NEW_PODS and bad.fault is not Fault.ONE_APP:
            self._check_budget()  # those may spread before any pod shows them

    def _check_budget(self) -> None:
        world, broken, budget = self._world, self._world.broken_in_all, self._world.layout.budget
        if len(broken) > budget:
            self.score.break_law("budget", f"{len(broken)} broken in all, of {budget} allowed")
        if world.bad.fault not in OF_APPLICATIONS and sum(x.is_server for x in broken) > 1:
            world.excuses.add("the bad package broke a second server")

    def _count_new_pods(self) -> None:
        world, layout, answer = self._world, self._world.layout, self.score.answer
        if world.bad.fault not in OF_NEW_PODS or layout.nodes <= layout.budget:
            return
        part = f"{world.bad.fault.value}, {_DRAINS_AT_ONCE.get(layout.rebooter, 'the others')}"
        if world.broken_in_all:
            answer(figures.NEW_PODS_BREAK, len(world.broken_in_all) > layout.budget, part)
        if faulty := sum(one.faulty_since > 0 for one in world.installed):
            answer(figures.NEW_PODS_SPREAD, faulty > layout.budget, part)

    def _count_stops(self) -> None:
        layout, score, stopped_by = self._world.layout, self.score, self.good.stopped_by
        kernel = list_kinds(x for one in self.good.kernels.values() for x in one.rescue)
        if causes.CHANGE in self.mishaps:
            is_stopped = not stopped_by.isdisjoint({causes.CHANGE, causes.CARD})
            score.answer(figures.CHANGE_STOPS, is_stopped, "packages")
            is_kernel_stopped = not kernel.isdisjoint({causes.CHANGE, causes.CARD})
            score.answer(figures.CHANGE_STOPS, is_kernel_stopped, "the good kernel")
            if is_stopped:
                score.break_law("change", "a harmless change stops a good package")
        if causes.SWITCH_OUTAGE in self.mishaps and layout.nodes > 1:
            score.answer(figures.SWITCH_STOPS, causes.SWITCH_OUTAGE in stopped_by)
        is_alone = len(self.mishaps) <= 1 and not layout.has_broken_application
        is_alone = is_alone and "crashes now and then" not in self.mishaps
        blamed = {causes.ACCIDENT, causes.APPLICATION, causes.UNEXPLAINED, causes.BAD_KERNEL}
        if is_alone and kernel & blamed and causes.BAD_PACKAGE not in kernel:
            score.break_law("person", f"the good kernel is stopped, with {min(kernel & blamed)}")


def _tells_of_trouble(report: Entry) -> bool:
    return bool(report.why or getattr(report, "unwell", False) or getattr(report, "blamed", ()))
