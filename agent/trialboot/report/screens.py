"""Defines the frame that status, next and why share, and the lines of may-reboot."""

from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from trialboot.core.words import Phase
from trialboot.report.layout import Block, Headline
from trialboot.report.next_boot import next_boot, only_tries_nothing
from trialboot.report.notice import unprotected_lines
from trialboot.report.situation import NOTHING, Situation, situation_of


class Screen(NamedTuple):
    """The parts of a screen, from top to bottom."""

    headline: Headline
    body: Sequence[Block]
    advice: Sequence[Block] = ()
    appendix: Sequence[Block] = ()

    def blocks(self, stale: Situation | None = None) -> list[Block]:
        """Return the screen. Why it is `stale` goes first, and replaces the advice."""
        if stale is None:
            return [self.headline, "", *self.body, "", *self.advice, "", *self.appendix]
        last = f"Last known: {self.headline.state}: {self.headline.text}"
        return [stale.headline, *stale.advice(""), "", last, "", *self.body, "", *self.appendix]


def reboot_lines(state: Mapping[str, Any]) -> list[str]:
    """Return whether this host may be rebooted, and if not, the reasons and what to do."""
    answer = state["may_reboot"]
    if answer["answer"]:
        return ["yes: nothing speaks against a reboot", *unprotected_lines(state)]
    situation = situation_of(state)
    command = f" («{situation.command}»)" if situation.command else ""
    todo = [f"to do: {situation.todo or NOTHING}{command}"]
    if only_tries_nothing(state):
        return ["no: a reboot is safe, but tries no change", f"  {next_boot(state)}", *todo]
    lines = ["no:", *(f"  {why}" for why in answer["reasons"])]
    return lines if state["phase"] == Phase.ARMED or not situation.todo else [*lines, *todo]
