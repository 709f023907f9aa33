"""Simulates drawn worlds, years of clusters and single rollouts. It fails if a law is broken.

`world SEED` shows what happens in one world, `ordinary-year SEED` in one ordinary year.
`summary FILE` and `compare OLD NEW` read what `--results` has stored, and `differences OLD NEW`
what `--record` has.
"""

import argparse
import gc
import sys
from collections.abc import Iterator
from concurrent.futures import Executor, ProcessPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.cluster import Story, play
from tests.fleet.mishaps import MISHAPS, parse_mishaps
from tests.fleet.rebooters import Rebooter
from tests.fleet.recording import list_differences
from tests.fleet.runs import (
    REBOOTERS,
    WITH_MISHAPS,
    Variant,
    load_results,
    parse_flaky_service,
    play_seeds,
    select_seeds,
)
from tests.fleet.summary import compare_results, summarize_results
from tests.fleet.traffic import describe_traffic

_AWAY: Final = ((2.0, 14.0), (30.0, 34.0))
_ROW: Final = "{:48}{:>8}{:>11}{:>17}{:>14}"


def rollouts() -> Iterator[tuple[str, Story]]:
    """Yield a bad and a good update for several rebooters, and then what may go wrong."""
    stories = {
        str(rebooter): Story(rebooter=rebooter, days=30)
        for rebooter in (Rebooter.KURED, Rebooter.HAND, Rebooter.NIGHTLY)
    }
    stories["kured, API away for 12 and 4 hours"] = replace(stories["kured"], away=_AWAY)
    stories["a play, 9 nodes"] = Story(rebooter=Rebooter.PLAY, days=3, nodes=9, spread=1 / 60)
    for name, story in stories.items():
        yield f"bad, {name}", replace(story, is_bad=True, days=3)
        yield f"good, {name}", story
    bad = Story(rebooter=Rebooter.HAND, is_bad=True, days=4)
    yield "bad, by hand, who ran it is silent", replace(bad, is_silent=True)
    yield "bad, by hand, one node lies", replace(bad, liars=1)
    yield "bad, by hand, 5 kinds of nodes", replace(bad, node_groups=5)


def late_faults() -> Iterator[tuple[str, Story]]:
    """Yield updates that pass their trial, and then fail in each boot."""
    faults = (("10 minutes", 10 * MINUTE, 1), ("2 hours", 2 * HOUR, 1), ("a day", DAY, 4))
    for words, seconds, days in faults:
        story = Story(rebooter=Rebooter.KURED, crashes_after=seconds, days=days)
        yield f"kured, panics after {words}", story
    yield "kured, panics after a day, soak: 25h", replace(story, soak="25h")
    hangs = replace(story, crashes_after=10 * MINUTE, hangs=True, days=1)
    yield "kured, hangs for good after 10 minutes", hangs


def _print_stories(pool: Executor, stories: dict[str, Story]) -> None:
    print(
        _ROW.format("simulated update", "ran it", "end on it", "hours until all", "idle reboots")
    )
    for (name, story), found in zip(
        stories.items(), pool.map(play, stories.values()), strict=True
    ):
        hours = f"{found.hours:.1f}" if found.proven == story.nodes else "-"
        print(
            _ROW.format(name, found.tried, found.running, hours, f"{found.idle:.1f}"), flush=True
        )
    print()


def _list_variants(asked: argparse.Namespace, *, is_year: bool) -> list[Variant]:
    usual = ("kured", "fridays") if is_year else ("",)
    return [
        Variant(
            is_year=is_year,
            rebooter=one,
            leaves_out=not asked.skip_whole,
            flaky=tuple(asked.flaky),
            mishaps=asked.mishaps,
            recordings=asked.record,
        )
        for one in ([asked.rebooter] if asked.rebooter else usual)
    ]


def _print_worlds(pool: Executor, asked: argparse.Namespace, variant: Variant) -> bool:
    """Print each broken law, and then the figures; return whether there is a broken law."""
    results, count = [], asked.years if variant.is_year else asked.worlds
    try:
        seeds = select_seeds(variant, asked.first_seed, count, asked.only)
    except ValueError as error:
        sys.exit(f"--only: {error}")
    try:
        for result in play_seeds(
            variant, seeds, asked.results, map if asked.jobs == 1 else pool.map
        ):
            results.append(result)
            for law in result.laws:
                print(f"world {result.seed}: {law}", flush=True)
    except KeyboardInterrupt:
        pool.shutdown(wait=False, cancel_futures=True)
    print(f"\n{len(results)} of {count} simulated {variant.name}, from seed {asked.first_seed}")
    print(*summarize_results(results), sep="\n", flush=True)
    if len(results) < count:
        sys.exit(1)
    return any(result.laws for result in results)


