"""Measures everything once: a table for people, `build/bench.json` for tools. Fails nothing.

With names as arguments, such as `hook`, only those of the bench_*.py. `commands`, `cluster`
and its part `trial` run only so.

CPU time and minima of several runs, so that who else is busy hardly counts. A peer that is not
installed has no figure. Only what a user would feel has a budget.
"""

import importlib
import json
import sys
from pathlib import Path
from typing import Any

_HERE = Path(__file__).parent
_RESULT = _HERE.parents[1] / "build" / "bench.json"


def table(rows: list[dict[str, Any]]) -> list[str]:
    """Write the figures one a line, with the budget and the peer beside them."""
    cells = [("what", "figure", "unit", "ratio", "budget", "peer")]
    for row in rows:
        found = "not installed" if row["peer_figure"] is None else row["peer_figure"]
        peer = f"{found}  {row['peer']}" if row["peer"] else "-"
        ratio = "-" if row["ratio"] is None else f"{row['ratio']}x"
        cells.append((row["name"], str(row["figure"]), row["unit"], ratio, _budget(row), peer))
    widths = [max(len(line[i]) for line in cells) for i in range(5)]
    return [
        f"{name:{widths[0]}}  {figure:>{widths[1]}}  {unit:{widths[2]}}  "
        f"{ratio:>{widths[3]}}  {budget:>{widths[4]}}  {peer}"
        for name, figure, unit, ratio, budget, peer in cells
    ]


def _budget(row: dict[str, Any]) -> str:
    for found, most, suffix in (("ratio", "max_ratio", "x"), ("figure", "budget", "")):
        if row[found] is not None and row[most] is not None:
            return f"{'OVER ' if row[found] > row[most] else ''}{row[most]}{suffix}"
    return "-"


def main() -> None:
    _RESULT.parent.mkdir(exist_ok=True)
    rows: list[dict[str, Any]] = []
    quick = {path.stem[6:] for path in _HERE.glob("bench_*.py")} - {"commands", "cluster", "trial"}
    for name in sys.argv[1:] or sorted(quick):
        rows += importlib.import_module(f"tests.bench.bench_{name}").figures()
    _RESULT.write_text(json.dumps(rows, indent=1) + "\n", encoding="utf-8")
    print("\n".join(table(rows)))
    print(f"\nkept in {_RESULT}")


if __name__ == "__main__":
    main()
