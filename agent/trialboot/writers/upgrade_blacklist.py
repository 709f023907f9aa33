"""Writes the packages that one run of unattended-upgrades leaves out."""

import re
from collections.abc import Iterable

from trialboot.core.daemon_paths import APT_CONFIG
from trialboot.host.files import write_durably
from trialboot.host.host import Host


def write_upgrade_blacklist(host: Host, packages: Iterable[str]) -> None:
    """Replace this run's list, which apt joins with the operator's own. Raises `OSError`.

    An entry is a regular expression for a name and any architecture. A dot stands for each
    character that could mean something else there, or to apt.
    """
    names = sorted(re.sub(r"[^-a-z0-9]", ".", name) for name in packages)
    lines = (f'Unattended-Upgrade::Package-Blacklist:: "{name}(:|$)";\n' for name in names)
    write_durably(host.path(APT_CONFIG), "".join(lines).encode(), mode=0o644)
