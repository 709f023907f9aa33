"""Plays drawn worlds or ordinary years on many seeds, and keeps each result in a file."""

import json
import traceback
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import asdict, dataclass, replace
from functools import partial
from itertools import islice
from operator import attrgetter
from pathlib import Path
from typing import Final

from tests.fleet.apt import DRAINING_PLAY
from tests.fleet.drawing import MixedLayout, draw_mixed_layout
from tests.fleet.faults import SERVICES, Fault
from tests.fleet.figures import Result
from tests.fleet.mixed_world import MixedWorld, play_mixed_layout
from tests.fleet.ordinary_year import OrdinaryYear, draw_year
from tests.fleet.rebooters import Rebooter
from tests.fleet.recording import Recording, open_recording
from tests.fleet.true_site import FRIDAYS, SCRIPT

REBOOTERS: Final[Mapping[str, str]] = {
    "kured": Rebooter.KURED,
    "sundays": Rebooter.KURED_WINDOW,
    "timer": Rebooter.TIMER,
    "weekly": Rebooter.WEEKLY,
    "script": SCRIPT,
    "play": DRAINING_PLAY,
    "fridays": FRIDAYS,
}
WITH_MISHAPS: Final = ", with mishaps of "
"""It joins the name of a variant and the mishaps that are added to it."""
_RAREST: Final = 5000
"""A selection must fit one seed in so many."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Variant:
    """How a seed is played. Only the results of one variant are summed up together."""

    is_year: bool = False
    rebooter: str = ""
    """A key of `REBOOTERS`, which replaces the drawn one."""
    leaves_out: bool = True
    flaky: tuple[tuple[Fault, float], ...] = ()
    mishaps: tuple[str, ...] = ()
    recordings: Path | None = None
    """The folder that gets a recording of each seed."""

    @property
    def name(self) -> str:
        skips = "" if self.leaves_out else "whole upgrades are skipped"
        kind = "ordinary years" if self.is_year else "worlds"
        flaky = (f"{fault.name} in {share:.1%} of boots" for fault, share in self.flaky)
        name = ", ".join(filter(None, (kind, REBOOTERS.get(self.rebooter), skips, *flaky)))
        return f"{name}{WITH_MISHAPS}{' and '.join(self.mishaps)}" if self.mishaps else name

    def draw(self, seed: int) -> MixedLayout:
        layout = draw_year(seed) if self.is_year else draw_mixed_layout(seed)
        layout = replace(layout, flaky=self.flaky, added_mishaps=self.mishaps)
        return layout.with_rebooter(REBOOTERS[self.rebooter]) if self.rebooter else layout

    def play_with_trace(self, seed: int) -> tuple[Result, str]:
        kind = OrdinaryYear if self.is_year else MixedWorld
        play = partial(play_mixed_layout, self.draw(seed), leaves_out=self.leaves_out, kind=kind)
        if self.recordings is None:
            return play()
        self.recordings.mkdir(parents=True, exist_ok=True)
        with open_recording(self.recordings / f"{self.name} {seed}.gz", "wt") as stream:
            return play(recording=Recording(stream))

    def play(self, seed: int) -> Result:
        """Return a seed's result. An exception is a broken law, so that a long run goes on."""
        try:
            return self.play_with_trace(seed)[0]
        except Exception as error:  # noqa: BLE001  it is printed, and fails the run
            traceback.print_exc()
            return Result(seed, [f"error: {error!r}"], [], {})


def parse_flaky_service(text: str) -> tuple[Fault, float]:
    """Parse `FAULT=PERCENT`. Raises `ValueError`."""
    name, _, percent = text.partition("=")
    (fault,) = (one for one in SERVICES if one.name == name)
    return fault, float(percent) / 100


def select_seeds(variant: Variant, first: int, count: int, conditions: Iterable[str]) -> list[int]:
    """Return the first seeds whose layout meets each `FIELD=VALUE,VALUE`. Raises `ValueError`."""
    tests = [_parse_condition(one, variant.draw(first)) for one in conditions]
    layouts = map(variant.draw, range(first, first + count * _RAREST))
    seeds = [*islice((one.seed for one in layouts if all(test(one) for test in tests)), count)]
    if len(seeds) < count:
        raise ValueError(f"only {len(seeds)} of {count * _RAREST} seeds fit")
    return seeds


def _parse_condition(text: str, sample: MixedLayout) -> Callable[[MixedLayout], bool]:
    name, _, values = text.partition("=")
    read, wanted = attrgetter(name), set(values.split(","))
    try:
        read(sample)
    except AttributeError:
        raise ValueError(f"a layout has no field «{name}»") from None
    return lambda layout: str(getattr(value := read(layout), "name", value)) in wanted


def append_result(file: Path, variant: str, result: Result) -> None:
    """Add one line with a single write, so that several processes can share the file."""
    line = json.dumps({"variant": variant, **asdict(result)}, ensure_ascii=False)
    with file.open("ab", buffering=0) as stream:
        stream.write(f"{line}\n".encode())


def load_results(file: Path) -> dict[str, dict[int, Result]]:
    """Return a file's results by their variant and their seed."""
    results: dict[str, dict[int, Result]] = {}
    for record in map(json.loads, file.read_text(encoding="utf-8").splitlines()):
        variant = record.pop("variant")
        results.setdefault(variant, {})[record["seed"]] = Result(**record)
    return results


def play_seeds(
    variant: Variant, seeds: list[int], file: Path | None, play_all: Callable = map
) -> Iterator[Result]:
    """Yield the results that the file has for these seeds, and then play and add the others."""
    known = load_results(file).get(variant.name, {}) if file and file.exists() else {}
    yield from (known[seed] for seed in seeds if seed in known)
    for result in play_all(variant.play, [seed for seed in seeds if seed not in known]):
        if file:
            append_result(file, variant.name, result)
        yield result
