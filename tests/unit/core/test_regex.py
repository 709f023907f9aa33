"""An expression of ours does what that of the standard library does."""

import re

import pytest

from trialboot.core.regex import regex


def test_search_and_sub_behave_like_re_compile():
    for ours, standard in (
        (regex(r"^(a+)b", re.IGNORECASE), re.compile(r"^(a+)b", re.IGNORECASE)),
        (regex(rb"(a+)"), re.compile(rb"(a+)")),
    ):
        text = b"xaAb" if isinstance(standard.pattern, bytes) else "AAb"
        for _ in range(2):
            assert ours.search(text).groups() == standard.search(text).groups()
            assert ours.sub(text[:0], text) == standard.sub(text[:0], text)


def test_invalid_pattern_raises_on_first_use():
    wrong = regex("(")
    with pytest.raises(re.error):
        wrong.match("")
