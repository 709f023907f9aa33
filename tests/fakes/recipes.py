"""The reboot commands that each release printed in its manual or shipped as an example."""

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import yaml

from tests.vm.released import Release

_SENTINEL = re.compile(r"--reboot-sentinel-command='?(.*\")")
_GATE = re.compile(r"- (until trialboot may-reboot.*)")
_ONE_LINER = re.compile(r"^ *(trialboot .*&& systemctl reboot)$", re.MULTILINE)
_COMMAND = re.compile(r"^Exec(?:Condition|Start)=(.*)", re.MULTILINE)
_ALERT_FILTER = re.compile(r"(match-only )?--alert-filter-regexp='?(\^\S+\$)")


def alert_filters_of(release: Release, folder: Path) -> Iterator[str]:
    """Yield a PromQL matcher for the alerts that pause kured, for each way to set it up."""
    release.unpack(folder, "docs", "packaging")
    pages = "".join(page.read_text() for page in sorted(folder.glob("docs/**/*.md")))
    filters = _ALERT_FILTER.findall(pages)
    for values in folder.glob("packaging/helm/kured-values.yaml"):
        settings = yaml.safe_load(values.read_text())["configuration"]
        filters.append((settings.get("alertFilterMatchOnly"), settings["alertFilterRegexp"]))
    for is_match_only, names in filters:
        yield f'alertname{"=~" if is_match_only else "!~"}"{names}"'


def recipes_of(release: Release, folder: Path) -> Iterator[tuple[str, str]]:
    """Yield the kind and the shell command of each recipe; the source goes into a folder."""
    release.unpack(folder, "docs", "packaging")
    pages = "".join(page.read_text() for page in sorted(folder.glob("docs/**/*.md")))
    for command in _SENTINEL.findall(pages):
        words = shlex.split(command.strip('"') if command.startswith('"') else command)
        yield "sentinel", f"{shlex.join(words)} && systemctl reboot"
    for values in folder.glob("packaging/helm/kured-values.yaml"):
        chart = yaml.safe_load(values.read_text())
        (container,), settings = chart["initContainers"], chart["configuration"]
        reboot = settings.get("rebootCommand", "systemctl reboot")
        yield "kured", f"{settings['rebootSentinelCommand']} && {reboot}"
        yield "gate", f"timeout 60 {shlex.join(container['args'])} || sleep 1"
    for command in _GATE.findall(pages):
        yield "gate", command
    for command in _ONE_LINER.findall(pages):
        yield "wait" if "--wait" in command else "one-liner", command
    for unit in folder.glob("packaging/examples/reboot/*.service"):
        commands = (line.replace("$$", "$") for line in _COMMAND.findall(unit.read_text()))
        yield "unit", " && ".join(shlex.join(shlex.split(line)) for line in commands)
