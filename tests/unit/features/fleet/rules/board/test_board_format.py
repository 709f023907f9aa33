"""What is on the board is read in the careful way, and what a node writes is read again."""

import json
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.features.fleet.rules.samples import make_entry
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import Board, BoardSettings, BoardUpdate, Gate
from trialboot.core.rollout.board_entries import ANY_UPDATE, Entry
from trialboot.core.status_enums import BoardReportKind
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.features.fleet.rules.board.board_format import (
    MAX_ENTRY_BYTES,
    entry_key,
    is_same_on_board,
    parse_board,
    serialize_entry,
)

KERNEL = "kernel 5.15.0-72-generic #79-Ubuntu SMP Wed Apr 19 08:22:18 UTC 2023"
FIRMWARE = "firmware bnx2x/bnx2x-e2-7.13.21.0.fw 505c6d608bf4"
CANDIDATE = BoardUpdate(parts=(FIRMWARE, KERNEL), node_group="3f9c0b1d22ae")
AT = "2026-12-18T18:31:10Z"
FAILED = make_entry(
    node="worker-1",
    kind=BoardReportKind.WORSE,
    at=AT,
    update=CANDIDATE,
    why="cilium-agent: the kernel refused its programs",
)


def board(**data: str) -> Board:
    return parse_board({key.replace("__", "."): text for key, text in data.items()}, "7")


def test_empty_board_uses_default_rules() -> None:
    assert parse_board({}, "7") == Board(rules=BoardSettings(), entries=(), version="7")


def test_gate_soak_and_failures_settings_are_parsed() -> None:
    read = board(gate="closed", soak="90s", failures="3")
    assert read.rules == BoardSettings(gate=Gate.CLOSED, soak=90.0, failures=3)
    assert not read.unread
    assert read.size == len("closed90s3")


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("0", 0.0), ("30m", 1800.0), ("1h", 3600.0), ("2d", 172800.0), (" 4 h\n", 14400.0)],
)
def test_soak_duration_is_parsed_with_its_unit(text: str, seconds: float) -> None:
    assert board(soak=text).rules.soak == seconds


def test_invalid_gate_value_is_unknown_and_reported() -> None:
    read = board(gate="opened")
    assert isinstance(read.rules.gate, Unknown)
    assert read.unread == ("gate: «opened» is none of asks, open, closed, so nobody goes",)


@pytest.mark.parametrize("text", ["", "30", "soon", "-1m", "٣m", "1h 30", "9" * 5000 + "s"])
def test_invalid_soak_falls_back_to_one_day_and_is_reported(text: str) -> None:
    read = board(soak=text)
    assert read.rules.soak == 86400.0
    assert read.unread[0].startswith("soak: ")


@pytest.mark.parametrize("text", ["", "0", "-1", "one", "1.5", "9" * 5000])
def test_invalid_failure_limit_falls_back_to_one_and_is_reported(text: str) -> None:
    read = board(failures=text)
    assert read.rules.failures == 1
    assert read.unread[0].startswith("failures: ")


def test_parse_errors_state_the_problem_and_fallback_value() -> None:
    assert board(soak="30", failures="0", node__a="{", node__b="{}").unread == (
        "soak: «30» is not a duration such as 1h30m, so one day is used",
        "failures: «0» is not a positive number, so 1 is used",
        "node.a: it is not JSON",
        "node.b: `is` is none of next, trying, sound, worse, refused",
    )


def test_unknown_setting_is_reported() -> None:
    assert board(door="closed").unread == ("door: no such setting",)


def test_entry_is_serialized_as_expected_json_and_parsed_back() -> None:
    text = serialize_entry(FAILED)
    assert json.loads(text) == {
        "is": "worse",
        "at": AT,
        "like": "3f9c0b1d22ae",
        "parts": [FIRMWARE, KERNEL],
        "why": "cilium-agent: the kernel refused its programs",
    }
    assert parse_board({entry_key("worker-1"): text}, "7").entries == (FAILED,)


def test_handwritten_note_may_omit_fields_and_is_sanitized() -> None:
    (note,) = board(note__staging='{"is": "worse", "parts": ["b", "a", "b"], "more": []}').entries
    assert note.node == "note.staging"
    assert note.update == BoardUpdate(parts=("a", "b"), node_group="")
    (stop,) = board(note__stop='{"is": "worse", "why": "the\\u001b[31m night shift"}').entries
    assert stop.update == ANY_UPDATE
    assert stop.why == "the?[31m night shift"


@pytest.mark.parametrize(
    ("at", "read"),
    [
        ("2026-12-18T19:31:10+01:00", AT),
        ("2026-12-18", "2026-12-18T00:00:00Z"),
        ("0001-01-01T00:00:00+09:00", ""),
        ("yesterday", ""),
    ],
)
def test_timestamps_are_converted_to_utc_or_dropped_if_invalid(at: str, read: str) -> None:
    (entry,) = board(node__a=json.dumps({"is": "trying", "at": at, "parts": ["a"]})).entries
    assert entry.at == read


