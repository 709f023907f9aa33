"""Helm from conda-forge, in the two major versions that people run: they update differently."""

from functools import partial
from pathlib import Path
from typing import Final

from tests.system import kubeserver
from tests.system.made_once import made_once

CHART: Final = Path(__file__).parents[2] / "packaging/cluster/helm/trialboot"


def program(major: int) -> Path:
    """Return the program, fetched first where the cache has none."""
    fetch = partial(kubeserver.fetch, (f"kubernetes-helm={major}",), ("helm",))
    return made_once(f"helm-{major}", fetch) / "helm"
