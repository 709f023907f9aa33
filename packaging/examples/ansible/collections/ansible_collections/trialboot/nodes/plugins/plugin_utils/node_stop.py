"""Leaves a node in a safe state when the play stops, and writes the report on it."""

from contextlib import suppress
from dataclasses import replace

from .errors import OtherNodeStoppedError, StopError, UnreachableError
from .node_state import NodeState
from .node_upgrade import NodeUpgrade


def stop_at_node(upgrade: NodeUpgrade, cause: StopError) -> None:
    """Give back the node's turn, uncordon it if that is safe, and store the report."""
    progress = upgrade.progress
    progress.has_failed = not isinstance(cause, OtherNodeStoppedError)
    upgrade.records.save(progress)  # the other nodes of the batch must learn of it at once
    upgrade = replace(upgrade, shell=replace(upgrade.shell, patience=0))
    state, why = None, ""
    with suppress(UnreachableError):
        state = _end_turn_and_read_state(upgrade)
    progress.note_state(state or NodeState(kernel=progress.kernel))
    cordon = _settle_cordon(upgrade, state) if progress.node_name else ""
    if not progress.has_failed:
        progress.result = "not finished" if progress.is_changed else "not begun"
        progress.report = " ".join(filter(None, (f"{progress.host}: {cause}", cordon)))
        return
    with suppress(UnreachableError):
        why = upgrade.trialboot.explain()
    progress.result = "STOPPED"
    parts = [f"The play has stopped at {progress.host}. {cause}"]
    if why:
        parts.append(f"'trialboot why' says there:\n\n{why}")
    elif isinstance(cause, UnreachableError):
        progress.result = "STOPPED: does not answer"
        parts.append("Look at its console, and run 'trialboot why' there.")
    progress.report = "\n\n".join(filter(None, (*parts, cordon)))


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