@pytest.mark.parametrize(
    "text",
    [
        "",
        "{",
        "7",
        "[" * 16000,
        '{"is": "worse"' + " " * 20000 + "}",
        '{"is": "paused", "parts": ["a"]}',
        '{"is": ["worse"]}',
        '{"is": "worse", "parts": "a"}',
        '{"is": "worse", "parts": ["a", 1]}',
        '{"is": "worse", "parts": [""]}',
        json.dumps({"is": "worse", "parts": [f"{n}" for n in range(65)]}),
        '{"is": "sound", "parts": ["a"]}',
        '{"is": "next", "parts": ["a"], "at": "soon"}',
        '{"is": "sound", "at": "2026-12-18T18:31:10Z"}',
        '{"is": "worse", "unless": "a"}',
        '{"is": "worse", "suspects": "systemd@2"}',
        '{"is": "worse", "unnamed": [1]}',
        '{"is": "worse", "earlier": {}}',
        '{"is": "worse", "earlier": ["a"]}',
        '{"is": "worse", "earlier": [{"is": "paused"}]}',
    ],
)
def test_malformed_entry_is_treated_as_running_trial_of_any_change(text: str) -> None:
    read = board(node__a=text, node__b=serialize_entry(FAILED))
    assert read.entries[0] == make_entry(
        node="a", kind=BoardReportKind.TRYING, at="", update=ANY_UPDATE
    )
    assert read.entries[1].kind is BoardReportKind.WORSE
    assert len(read.unread) == 1
    assert read.unread[0].startswith("node.a: ")


def test_many_malformed_entries_are_all_kept_and_their_error_list_is_capped() -> None:
    read = parse_board({f"node.{n}": "[" * 10 for n in range(20_000)}, "7")
    assert len(read.entries) == 20_000
    assert len(read.unread) == 21
    assert read.unread[-1] == "19980 more"


def test_oversized_entry_is_truncated_to_size_limit() -> None:
    parts = tuple(f'{n:03} «ü"\\»' * 20 for n in range(100))
    long = make_entry(
        node="a",
        kind=BoardReportKind.WORSE,
        at=AT,
        update=BoardUpdate(parts=parts, node_group="ü" * 9000),
        why="𝄞" * 9000,
    )
    text = serialize_entry(long)
    assert 2000 < len(text.encode()) <= MAX_ENTRY_BYTES
    (read,) = parse_board({"node.a": text}, "7").entries
    assert read.update.parts
    assert read.update.parts == parts[: len(read.update.parts)]
    assert read.why.endswith("𝄞…")


@given(st.dictionaries(st.text() | st.sampled_from(["gate", "soak", "node.a"]), st.text()))
def test_arbitrary_board_data_parses_without_losing_entries(data: dict[str, str]) -> None:
    read = parse_board(data, "7")
    assert len(read.entries) == sum(
        key.startswith("note.") or (key.startswith("node.") and key != "node.") for key in data
    )


WORDS = st.text(st.characters(categories=("L", "N", "P", "S")), min_size=1, max_size=30).filter(
    lambda text: mask_secrets(text) == text  # the board masks what looks like a password
)
ENTRIES = st.builds(
    make_entry,
    node=WORDS,
    kind=st.sampled_from(BoardReportKind),
    at=st.datetimes().map(lambda time: f"{time.replace(microsecond=0).isoformat()}Z"),
    update=st.builds(
        BoardUpdate,
        parts=st.lists(WORDS, min_size=1, max_size=12, unique=True).map(sorted).map(tuple),
        node_group=st.from_regex(r"[0-9a-f]{12}(\.[0-9a-f]{1,12})?", fullmatch=True),
    ),
    why=WORDS | st.just(""),
)


@given(ENTRIES)
def test_any_entry_survives_serialization_round_trip(entry: Entry) -> None:
    assert parse_board({entry_key(entry.node): serialize_entry(entry)}, "7").entries == (entry,)


def test_entry_is_written_with_the_bytes_of_earlier_releases() -> None:
    text = (
        '{"is":"worse","at":"2026-01-01T00:00:00Z","like":"a","hardware":"b","parts":["kernel 2"],'
        '"why":"w","set":"12ab","unless":["kernel 3"],"shared":true,"doubts":1,"retries":true,'
        '"local":true,"unwell":true,"depends_on":["cni c 1"],"contents":["c"],"blamed":["d"],'
        '"earlier":[{"is":"trying","at":"2026-01-01T00:00:00Z","parts":["kernel 1"],'
        '"soaking":true,"boot":"b","days":2,"doubted":"2025-01-01T00:00:00Z",'
        '"since":"2026-01-02T00:00:00Z","failing":["f"]}]}'
    )
    assert serialize_entry(parse_board({"node.a": text}, "1").entries[0]) == text


def test_entries_are_the_same_if_they_differ_only_in_what_the_board_cuts_off() -> None:
    wordy = replace(FAILED, why="no route is left; " * 100)
    stored = board(**{entry_key("worker-1"): serialize_entry(wordy)}).entry_for_node("worker-1")
    assert stored != wordy
    assert is_same_on_board(wordy, stored)
    assert not is_same_on_board(FAILED, stored)


def test_no_entry_is_only_the_same_as_no_entry() -> None:
    assert is_same_on_board(None, None)
    assert not is_same_on_board(FAILED, None)
    assert not is_same_on_board(None, FAILED)


def test_entry_with_an_older_quote_of_a_pod_is_written_anew() -> None:
    why = "cilium-agent keeps exiting"
    own = replace(FAILED, why=why)
    older = json.dumps(json.loads(serialize_entry(own)) | {"why": f"{why}: its last words"})
    assert not is_same_on_board(own, parse_board({entry_key(own.node): older}, "7").entries[0])
