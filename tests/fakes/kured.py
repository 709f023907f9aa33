"""Our values for kured's chart, read as kured and the kubelet read them."""

import re
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Final

import yaml

VALUES: Final = Path(__file__).parents[2] / "packaging/cluster/helm/kured-values.yaml"


def values() -> dict[str, Any]:
    found: dict[str, Any] = yaml.safe_load(VALUES.read_text(encoding="utf-8"))
    return found


def sentinel() -> Sequence[str]:
    """Return the sentinel command, which kured runs on the host without a shell."""
    configuration = values()["configuration"]
    assert configuration["useRebootSentinelHostPath"] is False, "the chart would ignore it"
    return shlex.split(configuration["rebootSentinelCommand"])


def reboot_command() -> Sequence[str]:
    """Return the command that kured runs on the host after the drain."""
    configuration = values()["configuration"]
    assert configuration["rebootMethod"] == "command", "kured would send a signal"
    return shlex.split(configuration["rebootCommand"])


def pauses_for(alert: Mapping[str, str]) -> bool:
    """Return whether a series of Prometheus's ALERTS, given by its labels, pauses kured."""
    configuration = values()["configuration"]
    if configuration.get("alertFiringOnly") and alert["alertstate"] != "firing":
        return False
    matches = re.search(configuration["alertFilterRegexp"], alert["alertname"]) is not None
    return matches == bool(configuration.get("alertFilterMatchOnly"))


def first_container() -> Sequence[str]:
    """Return the command on the host that has to end before kured starts."""
    (container,) = values()["initContainers"]
    words: list[str] = container["args"]
    return words
