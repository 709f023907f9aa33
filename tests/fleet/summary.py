"""Sums up the results of many worlds, or compares two runs on the seeds that they share."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence

from tests.fleet.figures import LAWS, ROWS, Result

_NAMED_SEEDS = 12


def summarize_results(results: Sequence[Result]) -> Iterator[str]:
    """Yield the worlds that break each law, each row with its parts, the persons and the notes."""
    yield "worlds in which this happens, which the laws forbid:"
    for law, words in LAWS.items():
        seeds = _list_seeds(results, law)
        yield f"{len(seeds):6} {words} ({' '.join(map(str, (law, *seeds[:_NAMED_SEEDS])))})"
    yield ""
    for name, parts in _fill_rows(results).items():
        yield f"{name}: {parts.get('', '' if parts else 'none')}"
        yield from (f"    {part}: {figure}" for part, figure in parts.items() if part)
    yield "\nwhat a person was needed for, how often, and in which worlds:"
    persons = defaultdict(list)
    for why, seed in sorted((why, one.seed) for one in results for why in one.persons):
        persons[why].append(str(seed))
    yield from (f"{len(x):6} {why}: {' '.join(dict.fromkeys(x))}" for why, x in persons.items())
    yield "\nworlds in which this happens, which no law forbids:"
    notes = Counter(note for one in results for note in one.notes)
    yield from (f"{count:6} {note}" for note, count in notes.most_common())
    seconds = sum(one.cpu_seconds for one in results) / max(1, len(results))
    yield f"\n{seconds:.2f} CPU seconds for each world"


def compare_results(old: Mapping[int, Result], new: Mapping[int, Result]) -> Iterator[str]:
    """Yield each law and row as «old -> new», on the seeds that both have."""
    common = sorted(old.keys() & new.keys())
    before, after = ([side[seed] for seed in common] for side in (old, new))
    yield f"{len(common)} common seeds"
    for law, words in LAWS.items():
        first, second = _list_seeds(before, law), _list_seeds(after, law)
        fresh = [f"{seed}" for seed in second if seed not in first]
        only = f"; only in the second: {' '.join(fresh)}" if fresh else ""
        yield f"{len(first):6} -> {len(second):<4} {words} ({law}{only})"
    yield ""
    rows_before, rows_after = _fill_rows(before), _fill_rows(after)
    for name in rows_before:
        first, second = rows_before[name], rows_after[name]
        parts = sorted(first.keys() | second.keys())
        pairs = {x: f"{first.get(x, 'none')}  ->  {second.get(x, 'none')}" for x in parts}
        yield f"{name}: {pairs.get('', '' if pairs else 'none')}"
        yield from (f"    {part}: {pair}" for part, pair in pairs.items() if part)


def _list_seeds(results: Sequence[Result], law: str) -> list[int]:
    return sorted(one.seed for one in results if any(x.startswith(f"{law}:") for x in one.laws))


def _fill_rows(results: Sequence[Result]) -> dict[str, dict[str, str]]:
    """Return the figure of each part of each row. A row's own figure has the empty part."""
    answers = defaultdict(list)
    for key, values in (pair for one in results for pair in one.answers.items()):
        answers[key] += values
    return {
        name: {
            key[len(name) + 2 :]: summarize(answers[key])
            for key in sorted(answers)
            if key == name or key.startswith(f"{name}: ")
        }
        for name, summarize in ROWS
    }
