"""Defines a `StatusWithAdvice`: a state word with its advice, and how a screen shows both."""

from collections.abc import Iterator
from typing import Final, NamedTuple

from trialboot.report.layout.screen_layout import (
    Block,
    ColoredText,
    Headline,
    SuggestedCommand,
    TextColor,
    success_text,
)

OK, READY, OBSERVING = "OK", "READY", "OBSERVING"
WAITING, HELD, ON_TRIAL, RECOVERED = "WAITING", "HELD", "ON TRIAL", "RECOVERED"
FAILING, ROLLING_BACK = "FAILING", "ROLLING BACK"
ATTENTION: Final = "ATTENTION"
"""The node serves and has its fallback, but something does not go on without a person."""
NEEDS_YOU: Final = "NEEDS YOU"
"""The node or its fallback is broken, or it stays cordoned, until a person acts."""
_TONES: Final = {
    **dict.fromkeys((OK, READY, OBSERVING), TextColor.GOOD),
    **dict.fromkeys((WAITING, HELD, ON_TRIAL, RECOVERED, ATTENTION), TextColor.WARNING),
    **dict.fromkeys((FAILING, ROLLING_BACK, NEEDS_YOU), TextColor.BAD),
}

WHY: Final = "trialboot why"
WATCH: Final = "trialboot status --watch"
NEXT, FLEET, RETRY = "trialboot next", "trialboot fleet", "trialboot retry"
VERIFY, BLESS = "trialboot verify", "trialboot bless REASON"
FORCE_HANDBACK: Final = "trialboot disarm --force"
ROLL_BACK: Final = "trialboot roll-back REASON"
ROLL_BACK_IN_TURN: Final = f"trialboot may-reboot && {ROLL_BACK}"
REBOOT_IN_TURN: Final = "trialboot may-reboot && systemctl reboot"
"""The only reboot that screens advise: a drain takes minutes, in which another node may fail."""
CLUSTER_STATUS: Final = "kubectl trialboot status"
"""It sends its reader to a node's `why`, which therefore never names it. So no advice circles."""
_SHOWING: Final = frozenset({WHY, WATCH, NEXT, FLEET, VERIFY, CLUSTER_STATUS})
"""The commands that only show more."""


class NothingToDo(NamedTuple):
    """The advice if no person is needed."""

    why: str = ""

    @property
    def suffix(self) -> str:
        """The reason, to follow the words that nothing is to do."""
        return self.why and f": {self.why}"

    def __str__(self) -> str:
        return f"nothing{self.suffix}"


class StatusWithAdvice(NamedTuple):
    """A state word with its meaning here, the advice, a command, and the way to overrule it."""

    word: str
    text: str
    todo: str | NothingToDo = ""
    command: str = ""
    accept: SuggestedCommand | None = None
    label: str = ""
    """What stands before the command, if it has a condition."""

    @property
    def headline(self) -> Headline:
        """The first line of a screen."""
        return Headline(_TONES[self.word], self.word, self.text)

    @property
    def needs_no_action(self) -> bool:
        """Whether the reader has nothing to do."""
        return not self.todo or isinstance(self.todo, NothingToDo)

    def advice_blocks(self, screen: str) -> Iterator[Block]:
        """Yield the last lines of the command `screen`, which never refers to itself."""
        if isinstance(self.todo, NothingToDo):
            yield success_text("Nothing to do", self.todo.suffix)
        elif self.todo:
            yield ColoredText(TextColor.STRONG, "To do", f": {self.todo}")
        if self.accept:
            yield self.accept
        leads_back = screen == WHY and self.command == CLUSTER_STATUS
        if self.command and self.command != screen and not leads_back:
            usual = "More:" if self.command in _SHOWING else "Run:"
            yield SuggestedCommand(self.command, self.label or usual)
