"""Drawn worlds with ordinary applications, their ordinary troubles, and a kernel after the next.

Whatever a world excuses is counted in its result, so that it can be printed.
"""

import random
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from math import inf
from time import process_time
from typing import Final

from tests.fleet.agenda import DAY, HOUR, MINUTE, WEEK
from tests.fleet.faults import OF_APPLICATIONS, Fault
from tests.fleet.hosts import Host, Update
from tests.fleet.pods import CRASHES, App, Pod
from tests.fleet.rebooters import WITH_WINDOW
from tests.fleet.shapes import draw_shapes
from tests.fleet.troubles import TROUBLES
from tests.fleet.worlds import Bug, Layout, World, draw_layout
from trialboot.core.rollout.board_entries import Failed
from trialboot.core.status_enums import BoardAnswer

LAWS: Final = ("bound", "losses", "repair", "progress", "person", "resets", "quorum", "replica")
_SIZES: Final = (*3 * (1, 2, 3, 3, 3, 4, 5, 6, 6, 8), 9, 9, 12, 12, 21)


@dataclass
class Result:
    laws: list[str] = field(default_factory=list)
    excuses: list[str] = field(default_factory=list)
    rollouts: Counter[tuple[str, bool]] = field(default_factory=Counter)
    """The good rollouts by their trouble, and by whether applications caused a rollback."""
    has_storage: bool = False
    cpu_seconds: float = 0.0


def draw_ordinary_layout(seed: int, *, is_late: bool = False) -> Layout:
    """Draw a layout. Half of the clusters get Longhorn, and some a bug that hits it."""
    dice = random.Random(f"storage {seed}")  # noqa: S311  it is no secret
    layout = draw_layout_without_storage(seed, is_late=is_late)
    if layout.nodes == 1 or dice.random() < 1 / 2:
        return layout
    bug = layout.bug
    if not is_late and dice.random() < 1 / 3:
        bug = Bug(Fault.STORAGE_AGENT, only_in_zone=bug.only_in_zone, chance=bug.chance)
    return replace(layout, bug=bug, has_storage=True)


