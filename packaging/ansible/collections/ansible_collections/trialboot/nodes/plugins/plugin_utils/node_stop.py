"""Leaves a node in a safe state when the play stops, and writes the report on it."""

from contextlib import suppress
from dataclasses import replace
from typing import Final

from .errors import NodesHaveFailedError, OtherNodeStoppedError, StopError, UnreachableError
from .node_state import NodeState
from .node_upgrade import NodeUpgrade
from .progress import NOT_BEGUN

_CONSOLE: Final = "Look at its console, and run 'trialboot why' there."


def stop_at_node(upgrade: NodeUpgrade, cause: StopError) -> None:
    """Give back the node's turn, uncordon it if that is safe, and store the report.

    If other nodes of the play are the cause, this one does not count as failed.
    """
    progress = upgrade.progress
    names = cause.names if isinstance(cause, NodesHaveFailedError) else ()
    nodes = upgrade.records.load_all()
    others = (each for each in nodes if each.node_name and each.host != progress.host)
    progress.blamed_hosts = [each.host for each in others if each.node_name in names]
    is_bystander = isinstance(cause, OtherNodeStoppedError) or (
        progress.blamed_hosts and progress.node_name not in names
    )
    progress.has_failed = not is_bystander
    upgrade.records.save(progress)  # the other nodes of the batch must learn of it at once
    upgrade = replace(upgrade, shell=replace(upgrade.shell, patience=0))
    state = None
    with suppress(UnreachableError):
        state = _end_turn_and_read_state(upgrade)
    progress.note_state(state or NodeState(kernel=progress.kernel))
    is_known = upgrade.settings.drain and progress.node_name
    cordon = _settle_cordon(upgrade, state) if is_known else ""
    if is_bystander:
        progress.result = "not finished" if progress.is_changed else NOT_BEGUN
        progress.report = "\n".join(filter(None, (f"{progress.host}: {cause}", cordon)))
        return
    progress.result = "STOPPED"
    parts = [f"The play has stopped at {progress.host}. {cause}"]
    if why := _explain(upgrade):
        parts.append(why)
    elif isinstance(cause, UnreachableError):
        progress.result = "STOPPED: does not answer"
        parts.append(_CONSOLE)
    progress.report = "\n\n".join(filter(None, (*parts, cordon)))


def mark_as_failed(upgrade: NodeUpgrade) -> None:
    """Store the report on a node because of which the play has stopped at another one."""
    progress = upgrade.progress
    if progress.has_failed:
        return
    upgrade = replace(upgrade, shell=replace(upgrade.shell, patience=0))
    with suppress(UnreachableError):
        progress.note_state(upgrade.trialboot.read_state() or NodeState(kernel=progress.kernel))
    done = "" if progress.result == NOT_BEGUN else progress.result
    progress.has_failed, progress.result = True, ": ".join(filter(None, ("FAILED", done)))
    why = _explain(upgrade) or _CONSOLE
    progress.report = f"The play has stopped because of {progress.host}.\n\n{why}"


def _explain(upgrade: NodeUpgrade) -> str:
    """Return the node's own explanation; empty if it does not answer."""
    with suppress(UnreachableError):
        return f"'trialboot why' says there:\n\n{upgrade.trialboot.explain()}"
    return ""


def _end_turn_and_read_state(upgrade: NodeUpgrade) -> NodeState | None:
    if upgrade.progress.has_asked_to_upgrade:
        upgrade.trialboot.end_upgrade()
    # After a failed package run, the verdict takes a minute or two.
    repeats = upgrade.shell.poll(min(upgrade.settings.patience, 9))
    return next(filter(None, (upgrade.trialboot.watch_for_verdict() for _ in repeats)), None)


def _settle_cordon(upgrade: NodeUpgrade, state: NodeState | None) -> str:
    """Keep pods off a node that the play may have harmed, and return a sentence on its cordon."""
    progress = upgrade.progress
    is_as_found = not (progress.is_changed or progress.was_cordoned)
    try:
        if progress.is_url_dead:
            upgrade.kubectl.cordon(progress.node_name)
        elif is_as_found or (state and state.is_unharmed(progress.old_faults)):
            if upgrade.return_to_service():
                return "The node is not cordoned now."  # «why» may not know that yet
            return "The node stays cordoned, because that cordon is not this play's."
        elif not (progress.is_drained or progress.was_cordoned):
            return ""
    except StopError as error:
        return f"Check the node's cordon yourself. {error}"
    return "The node stays cordoned."
