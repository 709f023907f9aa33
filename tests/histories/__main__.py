"""Prints how many histories have each mistake, or what has happened in one of them."""

import argparse
import sys
from collections import defaultdict

from tests.histories.history import History, Mistake, Reason


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.histories", description=__doc__)
    parser.add_argument("--count", type=int, default=2000)
    parser.add_argument("--show", type=int, nargs="+", default=(), metavar="SEED")
    options = parser.parse_args()
    seeds = defaultdict(list)
    for seed in options.show or range(options.count):
        history = History(seed)
        for found in history.play():
            seeds[found].append(seed)
        if options.show:
            print(f"seed {seed}", *history.log, sep="\n")
    for mistake in Mistake:
        rows = {reason: seeds[mistake, reason] for reason in Reason if seeds[mistake, reason]}
        print(f"{len(set().union(*rows.values())):5}  {mistake.value}")
        for reason, some in rows.items():
            print(f"{len(some):12}  {reason.value} (seeds {' '.join(map(str, some[:8]))})")
    return any(seeds[mistake, Reason.NONE] for mistake in Mistake)


if __name__ == "__main__":
    sys.exit(main())
