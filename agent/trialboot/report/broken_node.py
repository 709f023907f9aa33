"""Decides what the screens say and advise about a node that a boot has broken."""

from trialboot.report.advice import NEEDS_YOU, WAITING, WATCH, WHY, StatusWithAdvice
from trialboot.report.common_screen_rows import text_if_in_cluster
from trialboot.report.state_json_types import StateJson


def advise_on_broken_node(state: StateJson) -> StatusWithAdvice:
    """Return the situation of a node that is broken, although it has no update to roll back."""
    if not state["verdict"]:
        text = "the last boot had broken this node; this one is being checked"
        return StatusWithAdvice(WAITING, text, command=WATCH)
    return advise_undoing_package_changes(
        state, f"this boot has broken the node{_describe_consequence(state)}"
    )


def advise_undoing_package_changes(state: StateJson, text: str) -> StatusWithAdvice:
    """Return a broken node's situation, with the command that undoes its package changes."""
    others = state["other_packages"]
    undo = others["undo"] if others else ""
    then = "If the checks do not pass then, reboot this node"
    if not undo:
        return StatusWithAdvice(NEEDS_YOU, text, f"repair the fault. {then}", WHY)
    peers = text_if_in_cluster(state, ", first on the other nodes that have them")
    todo = f"install fixed packages or put the previous versions back{peers}. {then}"
    return StatusWithAdvice(NEEDS_YOU, text, todo, undo)


def _describe_consequence(state: StateJson) -> str:
    cluster = state["cluster"]
    if state["mode"] == "observe":
        return text_if_in_cluster(state, "; an armed node would have cordoned itself")
    if cluster["lacks_room"]:
        return "; it is not cordoned, because too few nodes would stay in service"
    if cluster["cordon_wished"]:
        return text_if_in_cluster(state, ", which stays cordoned until its checks pass")
    return ""
