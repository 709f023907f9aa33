import pytest

from trialboot.core.formats.quoted_values import strip_quotes


@pytest.mark.parametrize(
    ("value", "plain"),
    [
        ('"Debian GNU/Linux"', "Debian GNU/Linux"),
        ("'a'", "a"),
        ('""', ""),
        ('"', '"'),
        ("\"a'", "\"a'"),
        ("a b", "a b"),
        ("", ""),
    ],
)
def test_only_matching_outer_quotes_are_stripped(value, plain):
    assert strip_quotes(value) == plain