def _print_world(variant: Variant, seed: int) -> bool:
    result, trace = variant.play_with_trace(seed)
    lines = (*result.answers.items(), *result.persons, *result.notes, *result.laws)
    print(trace, variant.draw(seed), *lines, sep="\n")
    return bool(result.laws)


def _print_summary(file: Path) -> None:
    for variant, results in load_results(file).items():
        print(f"{len(results)} simulated {variant}")
        print(*summarize_results([*results.values()]), "", sep="\n")


def _print_comparison(old: Path, new: Path) -> None:
    """Compare equal variants, and those with mishaps to those without; or else the only two."""
    before, after = load_results(old), load_results(new)
    pairs = [(one, one) for one in before if one in after and old != new]
    pairs += [(x, y) for x in before for y in after if y.startswith(f"{x}{WITH_MISHAPS}")]
    if not pairs and len(before) == len(after) == 1:
        pairs = [(*before, *after)]
    if not pairs:
        sys.exit(f"{old} and {new} have no kind of run in common")
    for first, second in pairs:
        print(f"simulated {first} in {old} -> {second} in {new}")
        print(*compare_results(before[first], after[second]), "", sep="\n")


def _parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests.fleet", description=__doc__)
    parser.add_argument("--worlds", type=int, default=1000, help="drawn worlds")
    parser.add_argument(
        "--skip-whole", action="store_true", help="apt never leaves out the stopped versions"
    )
    parser.add_argument("--first-seed", type=int, default=0, help="of the drawn worlds")
    parser.add_argument("--jobs", type=int, help="processes; by default one for each processor")
    parser.add_argument("--years", type=int, default=30, help="ordinary years for each rebooter")
    parser.add_argument("--rebooter", choices=REBOOTERS, help="in place of the drawn one")
    parser.add_argument(
        "--flaky",
        action="append",
        default=[],
        type=parse_flaky_service,
        metavar="FAULT=PERCENT",
        help="a service fails in so many boots: WAIT_ONLINE, DAEMON or SSH",
    )
    parser.add_argument(
        "--mishaps",
        default=(),
        type=parse_mishaps,
        metavar="NAME,...",
        help=f"add these to each world: {', '.join(MISHAPS)}",
    )
    parser.add_argument(
        "--only",
        action="append",
        default=[],
        metavar="FIELD=VALUE,...",
        help="play only seeds with such a layout, as in nodes=20 or bad.fault=NO_NEW_PODS",
    )
    parser.add_argument(
        "--results", type=Path, metavar="FILE", help="add each result, and skip those that it has"
    )
    parser.add_argument(
        "--record", type=Path, metavar="FOLDER", help="store all that the nodes decide"
    )
    parts = parser.add_subparsers(dest="part")
    for name in ("worlds", "ordinary-years", "rollouts", "late"):
        parts.add_parser(name)
    for name in ("world", "ordinary-year"):
        parts.add_parser(name).add_argument("seed", type=int)
    parts.add_parser("summary").add_argument("file", type=Path)
    parts.add_parser("compare").add_argument("files", type=Path, nargs=2)
    parts.add_parser("differences").add_argument("folders", type=Path, nargs=2)
    parts.add_parser("traffic").add_argument("nodes", type=int)
    return parser.parse_args()


def _print_many(asked: argparse.Namespace) -> bool:
    """Play the part that is asked for, or all; return whether a law is broken."""
    with ProcessPoolExecutor(asked.jobs, initializer=partial(gc.set_threshold, 200_000)) as pool:
        for name, stories in (("rollouts", rollouts), ("late", late_faults)):
            if asked.part in {None, name}:
                _print_stories(pool, dict(stories()))
        has_failed = False
        for name, is_year in (("ordinary-years", True), ("worlds", False)):
            for variant in _list_variants(asked, is_year=is_year) * (asked.part in {None, name}):
                has_failed |= _print_worlds(pool, asked, variant)
    return has_failed


def main() -> int:
    asked = _parse_arguments()
    gc.set_threshold(200_000)
    if asked.part in {"world", "ordinary-year"}:
        variant = _list_variants(asked, is_year=asked.part != "world")[0]
        return int(_print_world(variant, asked.seed))
    if asked.part == "differences":
        found = [*list_differences(*asked.folders)]
        print(*found, f"{len(found)} recordings differ", sep="\n")
        return int(bool(found))
    if asked.part == "traffic":
        print(describe_traffic(asked.nodes))
    elif asked.part == "summary":
        _print_summary(asked.file)
    elif asked.part == "compare":
        _print_comparison(*asked.files)
    else:
        return int(_print_many(asked))
    return 0


if __name__ == "__main__":
    sys.exit(main())
