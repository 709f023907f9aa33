"""CPU time of a child process, the measure of most figures here, and a row of the table."""

import os
import resource
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

_TOP: Final = Path(__file__).parents[2]


def row(
    name: str,
    figure: float | None,
    unit: str = "CPU ms",
    *,
    budget: float | None = None,
    max_ratio: float | None = None,
    peer: str = "",
    peer_figure: float | None = None,
    digits: int = 1,
) -> dict[str, Any]:
    """Make one row of the table. A peer that is not installed has no figure.

    The budget of a CPU time is a `max_ratio` to its peer, so that it holds on a slower machine.
    """
    ratio = figure / peer_figure if figure is not None and peer_figure else None
    return {
        "name": name,
        "figure": None if figure is None else round(figure, digits),
        "unit": unit,
        "budget": budget,
        "ratio": None if ratio is None else round(ratio, 2),
        "max_ratio": max_ratio,
        "peer": peer,
        "peer_figure": None if peer_figure is None else round(peer_figure, digits),
    }


def unpack_packages(folder: Path, names: Sequence[str]) -> None:
    """Unpack a peer from this machine's apt; installed, it would start services or hook apt."""
    for name in names:  # a library may have no package of its own
        subprocess.run(
            ["/usr/bin/apt-get", "download", name], cwd=folder, capture_output=True, check=False
        )
    for archive in sorted(folder.glob("*.deb")):
        subprocess.run(["/usr/bin/dpkg-deb", "--extract", archive, folder], check=True)


def as_installed() -> dict[str, str]:
    """Return an environment in which Python finds the agent compiled, as a package installs it.

    The first start compiles it.
    """
    own = {"PYTHONPATH": str(_TOP / "agent"), "PYTHONPYCACHEPREFIX": str(_TOP / "build/bytecode")}
    return {k: v for k, v in os.environ.items() if k != "PYTHONDONTWRITEBYTECODE"} | own


def python_ms(code: str, *arguments: str) -> float:
    """Give the CPU time of a fresh interpreter that runs this with the agent at hand."""
    return cpu_ms([sys.executable, "-c", code, *arguments], env=as_installed())


def least(rounds: int, measure: Callable[[], float]) -> float:
    """Return the least of several rounds, or of TRIALBOOT_ROUNDS: what the work itself costs."""
    return min(measure() for _ in range(int(os.environ.get("TRIALBOOT_ROUNDS") or rounds)))


def cpu_ms(
    argv: Sequence[str], *, given: str | None = None, env: Mapping[str, str] | None = None
) -> float:
    """Run a command to its end; give its user and system time in ms."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(argv, input=given, env=env, capture_output=True, text=True, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    spent = after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime
    return 1000 * spent
