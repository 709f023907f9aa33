"""The commands of our values for kured's chart, split as kured and the kubelet run them."""

import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import yaml

VALUES: Final = Path(__file__).parents[2] / "packaging/helm/kured-values.yaml"


def values() -> dict[str, Any]:
    found: dict[str, Any] = yaml.safe_load(VALUES.read_text(encoding="utf-8"))
    return found


def sentinel() -> Sequence[str]:
    """Return the sentinel command, which kured runs on the host without a shell."""
    configuration = values()["configuration"]
    assert configuration["useRebootSentinelHostPath"] is False, "the chart would ignore it"
    return shlex.split(configuration["rebootSentinelCommand"])


def first_container() -> Sequence[str]:
    """Return the command on the host that has to end before kured starts."""
    (container,) = values()["initContainers"]
    words: list[str] = container["args"]
    return words
