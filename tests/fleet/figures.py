"""The figures of many drawn worlds: the laws that they break, and the rows that they answer."""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from statistics import median
from typing import Final, NamedTuple

LAWS: Final[Mapping[str, str]] = {
    "held": "a healthy node begins an update while a failure of it is reported",
    "untold": "an update breaks an application for six hours, and no alert fires",
    "budget": "one version that the checks can see breaks more nodes in all than the budget",
    "again": "a node installs again, by itself, the stopped version that broke it",
    "unrelated": "an unrelated fix takes over two nights, although the budget has room",
    "change": "a harmless change stops a good package",
    "cordon": "a node without a fault counts as broken",
    "progress": "the last updates do not reach all nodes, even with a person",
    "bound": "a kernel's fault in the trial or soak breaks more nodes at once than the budget",
    "losses": "a kernel that always hangs does not stop at twice the budget",
    "person": "one accident or application trouble stops the good kernel",
    "resets": "a node that hangs in its soak is not back after two resets",
    "quorum": "two servers hang at once",
    "replica": "a reboot that asks takes the last good replica of a volume in use",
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
    cpu_seconds: float = 0.0


def _share(values: Sequence[float]) -> str:
    return f"{sum(values):.0f} of {len(values)} ({100 * sum(values) / len(values):.1f} %)"


def _hours(values: Sequence[float]) -> str:
    most = sorted(values)[len(values) * 9 // 10]
    return f"median {median(values):.1f}, nine in ten {most:.1f}, of {len(values)}"


def _counts(values: Sequence[float]) -> str:
    return ", ".join(f"{value} in {count}" for value, count in sorted(Counter(values).items()))


def _sum(values: Sequence[float]) -> str:
    return f"{sum(values):.0f}"


class Row(NamedTuple):
    name: str
    summarize: Callable[[Sequence[float]], str] = _share


ROWS: Final = (
    UNTOLD := Row("worlds in which an update breaks an application, and no alert fires"),
    NODES_WITH_CRASHES := Row("nodes that get a package which crashes all applications", _counts),
    PACKAGE_HOURS := Row("hours until 20 nodes have a good package", _hours),
    LATE_PACKAGES := Row("good packages that take over two nights, while no bad update is out"),
    KERNEL_HOURS := Row("hours until all nodes have the good kernel", _hours),
    ROLLBACKS := Row("good kernels with a needless rollback"),
    ROLLBACK_CAUSES := Row("the causes of those rollbacks", _sum),
    NEEDS_PERSON := Row("rollouts of a good update that need a person"),
    RESCUE_CAUSES := Row("what had stopped those rollouts", _sum),
    OVER_BUDGET := Row("bad packages that break more nodes in all than the budget"),
    UNRELATED_ARRIVES := Row("unrelated fixes that arrive within two nights beside a stop"),
    CHANGE_STOPS := Row("worlds in which a harmless change stops updates"),
    SWITCH_STOPS := Row("outages of a switch that stop a good package"),
)


def summarize_results(results: Sequence[Result]) -> Iterator[str]:
    """Yield the worlds that break each law, each row with its parts, and the notes."""
    yield "worlds in which this happens, which the laws forbid:"
    for law, words in LAWS.items():
        seeds = [one.seed for one in results if any(x.startswith(f"{law}:") for x in one.laws)]
        yield f"{len(seeds):6} {words} ({' '.join(map(str, (law, *seeds[:4])))})"
    answers = defaultdict(list)
    for name, values in (pair for one in results for pair in one.answers.items()):
        answers[name] += values
    yield ""
    for name, summarize in ROWS:
        parts = sorted(key for key in answers if key.startswith(f"{name}: "))
        yield f"{name}: {summarize(answers[name]) if name in answers else '' if parts else 'none'}"
        yield from (f"    {key[len(name) + 2 :]}: {summarize(answers[key])}" for key in parts)
    yield "\nworlds in which this happens, which no law forbids:"
    notes = Counter(note for one in results for note in one.notes)
    yield from (f"{count:6} {note}" for note, count in notes.most_common())
    seconds = sum(one.cpu_seconds for one in results) / max(1, len(results))
    yield f"\n{seconds:.2f} CPU seconds for each world"
