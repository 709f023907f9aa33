"""Lists and installs a node's updates, with apt or dnf, and removes its old kernels."""

import re
import shlex
from collections.abc import Collection
from typing import Final

from .errors import StopError
from .shell import Shell

_APT: Final = (
    "env LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive DEBIAN_PRIORITY=critical apt-get --quiet"
)
_APT_CHANGES: Final = (
    f"{_APT} --yes -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confdef"
    " -o Dpkg::Options::=--force-confold"
)
_OF_ONE_KERNEL: Final = re.compile(r"(linux-.+|.+-modules|.+-kernel)-\d+\.\d+\.\d.*")
"""The name of a package that belongs to one release of the kernel."""
_NAMED_PACKAGES: Final = 20
_DNF_HAS_UPDATES: Final = 100
_FETCH_REPEATS: Final = 4
"""apt's own timer may hold the lock of the lists, for which apt-get does not wait."""


def list_updates(shell: Shell) -> dict[str, str]:
    """Fetch the lists, and return the packages that an upgrade would change, with versions."""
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
    script = _plan_apt_run(shell) if _uses_apt(shell) else "dnf --assumeyes upgrade"
    file = shlex.quote(log)
    if shell.run(f"setsid --wait sh -c {shlex.quote(script)} </dev/null >{file} 2>&1").code:
        end = shell.run(f"tail -n 15 {file}").out
        raise StopError(f"The upgrade has failed. {log} ends with:\n{end}")


def _plan_apt_run(shell: Shell) -> str:
    """Return the commands that make room in /boot and upgrade. dnf makes that room by itself.

    apt keeps the running and the newest kernel, and trialboot makes it keep the known-good. Other
    packages stay even if apt thinks that nothing needs them: Longhorn's open-iscsi may be one.
    """
    unneeded = re.findall(r"(?m)^Remv (\S+)", shell.check(f"{_APT} --simulate autoremove"))
    upgrade = f"{_APT_CHANGES} dist-upgrade"
    if not (old := sorted(filter(_OF_ONE_KERNEL.fullmatch, unneeded))):
        return upgrade
    shell.say(f"removes old kernels: {describe_packages(old)}")
    # If this is repeated, apt may no longer know these names. A real fault fails the upgrade too.
    return f"{_APT_CHANGES} purge {shlex.join(old)}; {upgrade}"


def describe_packages(packages: Collection[str]) -> str:
    """Return the first names of some packages, and the number of the others."""
    names = sorted(packages)
    rest = names[_NAMED_PACKAGES:]
    return ", ".join(names[:_NAMED_PACKAGES]) + f" and {len(rest)} more" * bool(rest)


def parse_apt_simulation(text: str) -> dict[str, str]:
    """Return the packages that apt would install, with their versions, or remove."""
    removed = {f"{name} (removed)": "" for name in re.findall(r"(?m)^Remv (\S+)", text)}
    return removed | dict(re.findall(r"(?m)^Inst (\S+) [^(\n]*\((\S+)", text))


def parse_dnf_updates(text: str) -> dict[str, str]:
    """Return the packages of 'dnf check-update'. It indents those that they make obsolete."""
    return dict(re.findall(r"(?m)^(\S+)\.\w+\s+(\d\S*)\s+\S+ *$", text))


def _uses_apt(shell: Shell) -> bool:
    return shell.run("test -e /etc/debian_version").code == 0
