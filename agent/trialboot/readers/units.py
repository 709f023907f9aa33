"""Reads what an operator names: services, refusals by the kernel in their logs, and processes.

systemd does not know agents that a container runtime started.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from trialboot.core.errors import HostError
from trialboot.core.facts import Unknown
from trialboot.core.verify.network.running import LOOPING_SECONDS, RESTARTS_THAT_PROVE
from trialboot.core.verify.sample.cni import KUBELET_UNITS
from trialboot.core.verify.sample.exit_errors import find_exit_error
from trialboot.core.verify.sample.facts import (
    Agent,
    Cni,
    Process,
    Services,
    Unit,
    UnitState,
    empty_if_unknown,
)
from trialboot.core.verify.sample.refusals import extract_refusal_quote, select_refusal_quotes
from trialboot.host.door import Host
from trialboot.host.processes import find_live_processes_by_name, truncate_process_name
from trialboot.host.reading import sanitize_line
from trialboot.host.systemd import MANAGER, is_booted_with_systemd, read_unit_property


def read_unit_states(host: Host, names: Sequence[str]) -> tuple[Unit, ...] | Unknown:
    """Read the state of each unit from systemd; one that does not exist is `inactive`."""
    try:
        return tuple(_read_unit(host, name) for name in names)
    except HostError as error:
        return Unknown(str(error))


def read_services(host: Host) -> Services | Unknown:
    """Read which services are active, and which have failed."""
    if not is_booted_with_systemd(host):
        return Unknown("systemd does not run")
    states = ["active", "failed", "auto-restart"]
    try:
        rows = host.call(*MANAGER, "ListUnitsByPatterns", states, ["*.service"])
    except HostError as error:
        return Unknown(str(error))
    return Services(
        active=tuple(sorted(str(row[0]) for row in rows if row[3] == "active")),
        failed=tuple(sorted(str(row[0]) for row in rows if row[3] != "active")),
    )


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


def with_exiting_kubelet(host: Host, cni: Cni, promised: Sequence[str]) -> Cni:
    """Add its service and its error to a promised kubelet that systemd keeps restarting.

    Between two runs it has no process. One that is not promised may be waiting for its cluster.
    """
    if isinstance(cni.agents, Unknown):
        return cni
    for name in sorted(KUBELET_UNITS.keys() & promised):
        down = Agent(name=name, age=0.0, restarts=None, image="")
        agent = next((one for one in cni.agents if one.name == name), down)
        if agent.age >= LOOPING_SECONDS or agent.restarts == 0:
            continue
        units = read_unit_states(host, [f"{one}.service" for one in KUBELET_UNITS[name]])
        for unit in empty_if_unknown(units):
            if unit.restarts >= RESTARTS_THAT_PROVE:
                error = _read_last_error(host, unit.name)
                agent = replace(agent, restarts=unit.restarts, unit=unit.name, error=error)
                return replace(cni, agents=(agent, *(x for x in cni.agents if x.name != name)))
    return cni


def _read_last_error(host: Host, unit: str) -> str:
    """Quote the last error of a service itself; `--unit` would add systemd's lines about it."""
    options = ("--output=cat", "--lines=1000", "--no-pager", "--quiet")
    try:
        return parse_last_error(
            host.run(["journalctl", "--boot", f"_SYSTEMD_UNIT={unit}", *options])
        )
    except HostError:
        return ""


def parse_last_error(log: str) -> str:
    """Return why a service last exited. Its log may go on with the next start."""
    return sanitize_line(find_exit_error(log.splitlines(), has_ended=False))


def count_processes_by_name(host: Host, names: Sequence[str]) -> tuple[Process, ...] | Unknown:
    """Count the running processes of each name, as the kernel truncates it; without zombies."""
    try:
        counts = Counter(process.name for process in find_live_processes_by_name(host, names))
    except HostError as error:
        return Unknown(str(error))
    return tuple(Process(name=name, count=counts[truncate_process_name(name)]) for name in names)
