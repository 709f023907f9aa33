"""Installs a .deb that is on a node, with the packages that it needs."""

import re
from typing import Final

from .errors import StopError
from .shell import Result, Shell

_APT: Final = (
    "env LC_ALL=C.UTF-8 DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 apt-get --quiet --yes"
    " -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold"
)
"""needrestart could restart the container runtime, for the libraries of an earlier upgrade."""
_LOCKED: Final = re.compile(r"Could not get lock .*|.* lock was locked by .*")
_OLD_LISTS: Final = re.compile(r"Failed to fetch|[Uu]nmet dependencies|Unsatisfied dependencies")
_SHOWN_LINES: Final = 15


def install_deb(shell: Shell, file: str) -> bool:
    """Return whether the package had to be installed. Raises `StopError`, as for a downgrade."""
    wanted = shell.check(f"dpkg-deb --field {file} Version")
    found = shell.run("dpkg-query --show --showformat='${db:Status-Status} ${Version}' trialboot")
    if found.out == f"installed {wanted}":
        return False
    install = f"install --no-remove {file}"
    result = _run_apt(shell, install)
    if result.code and _OLD_LISTS.search(result.out):
        _run_apt(shell, "update")
        result = _run_apt(shell, install)
    if result.code:
        end = result.text.splitlines()[-_SHOWN_LINES:]
        raise StopError("\n".join((f"apt could not install trialboot {wanted}.", *end)))
    return True


def _run_apt(shell: Shell, words: str) -> Result:
    """Run apt-get once no other program has its locks. Its own wait covers only dpkg's lock.

    It has a session and a log of its own, so neither Ctrl-C nor a lost connection interrupts dpkg.
    """
    script = (
        f'log=$(mktemp) || exit; setsid --wait {_APT} {words} </dev/null >"$log" 2>&1; '
        'code=$?; cat "$log"; rm "$log"; exit $code'
    )
    why = ""
    for number in shell.poll():
        result = shell.run(script)
        if not (result.code and (lock := _LOCKED.search(result.out))):
            return result
        why = lock[0]
        if number == 0:
            shell.say(f"waits for another package manager: {why}")
    raise StopError(f"Another package manager has not ended in time: {why}")
