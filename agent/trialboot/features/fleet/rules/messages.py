"""Parses the data of the board's ConfigMap, and formats the entry of one node.

Parsing never fails. An unreadable value is interpreted conservatively and listed in
`Board.unread`.
"""

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import islice
from typing import Any, Final

from trialboot.core.facts import Unknown
from trialboot.core.gate.board import ANY, Board, Candidate, Entry
from trialboot.core.timestamp import NEVER, parse_time
from trialboot.core.words import Said
from trialboot.features.fleet.rules.settings import parse_rules

NAMESPACE: Final = "trialboot-system"
NAME: Final = "trialboot-fleet"
MAX_BYTES: Final = 4096
"""The maximum size of an entry that the admission policy lets a node write."""
MAX_PARTS_BYTES: Final = 2700
"""The bytes of an entry reserved for `parts`, as JSON. The rest suffices for the other keys."""

_NODE: Final = "node."
NOTE: Final = "note."
"""The key prefix of an entry written by a person or another program. It stays in the name."""

_LONGEST: Final = 16384
"""The maximum length of an entry that is parsed, in characters. People may exceed `MAX_BYTES`."""
_MAX_PARTS: Final = 64
_LONGEST_WHY: Final = 300
_LONGEST_WORD: Final = 40
_MAX_UNREAD: Final = 20


def entry_key(node: str) -> str:
    """Return the key of a node's entry in the ConfigMap."""
    return f"{_NODE}{node}"


def parse_board(data: Mapping[str, str], version: str) -> Board:
    """Parse the data of the ConfigMap whose `resourceVersion` is given."""
    said = {key: _parse_entry(key, data[key]) for key in sorted(data) if _name_of(key)}
    rules, mistakes = parse_rules({key: data[key] for key in sorted(data) if key not in said})
    found = {**mistakes, **said}
    return Board(
        rules=rules,
        entries=tuple(
            _unread_entry(key) if isinstance(entry, Unknown) else entry
            for key, entry in said.items()
        ),
        version=version,
        unread=tuple(_describe_unread(found)),
        size=sum(len(value.encode("utf-8", "replace")) for value in data.values()),
    )


def _name_of(key: str) -> str:
    """Return the author of the entry with this key; empty if the key is not that of an entry."""
    if key.startswith(_NODE):
        return printable(key.removeprefix(_NODE))
    return printable(key) if key.startswith(NOTE) else ""


def _describe_unread(found: Mapping[str, object]) -> Iterator[str]:
    unread = ((key, value.why) for key, value in found.items() if isinstance(value, Unknown))
    yield from (printable(f"{key}: {why}") for key, why in islice(unread, _MAX_UNREAD))
    if more := sum(1 for _ in unread):
        yield f"{more} more"


# --- entries ------------------------------------------------------------------------------------


def _unread_entry(key: str) -> Entry:
    """Return the placeholder for an unreadable entry: its author may be trying anything."""
    return Entry(node=_name_of(key), said=Said.TRYING, at=NEVER, candidate=ANY)


def _parse_entry(key: str, text: str) -> Entry | Unknown:
    found = _parse_object(text)
    if isinstance(found, Unknown):
        return found
    entry, rows = _entry_of(key, found), found.get("earlier", [])
    if isinstance(entry, Unknown):
        return entry
    if not isinstance(rows, list) or not all(isinstance(row, dict) for row in rows):
        return Unknown("`earlier` is not a list of JSON objects")
    earlier = tuple(_entry_of(key, row) for row in rows)
    unread = next((each for each in earlier if isinstance(each, Unknown)), None)
    return unread or replace(entry, earlier=tuple(e for e in earlier if isinstance(e, Entry)))


