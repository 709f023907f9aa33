"""Which messages of a container are the words of its own program."""

import pytest

from trialboot.core.checks.last_words import find_last_words, strip_exit_code, with_exit_code
from trialboot.core.sample.cluster_view import PodContainer


@pytest.mark.parametrize(
    ("trouble", "last_end", "is_own"),
    [
        ("CrashLoopBackOff", "Error", True),
        ("CrashLoopBackOff", "Completed", True),
        ("OOMKilled", "OOMKilled", True),
        ("CrashLoopBackOff", "StartError", False),
        ("StartError", "StartError", False),
        ("ImagePullBackOff", "Error", False),
    ],
)
def test_only_a_program_that_has_run_has_last_words(
    trouble: str, last_end: str, *, is_own: bool
) -> None:
    plain = PodContainer(name="a", trouble=trouble, last_end=last_end, message="b")
    marked = with_exit_code(plain, 3)
    assert marked.message == ("exit code 3: ⟦b⟧" if is_own else "b")
    assert find_last_words(marked) == find_last_words(plain) == "b" * is_own
    assert strip_exit_code(marked.message) == "b"


@pytest.mark.parametrize(
    ("words", "code", "message"), [("", 1, "exit code 1"), ("b", None, "⟦b⟧")]
)
def test_status_may_lack_the_words_or_the_code(words: str, code: int | None, message: str) -> None:
    found = with_exit_code(
        PodContainer(name="a", trouble="Error", last_end="Error", message=words), code
    )
    assert (found.message, find_last_words(found)) == (message, words)
