"""Joins the next step of a package's repair with the other advice of `trialboot why`."""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from trialboot.report.advice.broken_node import DOWNGRADE_SUSPECTS
from trialboot.report.advice.status_with_advice import VERIFY, WHY, StatusWithAdvice
from trialboot.report.layout.screen_layout import Block, ColoredText, SuggestedCommand, TextColor
from trialboot.report.rows.common_screen_rows import Row

_NO_STEP: Final = "repair the fault. No command is known for its suspects, so follow packages.md"


class RepairAdvice(NamedTuple):
    """A step in words, with its commands in their order, and the rows that explain it."""

    todo: str
    commands: Sequence[str] = ()
    rows: Sequence[Row] = ()
    condition: str = "If the fault stays"
    """How the step is introduced after other advice. Empty if it replaces that advice."""
    offers: Sequence[SuggestedCommand] = ()
    """The commands that are right only under the condition in their label."""


def list_advice_with_repair(
    situation: StatusWithAdvice, repair: RepairAdvice | None
) -> Iterator[Block]:
    """Yield the last lines of `why`. Each command has a line of its own."""
    if not (repair and repair.todo):
        if situation.todo == DOWNGRADE_SUSPECTS:
            situation = situation._replace(todo=_NO_STEP)
        yield from situation.advice_blocks(WHY)
        return
    commands = [*map(SuggestedCommand, repair.commands), *repair.offers]
    if situation.todo == DOWNGRADE_SUSPECTS or situation.needs_no_action or not repair.condition:
        yield ColoredText(TextColor.STRONG, "To do", f": {repair.todo}")
        yield from (*commands, *filter(None, [situation.accept]))
        return
    command = "" if commands and situation.command == VERIFY else situation.command
    yield from situation._replace(command=command).advice_blocks(WHY)
    yield ColoredText(TextColor.STRONG, repair.condition, f": {repair.todo}")
    yield from commands
