"""Decides what the screens say and advise about a fault that no rollback can undo."""

from typing import Final

from trialboot.core.failure_cause import NETWORKD
from trialboot.report.advice.status_with_advice import (
    NEEDS_YOU,
    WAITING,
    WATCH,
    WHY,
    StatusWithAdvice,
)
from trialboot.report.rows.common_screen_rows import text_if_in_cluster
from trialboot.report.state.state_json_types import StateJson

_SYSCTL_FILE: Final = "/etc/sysctl.d/99-node.conf"
DOWNGRADE_SUSPECTS: Final = "downgrade one suspect package at a time, as «trialboot why» says"
"""The advice that `why` replaces by the next step of that repair."""


def advise_on_broken_node(state: StateJson) -> StatusWithAdvice:
    """Return the situation of a node that is broken, although it has no update to roll back."""
    if not state["verdict"]:
        text = "the last boot had broken this node; this one is being checked"
        return StatusWithAdvice(WAITING, text, command=WATCH)
    cause = "an upgrade" if state["broken_by_upgrade"] else "this boot"
    text = f"{cause} has broken the node{describe_whether_cordoned(state, 'it')}"
    has_suspects = state["other_packages"] and state["other_packages"]["sources"]
    todo = DOWNGRADE_SUSPECTS if has_suspects else f"repair the fault. {_advise_reboot(state)}"
    return with_known_remedy(state, StatusWithAdvice(NEEDS_YOU, text, todo, WHY))


def with_known_remedy(state: StateJson, situation: StatusWithAdvice) -> StatusWithAdvice:
    """Return a situation with the advice that fits its fault; unchanged if none does."""
    others = state["other_packages"]
    for lost in others["settings"][:1] if others else ():
        kind, _, name = lost["subject"].partition(" ")
        others_too = text_if_in_cluster(state, " on all nodes that have or will get this update")
        todo = f"put the setting back{others_too}"
        if kind == "sysctl":
            line, load = f"{name} = {lost['before']}", f"sysctl -p {_SYSCTL_FILE}"
            todo += f": add «{line}» to {_SYSCTL_FILE}, and run «{load}»"
        when = "every two minutes" if state["broken"] else "within ten minutes"
        return situation._replace(todo=f"{todo}. This node is checked again {when}", command=WHY)
    is_by_networkd = others and NETWORKD in others["restarted"]
    if is_by_networkd or (state["verdict"] and state["verdict"]["only_cni"]):
        todo = f"restart the CNI's agent on this node. {_advise_reboot(state)}"
        return situation._replace(todo=todo, command=WHY)
    if others and others["sources"]:
        fits = others["restarted"] or any(source["likely"] for source in others["sources"])
        return situation._replace(todo=DOWNGRADE_SUSPECTS if fits else situation.todo, command=WHY)
    return situation


def _advise_reboot(state: StateJson) -> str:
    drain = "drain this node, and " if state["cluster"]["cordoned"] is False else ""
    return f"If the next checks do not pass, {drain}reboot when «trialboot may-reboot» agrees"


def describe_whether_cordoned(state: StateJson, node: str = "the node") -> str:
    """Return whether a node with a fault is cordoned, as the end of a sentence; or empty."""
    cluster = state["cluster"]
    if cluster["cordoned"]:
        return f"; {node} {'stays' if cluster['cordon_wished'] else 'is'} cordoned"
    if cluster["cordon_overruled"]:
        return f"; somebody has uncordoned {node}, which stands until its next boot"
    if cluster["lacks_room"]:
        return f"; {node} is not cordoned, because too few nodes would stay in service"
    if cluster["cordon_wished"] and cluster["waiting"]:
        return "; the API server has not confirmed the cordon yet"
    if state["mode"] == "observe":
        return text_if_in_cluster(state, "; observe mode cordons nothing")
    return "" if cluster["cordoned"] is None else f"; {node} is not cordoned"
