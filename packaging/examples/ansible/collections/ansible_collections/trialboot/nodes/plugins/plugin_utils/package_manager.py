"""Lists and installs a node's updates, with apt or dnf."""

import re
import shlex
from typing import Final

from .errors import StopError
from .shell import Shell

_APT: Final = (
    "env LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive DEBIAN_PRIORITY=critical apt-get --quiet"
)
_APT_UPGRADE: Final = (
    f"{_APT} --yes -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confdef"
    " -o Dpkg::Options::=--force-confold dist-upgrade"
)
_DNF_HAS_UPDATES: Final = 100
_FETCH_REPEATS: Final = 4
"""apt's own timer may hold the lock of the lists, for which apt-get does not wait."""


def list_updates(shell: Shell) -> list[str]:
    """Fetch the lists, and return the packages that an upgrade would change."""
    if not _uses_apt(shell):
        result = shell.run("dnf --quiet --refresh check-update")
        if result.code not in {0, _DNF_HAS_UPDATES}:
            raise StopError(f"dnf could not list its updates: {result.text}")
        return parse_dnf_updates(result.out)
    for number in shell.poll(_FETCH_REPEATS):
        result = shell.run(f"{_APT} -o APT::Update::Error-Mode=any update")
        if result.code == 0:
            break
        if number == _FETCH_REPEATS:
            raise StopError(f"apt could not fetch its lists: {result.err}")
    return parse_apt_simulation(shell.check(f"{_APT} --simulate dist-upgrade"))


def install_updates(shell: Shell, log: str) -> None:
    """Install all updates, and keep edited configuration files. Raises `StopError`.

    The run has a session and a log of its own, so neither Ctrl-C nor a lost connection interrupts
    it. If it is repeated then, it waits for the first run's lock, and finds nothing left to do.
    """
    upgrade = _APT_UPGRADE if _uses_apt(shell) else "dnf --assumeyes upgrade"
    if shell.run(f"setsid --wait {upgrade} </dev/null >{shlex.quote(log)} 2>&1").code:
        end = shell.run(f"tail -n 15 {shlex.quote(log)}").out
        raise StopError(f"The upgrade has failed. {log} ends with:\n{end}")


def parse_apt_simulation(text: str) -> list[str]:
    """Return the packages that apt would install or remove."""
    found = re.findall(r"(?m)^(Inst|Remv) (\S+)", text)
    return sorted({name if deed == "Inst" else f"{name} (removed)" for deed, name in found})


def parse_dnf_updates(text: str) -> list[str]:
    """Return the packages of 'dnf check-update'. It indents those that they make obsolete."""
    return sorted(set(re.findall(r"(?m)^(\S+)\.\w+\s+\d\S*\s+\S+ *$", text)))


def _uses_apt(shell: Shell) -> bool:
    return shell.run("test -e /etc/debian_version").code == 0
