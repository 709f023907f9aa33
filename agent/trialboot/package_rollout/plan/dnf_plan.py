"""Parses what dnf's resolver would do into the name and version of each source package."""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.text.secret_masking import mask_secrets

DNF5_PACKAGE_FORMAT: Final = "%{name} %{arch} %{evr} %{sourcerpm}\\n"
"""The query format of the list that `name_dnf5_sources` takes."""

_SOURCE_RPM: Final = re.compile(r"(.+)-([^-]+-[^-]+)\.(?:no)?src\.rpm")
_DNF4_STEP: Final = re.compile(r"(?m)^(install|remove) (\S+) (\S+) (\S+)$")
_CHANGES: Final = "Installing|Reinstalling|Upgrading|Downgrading|Removing"
_DNF5_SECTION: Final = re.compile(rf"(?m)^({_CHANGES})[\w /]*:\n((?: .*\n)*)")
_DNF5_ROW: Final = re.compile(r"(?m)^ +(replacing )?(\S+) +(\S+) +(?:0:)?(\S+-\S+) ")
_DNF5_COUNT: Final = re.compile(rf"(?m)^ (?:{_CHANGES}): +(\d{{1,9}}) package")


class DnfStep(NamedTuple):
    """A package that dnf would install or remove."""

    is_removal: bool
    name: str
    version: str
    """As `[EPOCH:]VERSION-RELEASE`, without an epoch of 0."""
    architecture: str = ""
    source_rpm: str = ""


def parse_dnf4_plan(text: str) -> set[tuple[str, str]]:
    """Return the sources in the output of `dnf_simulation`, to which plugins add lines."""
    rows = _DNF4_STEP.findall(text)
    return _name_sources([DnfStep(x[0] == "remove", x[1], x[2], source_rpm=x[3]) for x in rows])


def parse_dnf5_table(text: str) -> tuple[DnfStep, ...] | Unknown:
    """Return the steps in the table that dnf 5 shows before it asks; Unknown if it has failed.

    The table is meant for people, so it counts only if it agrees with the summary below it.
    """
    lines = text.strip().splitlines() or ["nothing"]
    if "Nothing to do." in lines:
        return ()
    table, _, summary = text.partition("\nTransaction Summary:\n")
    if not summary:
        said = mask_secrets(" ".join(x.strip() for x in lines[:2]))
        return Unknown(f"dnf5 has no plan, and says: {said}")
    rows = [
        (bool(replacing), DnfStep(bool(replacing) or title == "Removing", name, version, arch))
        for title, section in _DNF5_SECTION.findall(table)
        for replacing, name, arch, version in _DNF5_ROW.findall(section)
    ]
    counted = sum(map(int, _DNF5_COUNT.findall(summary)))
    if not counted or counted != sum(not is_replaced for is_replaced, _ in rows):
        return Unknown("dnf5's table of packages is not understood")
    return tuple(step for _, step in rows)


def name_dnf5_sources(steps: Sequence[DnfStep], packages: str) -> set[tuple[str, str]] | Unknown:
    """Return the sources of the steps, which the table leaves out, from a list of all packages."""
    names = {step.name for step in steps}
    rows = (line.split(" ") for line in packages.splitlines())
    sources = {tuple(row[:3]): "".join(row[3:]) for row in rows if row[0] in names}
    found = []
    for step in steps:
        if (source_rpm := sources.get((step.name, step.architecture, step.version))) is None:
            return Unknown(f"dnf5 does not list {step.name} {step.version}, which is in its plan")
        found.append(step._replace(source_rpm=source_rpm))
    return _name_sources(found)


def _name_sources(steps: Sequence[DnfStep]) -> set[tuple[str, str]]:
    """Return the source of each step. A package that goes for good gives an empty version."""
    staying = {step.name for step in steps if not step.is_removal}
    sources = set()
    for step in steps:
        source = _SOURCE_RPM.fullmatch(step.source_rpm)
        name, version = source.groups() if source else (step.name, step.version)
        if not step.is_removal:
            sources.add((name, version))
        elif step.name not in staying:
            sources.add((name, ""))
    return sources
