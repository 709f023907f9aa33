"""Text of others is shown whole, and does nothing where it is shown."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.plain_text import as_json, one_line, typed, visible, with_plain_quotes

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
def test_a_line_shows_what_cannot_be_printed(text, shown):
    assert one_line(text) == shown


def test_what_is_kept_stays():
    assert visible(f"a\n\tb{RED}", kept="\n\t") == "a\n\tb\\x1b[31m"


def test_a_reason_ends_where_nobody_reads_on():
    assert typed("the disk is\nfull") == "the disk is full"
    assert typed("x" * 1000) == "x" * 1000
    assert typed("x" * 2_000_000) == f"{'x' * 1000} ..."


def test_what_is_to_be_copied_stands_in_ascii_quotes():
    assert with_plain_quotes("see «trialboot why»; «grep 'a b'»") == (
        "see 'trialboot why'; \"grep 'a b'\""
    )


def test_json_has_escapes_that_stand_for_the_same():
    assert as_json(["é", 1]) == '["é", 1]'
    value = {"why": f"{RED}\x9b\u202e\U000e0001\udce9é\n"}
    text = as_json(value, indent=1)
    assert "é" in text
    assert text.replace("\n", "").isprintable()
    assert json.loads(text) == value


@given(st.text().filter(lambda text: "\u200c" not in text and "\u200d" not in text))
def test_whatever_comes_is_one_line_and_the_same_in_json(text):
    assert one_line(text).isprintable()
    assert json.loads(as_json([text])) == [text]
    assert as_json([text]).isprintable()
