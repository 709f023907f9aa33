"""What drawn worlds are measured by: the laws that they may break, and the rows of figures.

What counts:

- A person is told only if a shipped alert about that kind of update fires within six hours. The
  operator repairs a node after an alert, or else after a day.
- A rollout is the good kernel, or the good versions of one night. It needs a person if updates
  have stood still for four days, or for nine with a weekly window. The person then runs `accept`
  and `retry` on all nodes, twice if need be. If that does not help, the next kernel comes out.
- A failure's cause is what the world has done to the node, and not what the product blames.
- Hardware is counted apart, because a lost card is meant to stop a kernel.
- A fault of new pods, or of a single application, is not one that the checks can see.
- An unrelated fix counts only with apt, while the budget has room and the API server answers.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from statistics import fmean, median
from typing import Final, NamedTuple

LAWS: Final[Mapping[str, str]] = {
    "held": "a healthy node begins an update while a failure of it is reported",
    "untold": "an update breaks an application for six hours, and no alert fires",
    "budget": "one version that the checks can see breaks more nodes in all than the budget",
    "again": "a node installs again, by itself, the stopped version that broke it",
    "stopped": "a node installs or tries a stopped version, even if the board has lost the stop",
    "soak": "a soak is confirmed before its true time is over",
    "unrelated": "an unrelated fix takes over two nights, although the budget has room",
    "change": "a harmless change stops a good package",
    "innocent": "one harmless change, accident or broken application stops a good update",
    "kernel": "a good package that is stopped keeps the good kernel from the nodes",
    "cordon": "a node without a fault counts as broken",
    "progress": "the last updates do not reach all nodes, even with a person",
    "bound": "a kernel's fault in the trial or soak breaks more nodes at once than the budget",
    "losses": "a kernel that always hangs does not stop at twice the budget",
    "person": "one accident or application trouble stops the good kernel",
    "resets": "a node that hangs in its soak is not back after two resets",
    "quorum": "two servers hang at once",
    "replica": "a reboot that asks takes the last good replica of a volume in use",
    "error": "the product or the simulation raises an exception",
}
"""What must happen in no world."""


@dataclass(frozen=True)
class Result:
    seed: int
    laws: list[str]
    """The broken ones, each with a sentence after a colon."""
    notes: list[str]
    """What has happened that no law counts."""
    answers: dict[str, list[float]]
    """By the name of a row, which may be followed by a colon and a part of it."""
    persons: list[str] = field(default_factory=list)
    """What each person was needed for."""
    cpu_seconds: float = 0.0


def _share(values: Sequence[float]) -> str:
    return f"{sum(values):.0f} of {len(values)} ({100 * sum(values) / len(values):.1f} %)"


def _hours(values: Sequence[float]) -> str:
    most = sorted(values)[len(values) * 9 // 10]
    return f"median {median(values):.1f}, nine in ten {most:.1f}, of {len(values)}"


def _counts(values: Sequence[float]) -> str:
    return ", ".join(f"{value:.0f} in {count}" for value, count in sorted(Counter(values).items()))


def _sum(values: Sequence[float]) -> str:
    return f"{sum(values):.0f}"


def _nodes(values: Sequence[float]) -> str:
    return f"{sum(values):.0f}, in {sum(map(bool, values))} of {len(values)} worlds"


def _mean(values: Sequence[float]) -> str:
    return f"mean {fmean(values):.1f}, most {max(values):.0f}"


class Row(NamedTuple):
    name: str
    summarize: Callable[[Sequence[float]], str] = _share


ROWS: Final = (
    UNTOLD := Row("worlds in which an update breaks an application, and no alert fires"),
    NODES_HIT := Row("nodes that a bad update breaks", _nodes),
    STOPPED_STARTS := Row("times that a node installs or tries a stopped version", _nodes),
    SHORT_SOAKS := Row("soaks that are confirmed before their true time is over", _nodes),
    KEEP_BAD_KERNEL := Row("nodes that keep a bad kernel until a good one comes out", _nodes),
    NODES_WITH_CRASHES := Row("nodes that get a package which crashes all applications", _counts),
    PACKAGE_HOURS := Row("hours until 20 nodes have a good package", _hours),
    LATE_PACKAGES := Row("good packages that take over two nights, while no bad update is out"),
    KERNEL_HOURS := Row("hours until all nodes have the good kernel", _hours),
    ROLLBACKS := Row("good kernels with a needless rollback"),
    ROLLBACK_CAUSES := Row("the causes of those rollbacks", _sum),
    NEEDS_PERSON := Row("rollouts of a good update that need a person"),
    RESCUE_CAUSES := Row("what had stopped those rollouts", _sum),
    NEEDS_DISK := Row("rollouts of a good update that wait until a person replaces a disk"),
    PACKAGE_STOPS_KERNEL := Row("good kernels that need a person because a package is stopped"),
    STANDSTILLS := Row("worlds in which updates stand still"),
    HELD_OVERNIGHT := Row("worlds in which a good package is stopped overnight, by cause", _sum),
    YEARS_TYPED := Row("years in which somebody must type"),
    REBOOTS := Row("reboots of a cluster", _mean),
    EXTRA_REBOOTS := Row("extra reboots of a cluster for one night's vital packages", _counts),
    OVER_BUDGET := Row("bad packages that break more nodes in all than the budget"),
    NEW_PODS_BREAK := Row("faults of new pods that break more nodes than the budget"),
    NEW_PODS_SPREAD := Row("faults of new pods that reach more nodes than the budget"),
    HIDDEN_OVER_BUDGET := Row("faults of pods over the budget, if pods that failed before count"),
    UNRELATED_ARRIVES := Row("unrelated fixes that arrive within two nights beside a stop"),
    CHANGE_STOPS := Row("worlds in which a harmless change stops updates"),
    SWITCH_STOPS := Row("outages of a switch that stop a good package"),
)


class Score:
    """The laws that one world breaks, and its answers: 1 or 0 for yes or no, a count, or hours."""

    def __init__(self, note: Callable[[str], None]) -> None:
        self._note = note
        self._laws: dict[str, str] = {}
        self.answers: defaultdict[str, list[float]] = defaultdict(list)

    def break_law(self, law: str, how: str) -> None:
        if law not in self._laws:
            self._note(f"breaks the law «{law}»: {how}")
            self._laws[law] = how

    def list_broken_laws(self) -> list[str]:
        return [f"{law}: {how}" for law, how in self._laws.items()]

    def answer(self, row: Row, value: float, part: str = "") -> None:
        self.answers[f"{row.name}: {part}" if part else row.name].append(value)
