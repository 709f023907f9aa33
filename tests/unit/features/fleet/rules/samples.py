"""Entries and boards for the tests of the fleet, with times as minutes of one day."""

from trialboot.core.rollout.board import Board, BoardSettings, BoardUpdate, Budget
from trialboot.core.rollout.board_entries import Entry, StoredEntry
from trialboot.core.status_enums import BoardReportKind

KERNEL, FIRMWARE = "kernel 2", "firmware ice 2"
NEW = BoardUpdate(parts=(KERNEL,), node_group="ice")


def at(minute: int) -> str:
    return f"2026-01-01T{minute // 60:02}:{minute % 60:02}:00Z"


def make_entry(**flat) -> Entry:
    """Return the report with this flat form. A value that its kind does not have is an error."""
    stored = StoredEntry(**flat)
    entry = Entry.from_stored_form(stored)
    assert entry.to_stored_form() == stored
    return entry


def altered(entry: Entry, **flat) -> Entry:
    """Return a report with other values in its flat form, which may make it another kind."""
    stored = entry.to_stored_form()
    return make_entry(**{name: getattr(stored, name) for name in stored.__slots__} | flat)


def says(
    node: str, said: BoardReportKind, minute: int = 0, *parts: str, node_group: str = "ice"
) -> Entry:
    """Give what a node says; of the new kernel if no parts are named."""
    candidate = BoardUpdate(parts=parts or NEW.parts, node_group=node_group)
    return make_entry(node=node, kind=said, at=at(minute), update=candidate)


ROOMY = BoardSettings(budget=Budget(100), servers_wait=0)
"""For tests of other rules than the budget and the servers' wait."""


def board(*entries: Entry, rules: BoardSettings | None = None) -> Board:
    return Board(rules=rules or BoardSettings(), entries=entries, version="1")
