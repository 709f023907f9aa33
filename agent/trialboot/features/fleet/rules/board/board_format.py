"""Parses the data of the board's ConfigMap, and formats the entry of one node.

Parsing never fails. An unreadable value is interpreted conservatively and listed in
`Board.unread`.
"""

import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import fields, replace
from hashlib import sha256
from itertools import islice
from typing import Any, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import Board, BoardUpdate
from trialboot.core.rollout.board_entries import ANY_UPDATE, Entry, StoredEntry, Trying
from trialboot.core.status_enums import BoardReportKind, short_fingerprint
from trialboot.core.text.pod_quotes import drop_quotes, quote_for_root
from trialboot.core.text.safe_text import shorten_sentence
from trialboot.core.text.secret_masking import mask_json, mask_secrets
from trialboot.core.timestamp import NEVER, Timestamp, parse_rfc3339_time
from trialboot.core.trial.state import Trial
from trialboot.core.update.part import PartKind, as_named_by_this_release
from trialboot.features.fleet.rules.board.board_settings import parse_board_settings

NAMESPACE: Final = "trialboot-system"
BOARD_NAME: Final = "trialboot-fleet"
MAX_ENTRY_BYTES: Final = 4096
"""The maximum size of an entry that the admission policy lets a node write."""
MAX_PARTS_BYTES: Final = 2700
"""The bytes of an entry reserved for `parts`, as JSON. The rest suffices for the other keys."""
MAX_PARTS_OF_A_KIND: Final = 12
"""The maximum number of parts of one kind. More are merged into one part with a digest."""
BYTES_BY_PART_KIND: Final[Mapping[PartKind, int]] = {
    PartKind.KERNEL: 220,
    PartKind.MICROCODE: 80,
    PartKind.FIRMWARE: 1200,
    PartKind.MODULE: 600,
    PartKind.ARGUMENT: 600,
}
"""The bytes that each kind of part may use in an entry. Parts that need more are merged too."""

_NODE_PREFIX: Final = "node."
NOTE_PREFIX: Final = "note."
"""The key prefix of an entry written by a person or another program. It stays in the name."""

_LONGEST_ENTRY: Final = 16384
"""The most characters of an entry that is parsed. People may exceed `MAX_ENTRY_BYTES`."""
_MAX_PARTS: Final = 64
_LONGEST_WHY: Final = 300
_LONGEST_WORD: Final = 40
_MAX_UNREAD: Final = 20
_DROPPED_QUOTE: Final = quote_for_root("")
"""Stands for what an entry has quoted from a pod, so that its author writes anew."""


def entry_key(node: str) -> str:
    """Return the key of a node's entry in the ConfigMap."""
    return f"{_NODE_PREFIX}{node}"


def boot_id_on_board(trial: Trial) -> str:
    """Return the name of the trial's boot on the board."""
    return short_fingerprint(sha256(trial.boot.encode()).hexdigest())


def parse_board(data: Mapping[str, str], version: str) -> Board:
    """Parse the data of the ConfigMap whose `resourceVersion` is given."""
    authors = {key: author for key in sorted(data) if (author := _entry_author(key))}
    parsed = {key: _parse_entry(author, data[key]) for key, author in authors.items()}
    settings = {key: data[key] for key in sorted(data) if key not in authors}
    rules, mistakes = parse_board_settings(settings)
    # The author of an unreadable entry may be trying anything.
    entries = (
        Trying(node=authors[key], at=NEVER, update=ANY_UPDATE)
        if isinstance(entry, Unknown)
        else entry
        for key, entry in parsed.items()
    )
    return Board(
        rules=rules,
        entries=tuple(entries),
        version=version,
        unread=tuple(_describe_parse_errors({**mistakes, **parsed})),
        size=sum(len(value.encode("utf-8", "replace")) for value in data.values()),
    )


def _entry_author(key: str) -> str:
    """Return the author of the entry with this key; empty if the key is not that of an entry."""
    if key.startswith(_NODE_PREFIX):
        return replace_unprintable(key.removeprefix(_NODE_PREFIX))
    return replace_unprintable(key) if key.startswith(NOTE_PREFIX) else ""


