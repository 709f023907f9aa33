"""Tests the syntax of dnf's settings; each expected value is what libdnf's parser gives."""

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.dnf_ini import parse_dnf_ini


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("[s]\nk=v", "v"),
        ("\ufeff[s]\r\nk \t= v \r\n", "v"),
        (" \n  [s] # a remark\nk = a=b\n", "a=b"),
        ('[s]\nk = "v"\n \n', "v"),
        ("[s]\nk = '\"v\"'\n", '"v"'),
        ("[s]\nk = \"v'\n", "\"v'"),
        ('[s]\nk = "\n', '"'),
        ("[s]\nk = v # no remark\n", "v # no remark"),
        ("[s]\nk = v\n#k = w\n;k = w\nK = w\n[S]\nk = w\n", "v"),
        ("[s]\nk = w\n[t]\n[s]\nk = v\n", "v"),
        ("[s]\nk = a\n  b\n \n\tj = c\n  # d\n", "a\nb\n\nj = c\n# d"),
        ("[s]\nk =\n v\n", "\nv"),
        ('[s]\nk = "a\n b"\n [t]\n', "a\nb"),
    ],
)
def test_value_is_read_as_dnf_reads_it(text: str, value: str) -> None:
    values = parse_dnf_ini(text)
    assert isinstance(values, dict)
    assert values["s", "k"] == value


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("k = v\n", 1),
        ("[]\n", 1),
        ("[s\n", 1),
        ("[s]\nk: v\n", 2),
        ("[s]\n= v\n", 2),
        ("[s]\n k = v\n", 2),
        ("[s]\nk = a\n\n b\n", 4),
        ("[s]\nk = a\n# a remark\n b\n", 4),
    ],
)
def test_line_that_dnf_refuses_is_named_but_not_quoted(text: str, line: int) -> None:
    assert parse_dnf_ini(text) == Unknown(f"line {line} is neither a section nor a setting in one")
