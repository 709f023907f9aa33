"""Writes the packages that one run of unattended-upgrades leaves out."""

import re
from collections.abc import Iterable

from trialboot.core.daemon_paths import APT_CONFIG
from trialboot.host.files import write_durably
from trialboot.host.host import Host


def write_upgrade_blacklist(host: Host, packages: Iterable[str]) -> None:
    """Replace this run's list, which apt joins with the operator's own. Raises `OSError`.

    An entry is a regular expression for one name with any architecture. The program neither
    installs nor removes a package that matches.
    """
    names = sorted(map(_escape_name, packages))
    lines = (f'Unattended-Upgrade::Package-Blacklist:: "{name}(:|$)";\n' for name in names)
    write_durably(host.path(APT_CONFIG), "".join(lines).encode(), mode=0o644)


def _escape_name(name: str) -> str:
    """Return a name's pattern. A character that dpkg allows in no name becomes a plain dot."""
    return "".join(
        f"[{each}]" if each in "+." else re.sub(r"[^-\w]", ".", each, flags=re.ASCII)
        for each in name
    )
