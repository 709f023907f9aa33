"""Reads how trialbootd is doing, from systemd and without D-Bus, which may be what it lacks."""

from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.trial.execution.failing_daemon import DaemonUnit
from trialboot.host.host import Host

_DAEMON: Final = "trialbootd.service"
_DAEMON_PROPERTIES: Final = "ActiveState,Result,NRestarts,Job,ActiveEnterTimestampMonotonic"


def read_daemon_unit(host: Host) -> DaemonUnit | Unknown:
    """Return the state of trialbootd.service, in one question because it may change quickly."""
    try:
        shown = host.run(["systemctl", "show", f"--property={_DAEMON_PROPERTIES}", _DAEMON])
        values = dict(line.split("=", 1) for line in shown.splitlines())
        return DaemonUnit(
            state=values["ActiveState"],
            result=values["Result"],
            restarts=int(values["NRestarts"]),
            has_job=values["Job"] not in {"", "0"},
            started_at=int(values["ActiveEnterTimestampMonotonic"]) / 1e6,
        )
    except (HostError, KeyError, ValueError) as error:
        return Unknown(f"the state of {_DAEMON} is not known: {error}")
