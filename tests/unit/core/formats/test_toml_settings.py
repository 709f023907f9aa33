"""A table becomes a dataclass, and what does not fit is told with its line and the right form."""

from dataclasses import dataclass, field

import pytest

from trialboot.core.formats.toml_file import parse_document
from trialboot.core.formats.toml_settings import (
    build_settings_dataclass,
    flatten_settings,
    read_settings,
)
from trialboot.core.python_compat import TextEnum


class Colour(TextEnum):
    RED = "red"
    LIGHT_BLUE = "light-blue"


@dataclass(frozen=True)
class Door:
    colour: Colour = Colour.RED
    open: bool = False
    names: tuple[str, ...] = ()


@dataclass(frozen=True)
class House:
    seconds: float = 1.0
    label: str = ""
    door: Door = field(default_factory=Door)


WHOLE = """seconds = 2
label = " here "
[door]
colour = "light-blue"
open = true
names = ["a ", "b"]
"""


def told(text):
    _, mistakes = read_settings(House, parse_document(text.encode()))
    return [(each.line, each.why) for each in mistakes]


def test_given_keys_are_read_and_missing_keys_get_defaults():
    values, mistakes = read_settings(House, parse_document(WHOLE.encode()))
    house = House(2.0, "here", Door(Colour.LIGHT_BLUE, open=True, names=("a", "b")))
    assert (build_settings_dataclass(House, values), mistakes) == (house, [])
    assert dict(flatten_settings(house)) == values
    assert build_settings_dataclass(House, {"door.open": True}) == House(door=Door(open=True))


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("Seconds = 1", "unknown key: Seconds; write seconds"),
        ("[dor]\nopen = true", "unknown key: dor; write [door]"),
        ("open = true", "unknown key: open; it belongs below [door]"),
        ("door.label = 'a'", "unknown key: door.label; it belongs above the first section"),
        ("door.x = 1", "unknown key: door.x; known here: colour, names, open"),
        ('"door.open" = true', "unknown key: door.open; write [door]"),
        (r'"\u0000" = 1', r"unknown key: '\x00'; known here: door, label, seconds"),
        ("door = 1", "door is a section: write [door]"),
        (
            "door.colour = 'Red'",
            'door.colour must be "red" or "light-blue", not "Red"; write "red"',
        ),
        ("door.colour = []", 'door.colour must be "red" or "light-blue", not []'),
        ("door.open = 'yes'", 'door.open must be true or false, not "yes"; write true'),
        ("door.names = 'token=a'", 'door.names must be a list of names, not "token=***"'),
        ("door.names = 'a,b'", 'door.names must be a list of names, not "a,b"; write ["a", "b"]'),
        ("door.names = ['a', 1]", 'door.names must be a list of names, not ["a", 1]'),
        ("seconds = '3'", 'seconds must be a number of seconds, not "3"; write 3'),
        ("seconds = true", "seconds must be a number of seconds, not true"),
        ("seconds = nan", "seconds must be a number of seconds, not nan"),
        ("seconds = 40000000", "seconds must be a number of seconds, not 40000000"),
        ("label = 1", 'label must be text in quotes, not 1; write "1"'),
        (f"label = {[1] * 90}", f"label must be text in quotes, not {str([1] * 90)[:80]}..."),
    ],
)
def test_invalid_setting_is_reported_with_line_and_correction(text, why):
    assert told(f"\n{text}") == [(2, why)]


@pytest.mark.parametrize("seconds", [0, 31536000])
def test_minimum_and_maximum_durations_are_accepted(seconds):
    assert told(f"seconds = {seconds}") == []


def test_all_invalid_settings_are_reported():
    assert [line for line, _ in told("a = 1\nseconds = []\n[door]\nopen = 3\nb = 1")] == [
        1,
        2,
        4,
        5,
    ]


@dataclass(frozen=True)
class Lease:
    notice_days: float = 7.0


@pytest.mark.parametrize(
    ("value", "advice"),
    [('"3"', "; write 3"), ('"3 days"', "; write 3"), ('"3h"', ""), ("true", "")],
)
def test_days_are_not_called_seconds(value, advice):
    _, (mistake,) = read_settings(Lease, parse_document(f"notice_days = {value}".encode()))
    assert mistake.why == f"notice_days must be a number of days, not {value}{advice}"
