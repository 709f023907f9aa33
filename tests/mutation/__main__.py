"""Lists the mutants of trusted code that no test kills: python -m tests.mutation GROUP."""

import argparse
import importlib
import sys
import zlib
from pathlib import Path

import pytest

from tests.mutation.runner import Runner
from tests.mutation.sandbox import SCRATCH
from tests.mutation.trusted import GROUPS

_PYTEST = (
    "--override-ini=addopts=--import-mode=importlib",
    "-m=not hypothesis and not deep and not vm and not system and not host",
    f"--basetemp={SCRATCH}/tests",
    "--capture=no",
    "--disable-plugin-autoload",
    "-p_hypothesis_pytestplugin",
    "-pno:terminal",
    "-pno:cacheprovider",
    "-pno:faulthandler",
)


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.mutation", description=__doc__)
    parser.add_argument("group", choices=GROUPS)
    parser.add_argument("modules", nargs="*", help="such as loaders.grub; default: the group's")
    parser.add_argument("--tests", nargs="+", help="files or folders; default: the group's")
    parser.add_argument("--among", type=Path, help="only the mutants that an earlier run printed")
    parser.add_argument("--stride", type=int, default=1, help="try one mutant in so many")
    parser.add_argument("--limit", type=int, help="give up on a mutant after so many tests")
    return parser.parse_args()


def main() -> int:
    """Print each survivor, and return 1 if there is one or the list of equivalents is wrong."""
    given = _arguments()
    group = GROUPS[given.group]
    modules = given.modules or group.MODULES
    earlier = given.among.read_text().splitlines() if given.among else None
    among = {line.partition("\t")[0] for line in earlier or ()}
    tried, faults = [], []

    def is_wanted(name: str) -> bool:
        if name in group.EQUIVALENT and given.stride > 1:
            return False  # the most expensive ones: all their tests run
        is_sampled = zlib.crc32(name.encode()) % given.stride == 0
        return is_sampled and (earlier is None or name in among)

    def report(name: str, killer: str | None, tests: int) -> None:
        tried.append(name)
        if bool(killer) == (name in group.EQUIVALENT):
            faults.append(name)
            fault = f"is not equivalent: {killer}" if killer else f"survives {tests} tests"
            print(f"{name}\t{fault}", flush=True)

    imported = [importlib.import_module(f"trialboot.{name}") for name in modules]
    runner = Runner(imported, is_wanted, report, given.limit)
    prefixes = tuple(f"{name}." for name in given.modules) or ""
    for name in sorted(group.EQUIVALENT.keys() - {mutant.name for mutant in runner.mutants}):
        if name.startswith(prefixes):
            faults.append(name)
            print(f"{name}\tis listed as equivalent, but does not exist", flush=True)
    code = pytest.main([*_PYTEST, *(given.tests or group.TESTS)], plugins=[runner])
    if not runner.finished:
        sys.exit(f"the run is incomplete: pytest ended with {code!r}")
    total = len(runner.mutants)
    print(f"{len(tried)} of {total} mutants tried, {len(faults)} to mend", file=sys.stderr)
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
