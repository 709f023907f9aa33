"""Defines the frame that status, next and why share, and the lines of may-reboot."""

from collections.abc import Sequence
from typing import NamedTuple

from trialboot.core.status_enums import Phase
from trialboot.report.advice.headline_and_advice import choose_most_urgent_status
from trialboot.report.advice.status_with_advice import NothingToDo, StatusWithAdvice
from trialboot.report.layout.screen_layout import Block, Headline
from trialboot.report.login_notice import protection_warning_lines
from trialboot.report.state.next_boot import describe_next_boot, is_reboot_safe_but_not_a_trial
from trialboot.report.state.state_json_types import StateJson


class Screen(NamedTuple):
    """The parts of a screen, from top to bottom."""

    headline: Headline
    body: Sequence[Block]
    advice: Sequence[Block] = ()
    appendix: Sequence[Block] = ()

    def to_blocks(self, stale: StatusWithAdvice | None = None) -> list[Block]:
        """Return the screen. Why it is `stale` goes first, and replaces the advice."""
        if stale is None:
            return [self.headline, "", *self.body, "", *self.advice, "", *self.appendix]
        last = f"Last known: {self.headline.state}: {self.headline.text}"
        return [
            stale.headline,
            *stale.advice_blocks(""),
            "",
            last,
            "",
            *self.body,
            "",
            *self.appendix,
        ]


def format_may_reboot_answer(state: StateJson) -> list[str]:
    """Return whether this host may be rebooted, and if not, the reasons and what to do."""
    answer = state["may_reboot"]
    if answer["answer"]:
        return ["yes: nothing speaks against a reboot", *protection_warning_lines(state)]
    situation = choose_most_urgent_status(state)
    command = f" («{situation.command}»)" if situation.command else ""
    todo = [f"to do: {situation.todo or NothingToDo()}{command}"]
    if is_reboot_safe_but_not_a_trial(state):
        return [
            "no: a reboot would try no update",
            f"  {describe_next_boot(state)}",
            *todo,
        ]
    lines = ["no:", *(f"  {why}" for why in answer["reasons"])]
    return lines if state["phase"] == Phase.ARMED or not situation.todo else [*lines, *todo]
