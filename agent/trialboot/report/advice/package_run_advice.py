"""Describes what keeps package runs from ending: one that hangs, or a /boot without room."""

from collections.abc import Iterator

from trialboot.report.advice.status_with_advice import ATTENTION, NEEDS_YOU, StatusWithAdvice
from trialboot.report.state.monitoring_summary import format_duration
from trialboot.report.state.state_json_types import StateJson


def describe_hung_package_run(state: StateJson) -> str:
    """Return which run hangs, and for how long; empty if none does."""
    if not (run := state["hung_package_run"]):
        return ""
    return f"{run['manager']} has been running for {format_duration(run['hours'] * 3600)}"


def advise_on_hung_package_run(state: StateJson) -> Iterator[StatusWithAdvice]:
    """Yield the advice for a run that hangs. Its command only shows the run's processes."""
    if run := state["hung_package_run"]:
        todo = (
            "find out what it waits for, such as an answer at a terminal or a package's script. "
            "Do not reboot, kill the package manager or delete its lock: that can leave packages "
            "half installed"
        )
        command = f"systemctl status {run['pid']}" if run["pid"] else "ps -ef --forest"
        yield StatusWithAdvice(NEEDS_YOU, "a package run does not end", todo, command)


def describe_lack_of_room(state: StateJson) -> str:
    """Return how much /boot lacks for the next kernel update; empty if nothing, or not known."""
    lacking = state["next"] and state["next"]["boot_shortfall_bytes"]
    return f"the next kernel update may lack {-(-lacking >> 20)} MiB" if lacking else ""


def advise_on_lack_of_room(state: StateJson) -> Iterator[StatusWithAdvice]:
    """Yield the advice for a full /boot. It has no command: autoremove spares two kernels."""
    if describe_lack_of_room(state):
        todo = (
            "make room before the next upgrade. Remove kernels other than the running and the "
            "newest one; if there are none, see «/boot is full» in recovery.md"
        )
        yield StatusWithAdvice(ATTENTION, "/boot is running out of room", todo)
