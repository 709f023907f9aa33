"""Entries and boards for the tests of the fleet, with times as minutes of one day."""

from trialboot.core.gate.board import Board, Candidate, Entry, Rules
from trialboot.core.words import Said

KERNEL, FIRMWARE = "kernel 2", "firmware ice 2"
NEW = Candidate(parts=(KERNEL,), like="ice")


def at(minute: int) -> str:
    return f"2026-01-01T{minute // 60:02}:{minute % 60:02}:00Z"


def says(node: str, said: Said, minute: int = 0, *parts: str, like: str = "ice") -> Entry:
    """Give what a node says; of the new kernel if no parts are named."""
    candidate = Candidate(parts=parts or NEW.parts, like=like)
    return Entry(node=node, said=said, at=at(minute), candidate=candidate)


def board(*entries: Entry, rules: Rules | None = None) -> Board:
    return Board(rules=rules or Rules(), entries=entries, version="1")