def _describe_parse_errors(found: Mapping[str, object]) -> Iterator[str]:
    unread = ((key, value.why) for key, value in found.items() if isinstance(value, Unknown))
    yield from (replace_unprintable(f"{key}: {why}") for key, why in islice(unread, _MAX_UNREAD))
    if more := sum(1 for _ in unread):
        yield f"{more} more"


# --- entries ------------------------------------------------------------------------------------


def _parse_entry(node: str, text: str) -> Entry | Unknown:
    found = _parse_json_object(text)
    if isinstance(found, Unknown):
        return found
    entry, rows = _parse_report(node, found), found.get("earlier", [])
    if isinstance(entry, Unknown):
        return entry
    if not isinstance(rows, list) or not all(isinstance(row, dict) for row in rows):
        return Unknown("`earlier` is not a list of JSON objects")
    earlier = tuple(_parse_report(node, row) for row in rows)
    unread = next((each for each in earlier if isinstance(each, Unknown)), None)
    return unread or replace(entry, earlier=tuple(e for e in earlier if isinstance(e, Entry)))


def _parse_report(node: str, found: Mapping[str, Any]) -> Entry | Unknown:
    """Parse the JSON object of one report on an update."""
    try:
        kind = BoardReportKind(found.get("is"))
    except ValueError:
        return Unknown(f"`is` is none of {', '.join(BoardReportKind)}")
    node_group, why = (_string_or_empty(found, key) for key in ("like", "why"))
    time, parts = _parse_time(found, "at"), _parse_update_parts(found, "parts")
    unless = _parse_update_parts(found, "unless")
    if isinstance(parts, Unknown):
        return parts
    suspects = (_parse_update_parts(found, key) for key in ("suspects", "unnamed"))
    if damage := next((x for x in (unless, *suspects) if isinstance(x, Unknown)), None):
        return damage
    is_whole = bool(time and parts)
    if kind in {BoardReportKind.SOUND, BoardReportKind.NEXT} and not is_whole:
        return Unknown(f"«{kind}» needs `parts`, and `at` as in 2026-01-31T12:00:00Z")
    hardware = _string_or_empty(found, "hardware")
    node_group += f".{hardware}" if node_group and hardware else ""
    loads = _parse_flag(found, "loads_firmware")
    update = BoardUpdate(
        parts=parts, node_group=replace_unprintable(node_group), loads_firmware=loads
    )
    soaking = _parse_flag(found, "soaking") and kind is BoardReportKind.TRYING and is_whole
    values = {name: parse(found, key) for name, key, parse in _PLAIN_FIELDS}
    values["unless"], values["soaking"] = unless, soaking
    values["shared"] &= kind in {BoardReportKind.TRYING, BoardReportKind.WORSE}
    stored = StoredEntry(
        node=node,
        kind=BoardReportKind.SOUND if soaking else kind,
        at=time,
        update=update,
        why=_parse_reason(why),
        **values,
    )
    return Entry.from_stored_form(stored)


def _parse_flag(found: Mapping[str, Any], key: str) -> bool:
    return found.get(key) is True


def _parse_word(found: Mapping[str, Any], key: str) -> str:
    return _truncate_and_sanitize(_string_or_empty(found, key))


def _parse_time(found: Mapping[str, Any], key: str) -> Timestamp:
    return parse_rfc3339_time(_string_or_empty(found, key))


def _parse_optional_list(found: Mapping[str, Any], key: str) -> tuple[str, ...]:
    """Return a sorted list of strings. An unreadable one is empty."""
    values = _parse_update_parts(found, key) if key in found else ()
    return () if isinstance(values, Unknown) else values


def _parse_count(found: Mapping[str, Any], key: str) -> int:
    value = found.get(key)
    return max(0, value) if type(value) is int else 0


