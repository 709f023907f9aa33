"""What people meant is proposed where it is clear, and nothing where it is not."""

import pytest

from trialboot.core.formats import suggestions
from trialboot.core.formats.toml_file import parse_document


@pytest.mark.parametrize(
    ("row", "right"),
    [
        ("mode: armed", 'mode = "armed"'),
        ("mode = armed", 'mode = "armed"'),
        ("mode = “armed”", 'mode = "armed"'),
        ("mode\u00a0= 'armed'", "mode = 'armed'"),
        ('mode = "armed', 'mode = "armed"'),
        ('mode = "armed";  # mine', 'mode = "armed"'),
        ("mode == `armed`", 'mode = "armed"'),
        ("enabled = True,", "enabled = true"),
        ("units = [frr.service, 'b.service',]", 'units = ["frr.service", "b.service"]'),
        (r'path = "C:\dir"', r'path = "C:\\dir"'),
        ("[verify", "[verify]"),
        ("[ verify ]:", "[verify]"),
        ("this is prose", None),
        ("```", None),
        ("mode =", None),
    ],
)
def test_the_toml_that_a_line_means(row, right):
    meant = (
        form for form in suggestions.rows_meant(row) if not parse_document(form.encode()).mistakes
    )
    assert next(meant, None) == right


@pytest.mark.parametrize(
    ("word", "found"),
    [
        ("Mode", "mode"),
        ("moed", "mode"),
        ("settle-seconds", "settle_seconds"),
        ("\uff4d\uff4f\uff44\uff45", "mode"),
        ("colour", None),
    ],
)
def test_the_known_word_that_is_nearest(word, found):
    assert suggestions.nearest(word, ["mode", "settle_seconds", "verify"]) == found


@pytest.mark.parametrize(
    ("word", "found"),
    [("ARMED", "armed"), ("armed.", "armed"), ("unarmed", None), ("disarmed", None), (1, None)],
)
def test_the_opposite_is_never_proposed(word, found):
    assert suggestions.nearest_value(word, ["observe", "armed"]) == found


@pytest.mark.parametrize(
    ("value", "meant"),
    [("30", 30), ("2.5 s", 2.5), ("5min", 300), ("1 Hour", 3600), ("2,5", None), ("3 days", None),
     ([], None)],
)  # fmt: skip
def test_seconds_with_quotes_or_a_unit(value, meant):
    assert suggestions.seconds(value) == meant


def test_truth_text_and_names():
    assert [suggestions.truth(each) for each in ("Yes", 1, "off", "perhaps", [])] == [
        True, True, False, None, None,
    ]  # fmt: skip
    assert [suggestions.text(each) for each in (12, 1.5, True, [])] == ["12", "1.5", None, None]
    assert [suggestions.names(each) for each in ("a, b", 1)] == [["a", "b"], None]


def test_a_value_is_written_as_in_toml():
    assert suggestions.as_toml(("a\n", True, 1.5, [2])) == r'["a\n", true, 1.5, [2]]'
    assert suggestions.as_toml(1 << 20000).startswith("0x1000")


def test_a_very_long_line_is_no_slip() -> None:
    assert [*suggestions.rows_meant(f"mode: {'a' * 200}")] == []
