"""Reads a blocked drain from the state, and says what to do about it."""

from collections.abc import Iterator

from trialboot.core.drain import Blocker, parse_blockers
from trialboot.report.advice import ATTENTION, NEEDS_YOU, Situation
from trialboot.report.drain import choose_remedy
from trialboot.report.monitoring_summary import is_verdict_worse
from trialboot.report.state_types import State


def read_blockers(state: State) -> tuple[Blocker, ...]:
    """Return the pods that block this node's drain."""
    drain = state["cluster"]["blocked_drain"]
    return parse_blockers(drain["blockers"]) if drain else ()


def blocked_drain_situations(state: State) -> Iterator[Situation]:
    """Yield what to do about a blocked drain, if there is one."""
    if blockers := read_blockers(state):
        remedy, rolls_back = choose_remedy(blockers), state["wants_reboot"]
        word = NEEDS_YOU if rolls_back or is_verdict_worse(state) else ATTENTION
        text = (
            f"a blocked drain keeps this node from {'rolling back' if rolls_back else 'rebooting'}"
        )
        yield Situation(word, text, remedy.todo, remedy.command)