_PARSERS: Final[Mapping[str, Callable[[Mapping[str, Any], str], Any]]] = {
    "bool": _parse_flag,
    "int": _parse_count,
    "str": _parse_word,
    "Timestamp": _parse_time,
    "tuple[str, ...]": _parse_optional_list,
}
"""The parser for each annotation. A field of another type fails when this module is imported."""
_KEYS_ON_BOARD: Final = {**StoredEntry.STORED_KEYS, "boot_set": "set"}
_PLAIN_FIELDS: Final = tuple(
    (each.name, _KEYS_ON_BOARD.get(each.name, each.name), _PARSERS[str(each.type)])
    for each in fields(StoredEntry)
    if each.name not in {"node", "kind", "at", "update", "why", "earlier"}
)
"""Name, key and parser of each field that is written as it is. A new one needs no code here."""


def _parse_json_object(text: str) -> Mapping[str, Any] | Unknown:
    if len(text) > _LONGEST_ENTRY:
        return Unknown(f"it has more than {_LONGEST_ENTRY} characters")
    try:
        found = json.loads(text)
    except (ValueError, RecursionError):
        return Unknown("it is not JSON")
    return found if isinstance(found, dict) else Unknown("it is not a JSON object")


def _string_or_empty(found: Mapping[str, Any], key: str) -> str:
    value = found.get(key)
    return value if isinstance(value, str) else ""


def _parse_update_parts(found: Mapping[str, Any], key: str) -> tuple[str, ...] | Unknown:
    value = found.get(key, [])
    if not isinstance(value, list) or not all(isinstance(part, str) and part for part in value):
        return Unknown(f"`{key}` is not a list of strings")
    if len(value) > _MAX_PARTS:
        return Unknown(f"it has more than {_MAX_PARTS} parts")
    return tuple(sorted({replace_unprintable(as_named_by_this_release(x)) for x in value}))


def serialize_entry(entry: Entry) -> str:
    """Return the text of an entry. Reason and parts are cut to fit `MAX_ENTRY_BYTES`."""
    return _to_compact_json(_entry_to_dict(entry))


def is_same_on_board(entry: Entry | None, stored: Entry | None) -> bool:
    """Return whether writing an entry would change nothing. The board keeps only a part of one."""
    if entry is None or stored is None:
        return entry is stored
    if any(each.why.endswith(_DROPPED_QUOTE) for each in (stored, *stored.earlier)):
        return False
    return entry == stored or serialize_entry(entry) == serialize_entry(stored)


def _entry_to_dict(report: Entry) -> dict[str, Any]:
    entry = report.to_stored_form()
    # Two keys, because an entry may have only the first.
    node_group, _, hardware = _truncate_and_sanitize(entry.update.node_group).partition(".")
    row = {
        "is": BoardReportKind.TRYING if entry.soaking else entry.kind,
        "at": entry.at,
        "like": node_group,
        "hardware": hardware,
        "parts": list(_truncate_parts_to_size_limit(entry.update.parts)),
        "loads_firmware": entry.update.loads_firmware,
        "why": _truncate_reason(entry.why),
        **{key: getattr(entry, name) for name, key, _ in _PLAIN_FIELDS},
        "earlier": [_entry_to_dict(each) for each in entry.earlier],
    }
    return {key: value for key, value in row.items() if value}


def _truncate_parts_to_size_limit(parts: Iterable[str]) -> Iterator[str]:
    room = MAX_PARTS_BYTES
    for part in map(replace_unprintable, parts):
        room -= json_size(part)
        if room < 0:
            return
        yield part


def json_size(part: str) -> int:
    """Return the size of a part in an entry, in bytes."""
    return len(_to_compact_json(part).encode()) + 1


def _to_compact_json(value: object) -> str:
    return json.dumps(mask_json(value), ensure_ascii=False, separators=(",", ":"))


def _truncate_reason(text: str) -> str:
    return shorten_sentence(replace_unprintable(drop_quotes(text)), _LONGEST_WHY)


def _parse_reason(text: str) -> str:
    return _truncate_reason(text) + (_DROPPED_QUOTE if drop_quotes(text) != text else "")


def _truncate_and_sanitize(text: str) -> str:
    return replace_unprintable(text[:_LONGEST_WORD])


def replace_unprintable(text: str) -> str:
    """Return a text without secrets, with `?` for what is unsafe for a terminal or not UTF-8."""
    text = mask_secrets(text)
    if text.isprintable():
        return text
    return "".join(letter if letter.isprintable() else "?" for letter in text)