def _entry_of(key: str, found: Mapping[str, Any]) -> Entry | Unknown:
    """Parse the JSON object of one report on a candidate."""
    try:
        said = Said(found.get("is"))
    except ValueError:
        return Unknown(f"`is` is none of {', '.join(Said)}")
    at, like, why = (_text_of(found, key) for key in ("at", "like", "why"))
    time, parts = parse_time(at), _parse_parts(found, "parts")
    unless = _parse_parts(found, "unless")
    if isinstance(parts, Unknown):
        return parts
    if isinstance(unless, Unknown):
        return unless
    if said in {Said.SOUND, Said.NEXT} and not (time and parts):
        return Unknown(f"«{said}» needs `parts`, and `at` as in 2026-01-31T12:00:00Z")
    candidate = Candidate(parts=parts, like=printable(like))
    soaking = found.get("soaking") is True and said is Said.TRYING and bool(time and parts)
    return Entry(
        node=_name_of(key),
        said=Said.SOUND if soaking else said,
        at=time,
        candidate=candidate,
        why=_cut_why(why),
        boot_set=_word(_text_of(found, "set")),
        unless=unless,
        shared=found.get("shared") is True and said in {Said.TRYING, Said.WORSE},
        soaking=soaking,
        boot=_word(_text_of(found, "boot")),
        volunteers=found.get("volunteers") is True,
        control_plane=found.get("control_plane") is True,
    )


def _parse_object(text: str) -> Mapping[str, Any] | Unknown:
    if len(text) > _LONGEST:
        return Unknown(f"it has more than {_LONGEST} characters")
    try:
        found = json.loads(text)
    except (ValueError, RecursionError):
        return Unknown("it is not JSON")
    return found if isinstance(found, dict) else Unknown("it is not a JSON object")


def _text_of(found: Mapping[str, Any], key: str) -> str:
    value = found.get(key)
    return value if isinstance(value, str) else ""


def _parse_parts(found: Mapping[str, Any], key: str) -> tuple[str, ...] | Unknown:
    value = found.get(key, [])
    if not isinstance(value, list) or not all(isinstance(part, str) and part for part in value):
        return Unknown(f"`{key}` is not a list of strings")
    if len(value) > _MAX_PARTS:
        return Unknown(f"it has more than {_MAX_PARTS} parts")
    return tuple(sorted({printable(part) for part in value}))


def entry_text(entry: Entry) -> str:
    """Return the text of an entry for the board. Reason and parts are cut to fit `MAX_BYTES`."""
    return _as_json(_row(entry))


def _row(entry: Entry) -> dict[str, Any]:
    row = {
        "is": Said.TRYING if entry.soaking else entry.said,
        "at": entry.at,
        "like": _word(entry.candidate.like),
        "parts": list(_fitting(map(printable, entry.candidate.parts))),
        "why": _cut_why(entry.why),
        "set": entry.boot_set,
        "unless": list(entry.unless),
        "shared": entry.shared,
        "soaking": entry.soaking,
        "boot": entry.boot,
        "volunteers": entry.volunteers,
        "control_plane": entry.control_plane,
        "earlier": [_row(each) for each in entry.earlier],
    }
    return {key: value for key, value in row.items() if value}


def _fitting(parts: Iterable[str]) -> Iterator[str]:
    room = MAX_PARTS_BYTES
    for part in parts:
        room -= json_size(part)
        if room < 0:
            return
        yield part


def json_size(part: str) -> int:
    """Return the size of a part in an entry, in bytes."""
    return len(_as_json(part).encode()) + 1


def _as_json(value: object) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


def _cut_why(text: str) -> str:
    text = printable(text)
    return text if len(text) <= _LONGEST_WHY else f"{text[: _LONGEST_WHY - 1]}…"


def _word(text: str) -> str:
    return printable(text[:_LONGEST_WORD])


def printable(text: str) -> str:
    """Return a text of the board with `?` for anything unsafe for a terminal or not UTF-8."""
    if text.isprintable():
        return text
    return "".join(letter if letter.isprintable() else "?" for letter in text)
