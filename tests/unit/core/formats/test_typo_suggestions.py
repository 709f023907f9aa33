"""What people meant is proposed where it is clear, and nothing where it is not."""

import pytest

from trialboot.core.formats import typo_suggestions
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
def test_valid_toml_is_suggested_for_mistyped_line(row, right):
    meant = (
        form
        for form in typo_suggestions.suggest_corrected_lines(row)
        if not parse_document(form.encode()).mistakes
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
def test_nearest_known_key_is_suggested_for_typo(word, found):
    assert typo_suggestions.find_closest_word(word, ["mode", "settle_seconds", "verify"]) == found


@pytest.mark.parametrize(
    ("word", "found"),
    [("ARMED", "armed"), ("armed.", "armed"), ("unarmed", None), ("disarmed", None), (1, None)],
)
def test_mistyped_mode_is_never_corrected_to_its_opposite(word, found):
    assert (
        typo_suggestions.find_closest_word_with_same_initial(word, ["observe", "armed"]) == found
    )


@pytest.mark.parametrize(
    ("value", "meant"),
    [("30", 30), ("2.5 s", 2.5), ("5min", 300), ("1 Hour", 3600), ("2,5", None), ("3 days", None),
     ([], None)],
)  # fmt: skip
def test_duration_with_quotes_or_unit_is_converted_to_seconds(value, meant):
    assert typo_suggestions.guess_seconds(value) == meant


def test_mistyped_values_are_converted_to_bool_string_or_list():
    assert [typo_suggestions.guess_boolean(each) for each in ("Yes", 1, "off", "perhaps", [])] == [
        True, True, False, None, None,
    ]  # fmt: skip
    assert [typo_suggestions.guess_string(each) for each in (12, 1.5, True, [])] == [
        "12",
        "1.5",
        None,
        None,
    ]
    assert [typo_suggestions.guess_list(each) for each in ("a, b", 1)] == [["a", "b"], None]


def test_value_is_formatted_as_toml():
    assert (
        typo_suggestions.format_toml_value(("a\n", True, 1.5, [2])) == r'["a\n", true, 1.5, [2]]'
    )
    assert typo_suggestions.format_toml_value(1 << 20000).startswith("0x1000")


def test_very_long_line_gets_no_suggestion() -> None:
    assert [*typo_suggestions.suggest_corrected_lines(f"mode: {'a' * 200}")] == []
