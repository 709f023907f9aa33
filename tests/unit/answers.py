"""Takes an answer that may be `Unknown` for what a test expects it to be."""

from typing import Any

from trialboot.core.basic_host_facts import Unknown


def known(answer: Any) -> Any:
    assert not isinstance(answer, Unknown), answer
    return answer


def why_not(answer: object) -> str:
    assert isinstance(answer, Unknown), answer
    return answer.why