def draw_layout_without_storage(seed: int, *, is_late: bool = False) -> Layout:
    dice = random.Random(f"ordinary {seed}")  # noqa: S311  it is no secret
    layout, nodes = draw_layout(seed, is_late=is_late), dice.choice(_SIZES)
    bug, zone = layout.bug, dice.choice((0, nodes // 3, nodes // 2))
    if not is_late and dice.random() < 1 / 3:
        bug = Bug(
            dice.choice((Fault.VOLUMES, Fault.ONE_APP, Fault.NOW_AND_THEN)),
            0,
            False,
            bug.only_in_zone,
            bug.chance,
        )
    servers = dice.choice((0, 1, 3, 3)) if nodes >= 3 else 1
    return replace(
        layout,
        nodes=nodes,
        servers=servers,
        zone=zone,
        bug=replace(bug, only_in_zone=bug.only_in_zone and zone > 0),
        pool=dice.choice((0, nodes // 3, nodes // 2)),
        replaces=layout.replaces and servers != 1,  # the controller may need that server
        period=dice.choice((WEEK, 2 * WEEK)),
        has_keys=not is_late or dice.random() < 3 / 4,
    )


class OrdinaryWorld(World):
    """The course of one layout: its bad kernels, and then two good ones."""

    def __init__(self, layout: Layout) -> None:
        self._troubles: dict[int, list[str]] = {}
        """Those of each kernel's rollout."""
        self._rolled_back: set[str] = set()
        self._stopped: list[str] = []
        self._mishaps: set[str] = set()
        """The troubles that begin while the first good kernel is the newest."""
        super().__init__(layout)

    def deploy_applications(self) -> None:
        """Draw the applications. A pool has one, with a pod on each node; else the database."""
        dice, deploy = self.random, self.scheduler.deploy
        first = self.layout.nodes - self.layout.pool
        general, pool = self.hosts[:first], self.hosts[first:]
        database = App("db", has_volume=True, is_sensitive=not pool)
        deploy(database, [dice.choice(general)], is_local=dice.random() < 1 / 2)
        for host in pool:
            host.pool = "dedicated"
        if pool:
            is_local = dice.random() < 2 / 3
            has_budget = len(pool) > 1 and dice.random() < 1 / 2
            app = App("dedicated", "dedicated", is_local, has_budget, is_sensitive=True)
            deploy(app, pool, is_local=is_local)
        for number in range(len(general) * dice.choice((1, 2, 3))):
            replicas = dice.choice((1, 1, 1, 2, 3))
            app = App(
                f"app-{number}",
                has_volume=dice.random() < 1 / 4,
                has_budget=min(replicas, len(general)) > 1 and dice.random() < 1 / 2,
                database=database if dice.random() < 1 / 3 else None,
            )
            deploy(app, (general[(number + n) % len(general)] for n in range(replicas)))
        for number in range(dice.choice((0, 0, 1, 2))):
            app = App(f"abandoned-{number}")
            deploy(app, [dice.choice(general)]).pods[0].trouble = CRASHES
        draw_shapes(self, general, dice)
        if (period := dice.choice((3 * DAY, 9 * DAY, inf))) < inf:
            self.agenda.every(period, dice.uniform(0, period), self.release_an_application)

    def _begin_trial(self, host: Host) -> None:
        """Aim the troubles of a rollout at its first hours, in which most nodes soak."""
        if host.runs.number not in self._troubles:
            drawn = [name for name in TROUBLES if self._dice.random() < TROUBLES[name][0]]
            self._troubles[host.runs.number] = drawn
            for name in drawn:
                self.soon(0, HOUR + self.layout.nodes * 30 * MINUTE, partial(self._begin, name))
        super()._begin_trial(host)

    def _begin(self, trouble: str) -> None:
        self.note("cluster", trouble)
        if self.updates[-1].number == self.layout.bad_kernels + 1:
            self._mishaps.add(trouble)
        TROUBLES[trouble][1](self)

    def _on_write(self, name: str, text: str) -> None:
        for report in self.api.board.reports_by(name) if "blamed" in text else ():
            if isinstance(report, Failed) and report.blamed:
                self._rolled_back.update(report.candidate.parts)
        super()._on_write(name, text)

    def run_good_kernel(self) -> list[str]:
        """Release a good kernel and its successor; return the hosts that this does not reach."""
        first = self.layout.bad_kernels + 1
        self.release(Update(first), 6 * HOUR)
        for _ in range(round(self.layout.period / DAY)):
            self.run_day_with_resets()
        self._stopped = [host.name for host in self.hosts if self._has_given_up(host)]
        self.release(Update(first + 1), 6 * HOUR)
        lacking = self.run_until_all_have(lambda proven: proven.number > first)
        weeks = 3 if self.layout.rebooter in WITH_WINDOW else 1
        if round((self.agenda.seconds - self.updates[-1].at) / DAY) > 7 * weeks:
            size = "more than" if self.layout.nodes > 3 else "up to"
            cluster = f"{self.layout.rebooter}, {size} 3 nodes"
            self.excuses.add(f"the last kernel took over {7 * weeks} days ({cluster})")
        return lacking

    def drain(self, host: Host) -> list[Pod]:
        broken = [
            pod for pod in host.pods if pod.is_broken_by_kernel and host.node.trial.wants_reboot
        ]
        left = super().drain(host)
        if any(pod.is_broken_by_kernel and pod.host is not host for pod in broken):
            self.excuses.add("a rollback moved a broken pod to another node with the bug")
        return left

    def _has_given_up(self, host: Host) -> bool:
        """Return whether only «retry» or a later kernel would update a host."""
        node = host.node
        if not (host.is_up and self.has_installed(host, self.updates[-1])):
            return False
        final = {one.fingerprint for one in node.trial.condemned if not one.in_doubt}
        is_failed = node.wanted.boot_set.fingerprint in final
        return is_failed or node.poll().permission.answer is BoardAnswer.FAILED

    def play(self) -> Result:
        result = Result(self.find_broken_laws(), has_storage=self.layout.has_storage)
        mishaps = {self.layout.accident, *self._mishaps}
        if self._stopped and len(mishaps - {"", "bad release", "bad deployment"}) > 1:
            self.excuses.add("two unrelated mishaps stopped a good kernel until the next one")
        elif self._stopped and "crashes now and then" in mishaps:
            self.excuses.add("an application's own crashes stopped a good kernel until the next")
        elif self._stopped:
            result.laws.append(f"person: a good kernel is stopped on {self._stopped[0]}")
        if self.layout.bug.fault in OF_APPLICATIONS and self.most_exposed > self.layout.budget:
            self.excuses.add("more nodes than the budget ran a bug that none of their pods showed")
        result.excuses = sorted(self.excuses)
        for number, troubles in self._troubles.items():
            if number > self.layout.bad_kernels:
                is_needless = Update(number).parts[1] in self._rolled_back
                names = ("all", "any trouble" if troubles else "no trouble", *troubles)
                result.rollouts.update((name, is_needless) for name in names)
                if troubles and "crashes now and then" not in troubles:
                    result.rollouts["any trouble, without new crashes", is_needless] += 1
        return result


def play_world(seed: int, *, is_late: bool = False) -> Result:
    begin = process_time()
    result = OrdinaryWorld(draw_ordinary_layout(seed, is_late=is_late)).play()
    return replace(result, cpu_seconds=process_time() - begin)


def summarize_results(results: Sequence[Result]) -> Iterator[str]:
    """Yield the worlds that break each law or need each excuse, and the needless rollbacks."""
    laws = Counter(law.partition(":")[0] for result in results for law in result.laws)
    yield f"{sum(result.has_storage for result in results):6} have replicated volumes"
    for law in LAWS:
        yield f"{laws[law]:6} break the law: {law}"
    by_hand = sum(any("a person " in one for one in result.excuses) for result in results)
    yield f"{by_hand:6} needed a person, for any of the reasons below"
    for excuse, count in Counter(
        one for result in results for one in result.excuses
    ).most_common():
        yield f"{count:6} excused: {excuse}"
    seconds = sum(result.cpu_seconds for result in results) / max(1, len(results))
    yield f"{seconds:6.2f} CPU seconds for each world"
    rollouts = sum((result.rollouts for result in results), Counter())
    for name in (
        "all",
        "no trouble",
        "any trouble",
        "any trouble, without new crashes",
        *TROUBLES,
    ):
        count = rollouts[name, True]
        yield f"{count:6} of {count + rollouts[name, False]} good rollouts had a rollback: {name}"
