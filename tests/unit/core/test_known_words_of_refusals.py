"""What is left of a refusal in a bundle is judged as the whole line was."""

import pytest

from trialboot.core.sample.kernel_refusals import keep_only_known_words, strip_refusal_details


@pytest.mark.parametrize(
    ("quote", "left"),
    [
        (
            "program a: load program: permission denied: §",
            "program a: load program: permission denied … ",
        ),
        (
            "Verifier error § load program: interrupted §",
            "Verifier error … load program: interrupted … ",
        ),
        ("failed to probe § cil_from_container §", "failed to probe … cil_from_container … "),
    ],
)
def test_only_known_words_are_left(quote: str, left: str) -> None:
    assert keep_only_known_words(quote) == left
    assert strip_refusal_details(left) == strip_refusal_details(quote)
