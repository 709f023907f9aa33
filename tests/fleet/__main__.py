"""Rolls updates out over 200 nodes: a table for people, `build/fleet.json` for tools.

With the argument `late` it plays only the faults that begin after the trial.
"""

import json
import logging
import os
import resource
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import asdict, dataclass, replace
from itertools import repeat
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from tests.fakes.pki import PKI
from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.cluster import Rebooter, Result, Story, make_keys, play

_RESULT: Final = Path(__file__).parents[2] / "build" / "fleet.json"
_MEMORY: Final = Path("/dev/shm")
_AWAY: Final = ((2.0, 14.0), (30.0, 34.0))
_ROW: Final = "{:44}{:>8}{:>8}{:>10}{:>8}{:>12}{:>10}"
_HEAD: Final = (
    _ROW.format("", "nodes", "", "hours", "", "requests", "idle"),
    _ROW.format("who reboots", "ran it", "model", "until all", "model", "a node/hour", "reboots"),
)
_LATE_ROW: Final = "{:52}{:>12}{:>12}"
_NOTES: Final = """\
Ran it: nodes that ever booted the update. Hours: since it came out, until it is the known-good of
all. Requests: to the board, for each hour in which the update waits on a node; the model has 6.1
with 5,000 nodes. Idle reboots: into the known-good although the update was there, for each node.
Model: a simulation of the rules alone, without the product's code; means of 5 seeds.
The question of a reboot, and each look that may write, are the product's workers over HTTPS. Looks
that only read are decided by the same functions on the same board, and counted, but not sent."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Case:
    """A story, and what the model says of it."""

    name: str
    story: Story
    model: float
    """Nodes that ran a bad update, or the hours that a good one takes."""


def cases() -> Iterator[Case]:
    """Yield a bad and a good update for each who reboots, and then what may go wrong."""
    model = {Rebooter.KURED: 42.0, Rebooter.HAND: 223.0, Rebooter.NIGHTLY: 146.0}
    for rebooter, hours in model.items():
        yield _bad(str(rebooter), rebooter)
        yield _good(str(rebooter), rebooter, hours)
    few: dict[str, Any] = {"nodes": 9, "spread": 1 / 60}
    yield _bad("a play that asks, 9 nodes", Rebooter.PLAY, **few)
    yield _good("a play that asks, 9 nodes", Rebooter.PLAY, 2.9, **few)
    yield _bad("kured, API away for 12 and 4 hours", Rebooter.KURED, away=_AWAY)
    yield _good("kured, API away for 12 and 4 hours", Rebooter.KURED, 58, away=_AWAY)
    yield _bad("by hand, who ran it is silent", Rebooter.HAND, days=4, is_silent=True)
    yield _bad("nightly, one node lies", Rebooter.NIGHTLY, liars=1)
    yield _bad("by hand, 5 kinds of nodes", Rebooter.HAND, cohorts=5)


def late_stories() -> Iterator[tuple[str, Story]]:
    """Yield updates that pass their trial, and then fail in each boot."""
    faults = (("10 minutes", 10 * MINUTE, 1), ("2 hours", 2 * HOUR, 1), ("a day", DAY, 4))
    for words, seconds, days in faults:
        story = Story(rebooter=Rebooter.KURED, crashes_after=seconds, days=days)
        yield f"kured, panics after {words}", story
    yield "kured, panics after a day, soak: 25h", replace(story, soak="25h")
    hangs = replace(story, crashes_after=10 * MINUTE, hangs=True, days=1)
    yield "kured, hangs for good after 10 minutes", hangs


def _bad(name: str, rebooter: Rebooter, **more: Any) -> Case:
    story = Story(**{"rebooter": rebooter, "is_bad": True, "days": 3, **more})
    return Case(name=f"bad, {name}", story=story, model=1)


def _good(name: str, rebooter: Rebooter, hours: float, **more: Any) -> Case:
    return Case(name=f"good, {name}", story=Story(rebooter=rebooter, days=30, **more), model=hours)


def _play(story: Story, keys: PKI) -> tuple[Result, float]:
    """Play a story in memory, if there is room for files; return also its seconds."""
    logging.disable()  # an API server that is away is a trouble of each node
    begin = time.monotonic()
    with TemporaryDirectory(dir=_MEMORY if _MEMORY.is_dir() else None) as folder:
        result = play(story, keys, Path(folder))
    return result, time.monotonic() - begin


def _line(case: Case, result: Result) -> str:
    model = f"{case.model:g}"
    if case.story.is_bad:
        tried, hours = (str(result.tried), model), ("-", "")
    else:
        is_everywhere = result.proven == case.story.nodes
        tried, hours = ("-", ""), (f"{result.hours:.1f}" if is_everywhere else "never", model)
    return _ROW.format(case.name, *tried, *hours, f"{result.requests:.1f}", f"{result.idle:.1f}")


def main() -> None:
    """Play all stories, one on each processor; print and keep what came of them."""
    begin, rows = time.monotonic(), []
    all_cases, late = [] if sys.argv[1:] == ["late"] else list(cases()), dict(late_stories())
    stories = [*(case.story for case in all_cases), *late.values()]
    most = max(story.nodes + story.liars for story in stories)
    with TemporaryDirectory() as folder, ProcessPoolExecutor(os.cpu_count()) as pool:
        results = pool.map(_play, stories, repeat(make_keys(Path(folder), most)))
        if all_cases:
            print("\n".join(_HEAD), flush=True)
        for case, (result, seconds) in zip(all_cases, results, strict=False):
            print(_line(case, result), flush=True)
            rows.append({**asdict(case), **asdict(result), "seconds": round(seconds, 1)})
        print("\n" + _LATE_ROW.format("late faults", "ran it", "end on it"))
        for (name, story), (result, seconds) in zip(late.items(), results, strict=True):
            print(_LATE_ROW.format(name, result.tried, result.running), flush=True)
            row = {"name": name, "story": asdict(story), **asdict(result)}
            rows.append({**row, "seconds": round(seconds, 1)})
    _RESULT.parent.mkdir(exist_ok=True)
    _RESULT.write_text(json.dumps(rows, indent=1) + "\n", encoding="utf-8")
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    spent = f"{time.monotonic() - begin:.0f} s, {used.ru_utime + used.ru_stime:.0f} s of CPU time"
    print(f"\n{_NOTES}\n\n{spent}; kept in {_RESULT}")


if __name__ == "__main__":
    main()
