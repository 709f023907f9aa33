"""Finds the files of a release beside install.yml, and compares versions."""

import re
from pathlib import Path
from typing import Final

DEB: Final = "trialboot_*_all.deb"
RPM: Final = "trialboot-[0-9]*.noarch.rpm"
CHART: Final = "trialboot-[0-9]*.tgz"
PLUGIN: Final = "kubectl-trialboot"


def find_only(folder: Path, pattern: str) -> Path | None:
    """Return the file that matches; None if there is none, or if several releases are mixed."""
    found = list(folder.glob(pattern))
    return found[0] if len(found) == 1 else None


def parse_version(text: str) -> list[int]:
    """Return the first three numbers of a text, which sort as releases do."""
    return [int(number) for number in re.findall(r"\d+", text)[:3]]
