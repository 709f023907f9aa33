"""Reads what an operator names: services, refusals by the kernel in their logs, and processes.

systemd does not know agents that a container runtime started.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Any

from trialboot.core.errors import HostError
from trialboot.core.facts import Unknown
from trialboot.core.verify.facts import Process, Unit, UnitState
from trialboot.core.verify.refusals import extract_refusal_quote, select_refusal_quotes
from trialboot.host.door import Host
from trialboot.host.processes import find_live_processes_by_name, truncate_process_name
from trialboot.host.systemd import read_unit_property


def read_unit_states(host: Host, names: Sequence[str]) -> tuple[Unit, ...] | Unknown:
    """Read the state of each unit from systemd; one that does not exist is `inactive`."""
    try:
        return tuple(_read_unit(host, name) for name in names)
    except HostError as error:
        return Unknown(str(error))


def _read_unit(host: Host, name: str) -> Unit:
    """Read one unit; a state that we do not know counts as `maintenance`."""
    state = str(read_unit_property(host, name, "Unit", "ActiveState"))
    is_service = name.endswith(".service")
    return Unit(
        name=name,
        state=next((known for known in UnitState if known == state), UnitState.MAINTENANCE),
        restarts=int(read_unit_property(host, name, "Service", "NRestarts")) if is_service else 0,
    )


def read_kernel_refusals_from_journal(
    host: Host, names: Sequence[str], signs: Any
) -> tuple[str, ...]:
    """Quote the refusals in this boot's log lines of these services that match `signs`.

    They only explain or hasten a failure, so an unreadable journal counts as empty.
    """
    lines: list[str] = []
    options = ("--output=cat", "--lines=200", "--no-pager", "--quiet")
    for name in names:
        try:
            log = host.run(["journalctl", "--boot", f"--unit={name}", *options])
        except HostError:
            continue
        lines += [extract_refusal_quote(line) for line in log.splitlines() if signs.search(line)]
    return select_refusal_quotes(reversed(lines))


def count_processes_by_name(host: Host, names: Sequence[str]) -> tuple[Process, ...] | Unknown:
    """Count the running processes of each name, as the kernel truncates it; without zombies."""
    try:
        counts = Counter(process.name for process in find_live_processes_by_name(host, names))
    except HostError as error:
        return Unknown(str(error))
    return tuple(Process(name=name, count=counts[truncate_process_name(name)]) for name in names)
