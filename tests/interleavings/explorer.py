"""Disturbs the daemon in each way, at each instant of each worker, in each stage.

`python -m tests.interleavings.explorer [PATTERN...]` plays the interleavings whose names match,
such as `upgrade/pin-1-after/hold` or `*/pin-*/bless`, and prints those that fail.
"""

import io
import logging
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from fnmatch import fnmatch
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from tests.interleavings.disturbances import ACCIDENTS, DISTURBANCES
from tests.interleavings.node import ExploredNode, Story
from tests.interleavings.stages import SECONDS, STAGES, Checkpoints, outcome_of
from trialboot.report.state_file import NOTICE

_MEMORY: Final = "/dev/shm"
_RECOVERY: Final = 720
"""Seconds for recovering from an accident: outside a trial, verifications are 600 apart."""
_REAL_WORKERS: Final = ("snapshot", "pin", "verify")


@contextmanager
def temporary_checkpoints() -> Iterator[Checkpoints]:
    """Provide checkpoints in memory if possible, since most of the time would go into fsync."""
    has_room = Path(_MEMORY).is_dir() and os.statvfs(_MEMORY).f_bavail > 1 << 17
    with TemporaryDirectory(prefix="trialboot-", dir=_MEMORY if has_room else None) as folder:
        yield Checkpoints(Path(folder))


def list_interleavings(checkpoints: Checkpoints, stage: str) -> list[str]:
    """Return the names of a stage's interleavings. A simulated worker has only one instant."""
    return [
        f"{stage}/{point}/{disturbance}"
        for point in checkpoints.undisturbed(stage).points
        if point.startswith(_REAL_WORKERS) or point.endswith("after")
        for disturbance in DISTURBANCES
    ]


def find_fault(checkpoints: Checkpoints, name: str) -> str:
    """Play one interleaving; return what went wrong, or an empty string."""
    stage, point, disturbance = name.split("/")
    checkpoints.undisturbed(stage)

    def story(node: ExploredNode) -> Story:
        yield from STAGES[stage].start(node)
        end = node.clock + SECONDS
        while point not in node.points:
            assert node.clock < end, "this instant is not reached"
            yield from node.tick()
        yield from DISTURBANCES[disturbance](node)
        if disturbance in ACCIDENTS:
            usual = checkpoints.outcomes[stage]
            yield from node.wait(end - node.clock)
            if disturbance == "end-is-not-signalled" and stage == "upgrade":
                assert node.host.exists(NOTICE), "the package run gets no notice"
            yield from node.expect("the usual end", lambda: outcome_of(node) == usual, _RECOVERY)

    node = checkpoints.before(stage)
    try:
        node.play(story(node))
    except AssertionError as error:
        return f"{name}: {error}"
    return ""


def main(patterns: list[str]) -> int:
    """Play the interleavings that match a pattern; return 1 if one fails."""
    logging.disable()
    out, faults = sys.stdout, 0
    with (
        temporary_checkpoints() as checkpoints,
        redirect_stdout(io.StringIO()),
        redirect_stderr(io.StringIO()),
    ):
        names = [
            name
            for stage in STAGES
            if any(fnmatch(stage, pattern.split("/")[0]) for pattern in patterns)
            for name in list_interleavings(checkpoints, stage)
            if any(fnmatch(name, pattern) for pattern in patterns)
        ]
        for name in names:
            if fault := find_fault(checkpoints, name):
                faults += 1
                print(fault, file=out, flush=True)
    out.write(f"{faults} of {len(names)} interleavings fail\n")
    return int(faults > 0)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:] or ["*"]))
