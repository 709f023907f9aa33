"""Reads what an operator names: services, refusals by the kernel in their logs, and processes.

systemd does not know agents that a container runtime started.
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, Final

from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.checks.network.running_agents import LOOPING_SECONDS, RESTARTS_THAT_PROVE
from trialboot.core.errors import HostError
from trialboot.core.sample.cni_profiles import KUBELET_UNITS, RKE2_UNITS
from trialboot.core.sample.exit_errors_in_logs import RKE2_KUBELET_EXIT, find_exit_error
from trialboot.core.sample.kernel_refusals import extract_refusal_quote, select_refusal_quotes
from trialboot.core.sample.network_facts import (
    Cni,
    CniAgent,
    ProcessCount,
    SystemdServices,
    Unit,
    UnitState,
)
from trialboot.host.file_systems.size_limited_reads import read_tail, sanitize_line
from trialboot.host.host import Host
from trialboot.host.kubernetes.kubelet_folders import read_kubelet_folders
from trialboot.host.processes import find_live_processes_by_name, truncate_process_name
from trialboot.host.systemd import MANAGER, is_booted_with_systemd, read_unit_property

_LOG_BYTES: Final = 64 << 10
_STATES: Final = ["active", "reloading", "refreshing", "activating", "inactive", "failed"]
_ENABLED: Final = "/etc/systemd/system"
_WANTED_BY_OTHERS: Final = (
    *("/run/systemd/system", "/run/systemd/generator", "/run/systemd/generator.late"),
    *("/usr/lib/systemd/system", "/lib/systemd/system"),
)


def read_unit_states(host: Host, names: Sequence[str]) -> tuple[Unit, ...] | Unknown:
    """Read the state of each unit from systemd; one that does not exist is `inactive`."""
    try:
        return tuple(_read_unit(host, name) for name in names)
    except HostError as error:
        return Unknown(str(error))


def read_services(host: Host) -> SystemdServices | Unknown:
    """Read the state of each service."""
    if not is_booted_with_systemd(host):
        return Unknown("systemd does not run")
    try:
        rows = host.call(*MANAGER, "ListUnitsByPatterns", _STATES, ["*.service", "*.socket"])
    except HostError as error:
        return Unknown(str(error))
    services = parse_services(rows, _list_wanted_services(host, _ENABLED))
    if not (down := {*services.failed, *services.starting}):
        return services
    wanted = (_list_wanted_services(host, folder) for folder in (_ENABLED, *_WANTED_BY_OTHERS))
    return replace(services, unwanted=tuple(sorted(down.difference(*wanted))))


def _list_wanted_services(host: Host, folder: str) -> set[str]:
    """Return the services for which a folder has the links that `systemctl enable` makes."""
    patterns = ("*.wants/*.service", "*.requires/*.service")
    return {link.name for each in patterns for link in host.path(folder).glob(each)}


def parse_services(rows: Iterable[Sequence[Any]], enabled: Collection[str]) -> SystemdServices:
    """Sort the services of systemd's list of units by their state. The list has sockets too."""
    found: dict[str, list[str]] = defaultdict(list)
    for name, _, load, state, detail, _, _, job, *_ in rows:
        if not name.endswith(".service"):
            found["listening"] += [f"{name.rpartition('.')[0]}.service"] * (state == "active")
        elif state == "failed" or "auto-restart" in detail:
            found["failed"].append(str(name))
        elif state in {"active", "reloading", "refreshing"}:
            found["active"].append(str(name))
            found["exited"] += [str(name)] * (detail == "exited")
        elif state == "activating":
            found["starting"].append(str(name))
        elif load == "loaded" and name in enabled and not job:
            found["stopped"].append(str(name))
    return SystemdServices(
        active=tuple(sorted(found["active"])),
        failed=tuple(sorted(found["failed"])),
        exited=tuple(sorted(found["exited"])),
        starting=tuple(sorted(found["starting"])),
        stopped=tuple(sorted({*found["stopped"]}.difference(found["listening"]))),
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


def add_kubelet_restart_error(host: Host, cni: Cni, expected: Sequence[str]) -> Cni:
    """Add its service and its error to an expected kubelet that systemd or RKE2 keeps restarting.

    Between two runs it has no process. One that is not expected may be waiting for its cluster.
    """
    if isinstance(cni.agents, Unknown):
        return cni
    for name in sorted(KUBELET_UNITS.keys() & expected):
        down = CniAgent(name=name, age=0.0, restarts=None, image="")
        agent = next((one for one in cni.agents if one.name == name), down)
        if agent.age < LOOPING_SECONDS and (exiting := _read_kubelet_exits(host, agent)):
            return replace(cni, agents=(exiting, *(x for x in cni.agents if x.name != name)))
    return cni


def _read_kubelet_exits(host: Host, agent: CniAgent) -> CniAgent | None:
    """Return a kubelet with its service, restarts and error; None unless it keeps exiting."""
    names = [x for x in KUBELET_UNITS[agent.name] if agent.restarts != 0 or x in RKE2_UNITS]
    for unit in empty_if_unknown(read_unit_states(host, [f"{one}.service" for one in names])):
        if unit.restarts >= RESTARTS_THAT_PROVE:
            error = parse_last_error(_read_own_log(host, unit.name))
            return replace(agent, restarts=unit.restarts, unit=unit.name, error=error)
        if unit.name.removesuffix(".service") in RKE2_UNITS and unit.state != UnitState.INACTIVE:
            lines = _read_own_log(host, unit.name).splitlines()
            exits = [line for line in lines if RKE2_KUBELET_EXIT in line]
            if len(exits) >= RESTARTS_THAT_PROVE:
                return replace(
                    agent,
                    restarts=len(exits),
                    unit=unit.name,
                    error=parse_last_error(_read_rke2_kubelet_log(host) or exits[-1]),
                    is_restarted_inside=True,
                )
    return None


def _read_own_log(host: Host, unit: str) -> str:
    """Return the last lines of a service itself; `--unit` would add systemd's lines about it."""
    options = ("--output=cat", "--lines=1000", "--no-pager", "--quiet")
    try:
        return host.run(["journalctl", "--boot", f"_SYSTEMD_UNIT={unit}", *options])
    except HostError:
        return ""


def _read_rke2_kubelet_log(host: Host) -> str:
    """Return the end of the log of RKE2's kubelet; empty if it has written none in this boot."""
    path = host.path(f"{read_kubelet_folders(host).rke2}/agent/logs/kubelet.log")
    with suppress(OSError, HostError):
        if path.lstat().st_mtime >= host.now().timestamp() - host.uptime():
            return read_tail(path, _LOG_BYTES).decode(errors="replace")
    return ""


def parse_last_error(log: str) -> str:
    """Return why a service last exited. Its log may go on with the next start."""
    return sanitize_line(find_exit_error(log.splitlines(), has_ended=False))


def count_processes_by_name(
    host: Host, names: Sequence[str]
) -> tuple[ProcessCount, ...] | Unknown:
    """Count the running processes of each name, as the kernel truncates it; without zombies."""
    try:
        counts = Counter(process.name for process in find_live_processes_by_name(host, names))
    except HostError as error:
        return Unknown(str(error))
    return tuple(
        ProcessCount(name=name, count=counts[truncate_process_name(name)]) for name in names
    )
