"""Reads a blocked drain from the state, and says what to do about it."""

from collections.abc import Iterator

from trialboot.core.kubernetes.drain_blockers import DrainBlocker, parse_blockers
from trialboot.report.advice.blocked_drain_text import choose_drain_remedy
from trialboot.report.advice.status_with_advice import ATTENTION, NEEDS_YOU, StatusWithAdvice
from trialboot.report.state.monitoring_summary import is_verdict_worse
from trialboot.report.state.state_json_types import StateJson


def read_blockers(state: StateJson) -> tuple[DrainBlocker, ...]:
    """Return the pods that block this node's drain."""
    drain = state["cluster"]["blocked_drain"]
    return parse_blockers(drain["blockers"]) if drain else ()


def advise_on_own_blocked_drain(state: StateJson) -> Iterator[StatusWithAdvice]:
    """Yield what to do about a blocked drain, if there is one."""
    if blockers := read_blockers(state):
        remedy, rolls_back = choose_drain_remedy(blockers), state["wants_reboot"]
        word = NEEDS_YOU if rolls_back or is_verdict_worse(state) else ATTENTION
        text = (
            f"a blocked drain keeps this node from {'rolling back' if rolls_back else 'rebooting'}"
        )
        yield StatusWithAdvice(word, text, remedy.todo, remedy.command)
