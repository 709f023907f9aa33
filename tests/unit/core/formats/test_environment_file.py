"""A file of variables is read as systemd reads it for a service."""

import pytest

from trialboot.core.formats.environment_file import parse_environment_file


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("", {}),
        ("A=b", {"A": "b"}),
        ("A=b\nC=d\n", {"A": "b", "C": "d"}),
        (" A = b  c \n", {"A": "b  c"}),
        ("A=\nB=c", {"A": "", "B": "c"}),
        ("A=--x=1 --y='2 3'", {"A": "--x=1 --y='2 3'"}),
        ("A='b # c' ", {"A": "b # c"}),
        ("A='b\nc'\nD=e", {"A": "b\nc", "D": "e"}),
        (r'A="b \"c\" \$d \e"', {"A": r'b "c" $d \e'}),
        ("A='b'\"c\"d", {"A": "bcd"}),
        (r"A=b\ c\\", {"A": "b c\\"}),
        ("A=b \\\nc\nD=e", {"A": "b c", "D": "e"}),
        ("# A=b\n; C=d\n\nE=f#g", {"E": "f#g"}),
        ("export A=b\nno setting\n1A=b\nC=d", {"C": "d"}),
        ("A='never closed\nB=c", {"A": "'never closed", "B": "c"}),
        ("A=b\nA=c", {"A": "c"}),
    ],
)
def test_variables_are_parsed_with_systemd_quoting_rules(text: str, found: dict[str, str]) -> None:
    assert parse_environment_file(text) == found
