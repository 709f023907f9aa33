"""The work on a failure grows in step with its suspects, of which there may be 40,000."""

from collections import Counter
from dataclasses import replace

from tests.unit.report.states import condemned
from trialboot.core.trial.blame import assign_blame
from trialboot.core.trial.state import Trial
from trialboot.core.update.update import Update
from trialboot.report.to_json.failure_json import failure_to_json


def count_lookups(files: int) -> int:
    """Blame and describe a failed update; return how often a part was hashed or compared."""
    calls: Counter[str] = Counter()

    class CountedPart(str):
        __slots__ = ()

        def __eq__(self, other: object) -> bool:
            calls["compared"] += 1
            return super().__eq__(other)

        def __hash__(self) -> int:
            calls["hashed"] += 1
            return super().__hash__()

    parts = tuple(CountedPart(f"firmware nic/{number:05}.bin.zst 0a") for number in range(files))
    plain_names = tuple((part, part.replace(".zst", "")) for part in parts)
    update = Update(parts=parts, plain_names=plain_names, repacked=parts[::2])
    (failed,) = condemned()
    failed = replace(failed, blame=assign_blame(failed, update))
    described = failure_to_json(failed, Trial(condemned=(failed,)), None)
    assert described["suspects"][-1] == parts[-1]
    return calls.total()


def test_twice_the_suspects_need_about_twice_the_lookups() -> None:
    few, many = count_lookups(500), count_lookups(1000)
    assert 500 <= few < many < 2.5 * few
