"""Adds to the state of a daemon up to 0.7.0 the facts that it only has in sentences."""

from typing import Any

from trialboot.core.timeline_tags import read_tag_of_older_text
from trialboot.core.trial.queries.waits import RebootRefusal
from trialboot.report.state_types import State


def with_facts_from_older_sentences(stored: Any) -> State:
    """Add `may_reboot.refusal` and the tags of the timeline to parsed JSON, and return it."""
    if (answer := stored.get("may_reboot")) and "refusal" not in answer:
        answer["refusal"] = str(_derive_refusal(stored))
    for moment in stored.get("story", ()):
        if "tag" not in moment:
            moment["tag"] = str(read_tag_of_older_text(moment["text"]))
    state: State = stored
    return state


def _derive_refusal(state: Any) -> RebootRefusal:
    reasons, fleet = {*state["may_reboot"]["reasons"]}, state.get("fleet") or {}
    if not reasons:
        return RebootRefusal.NONE
    reasons.discard((state.get("next") or {}).get("held_back"))
    if not reasons:
        return RebootRefusal.HELD_BACK
    turns = {fleet.get(key) for key in ("return_waits", "quorum_waits", "reboot_waits")}
    return RebootRefusal.TURN if reasons <= turns else RebootRefusal.OTHER
