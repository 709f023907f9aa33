"""Text of others is shown whole, and does nothing where it is shown."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.text.safe_text import (
    escape_to_single_line,
    escape_unprintable,
    sanitize_user_reason,
    to_printable_json,
    with_ascii_quotes,
)

RED = "\x1b[31m"


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("6.1 → 6.2 «déjà»", "6.1 → 6.2 «déjà»"),
        (f"{RED}gone\x9b2J\x7f", r"\x1b[31mgone\x9b2J\x7f"),
        ("a\r\nsudo: b\tc\u2028d\u00a0e", "a  sudo: b c d e"),
        ("user\u202etxt.exe", r"user\u202etxt.exe"),
        ("می\u200cشود 👩\u200d💻", "می\u200cشود 👩\u200d💻"),
        ("caf\udce9", r"caf\xe9"),
        ("half \ud800 \U000e0001", r"half \ud800 \U000e0001"),
    ],
)
def test_unprintable_characters_are_escaped_or_replaced_by_spaces(text, shown):
    assert escape_to_single_line(text) == shown


def test_allowed_control_characters_are_not_escaped():
    assert escape_unprintable(f"a\n\tb{RED}", kept="\n\t") == "a\n\tb\\x1b[31m"


def test_reason_given_by_user_is_cut_to_one_line_of_1000_characters():
    assert sanitize_user_reason("the disk is\nfull") == "the disk is full"
    assert sanitize_user_reason("x" * 1000) == "x" * 1000
    assert sanitize_user_reason("x" * 2_000_000) == f"{'x' * 1000} ..."


def test_guillemets_are_converted_to_ascii_quotes():
    assert with_ascii_quotes("see «trialboot why»; «grep 'a b'»") == (
        "see 'trialboot why'; \"grep 'a b'\""
    )


def test_json_escapes_unprintable_characters_losslessly():
    assert to_printable_json(["é", 1]) == '["é", 1]'
    value = {"why": f"{RED}\x9b\u202e\U000e0001\udce9é\n"}
    text = to_printable_json(value, indent=1)
    assert "é" in text
    assert text.replace("\n", "").isprintable()
    assert json.loads(text) == value


@given(st.text().filter(lambda text: "\u200c" not in text and "\u200d" not in text))
def test_arbitrary_text_becomes_printable_and_round_trips_through_json(text):
    assert escape_to_single_line(text).isprintable()
    assert json.loads(to_printable_json([text])) == [text]
    assert to_printable_json([text]).isprintable()
