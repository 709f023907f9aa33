"""Judges the operator's own checks: each one by its exit code, and all of them together.

The folders follow greenboot, and the exit codes follow monitoring plugins (Nagios).
"""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.python_compat import TextEnum
from trialboot.core.text.safe_text import shorten_text
from trialboot.core.verdict import Check, CheckAnswer, make_check, truncate_reasons

_ANSWERS: Final = {0: CheckAnswer.PASS, 2: CheckAnswer.FAIL}
_MAX_LINE_LENGTH: Final = 200


class OperatorCheckLevel(TextEnum):
    """How much a check counts: the name of its folder, without `.d`."""

    REQUIRED = "required"
    WANTED = "wanted"


@dataclass(frozen=True, slots=True, kw_only=True)
class OperatorCheck:
    """One check that had to be run, and its result."""

    name: str
    """Its folder and file, such as `required.d/10-gateway`, made printable."""
    level: OperatorCheckLevel
    answer: CheckAnswer
    why: str = ""
    """The reason for the answer; empty if it passed."""
    output: str = ""
    """The end of its output, made printable."""
    seconds: float = 0.0


def judge_operator_check_exit(
    name: str, level: OperatorCheckLevel, *, code: int | None, output: bytes, seconds: float
) -> OperatorCheck:
    """Return the result of a check that has run; `code` is None if it timed out.

    Only 2 (CRITICAL) fails. From a plugin, 1 (WARNING) means that something works but is near a
    limit; from a shell or Python it means that the script itself is broken. Neither is a reason to
    roll a node back, or to trust it. Every other code is a fault of the check itself.
    """
    answer = CheckAnswer.NO_VERDICT if code is None else _ANSWERS.get(code, CheckAnswer.NO_VERDICT)
    text = sanitize_output(output)
    why = (
        ""
        if answer is CheckAnswer.PASS
        else f"said {_quote_last_line(text)} ({_describe_exit(code, seconds)})"
    )
    return OperatorCheck(
        name=name, level=level, answer=answer, why=why, output=text, seconds=seconds
    )


def make_result_for_unrunnable_check(
    name: str, level: OperatorCheckLevel, why: str
) -> OperatorCheck:
    """Return the result of a check that could not be run: no verdict."""
    return OperatorCheck(
        name=name, level=level, answer=CheckAnswer.NO_VERDICT, why=f"was not run: {why}"
    )


def sanitize_output(raw: bytes) -> str:
    """Return output of other programs as lines that can be printed and stored."""
    text = raw.decode("utf-8", "backslashreplace").replace("\r", "\n").expandtabs(1)
    return "".join(letter if letter.isprintable() or letter == "\n" else "?" for letter in text)


def combine_operator_checks(results: tuple[OperatorCheck, ...] | Unknown | None) -> Check:
    """Judge a boot by the required checks; results of the wanted ones are notes.

    A failure is not conclusive: it counts at the deadline, if it lasts. `results` is None on a
    host without such checks.
    """
    if isinstance(results, Unknown):
        why = f"the checks of your own have no result: {results.why}"
        return make_check(CheckName.OPERATOR, undecided=[why])
    results = results or ()
    required = [check for check in results if check.level is OperatorCheckLevel.REQUIRED]
    answers = {check.answer for check in required}
    worst_first = (CheckAnswer.FAIL, CheckAnswer.NO_VERDICT)
    answer = next((answer for answer in worst_first if answer in answers), CheckAnswer.PASS)
    is_reason = {check for check in required if check.answer is answer}
    return Check(
        name=CheckName.OPERATOR,
        answer=answer,
        reasons=_describe_results(check for check in results if check in is_reason),
        notes=_describe_results(check for check in results if check not in is_reason),
        idle="" if results else "there is no check of your own",
    )


def _describe_results(checks: Iterable[OperatorCheck]) -> tuple[str, ...]:
    sentences = [f"{check.name} {check.why}" for check in checks if check.why]
    return truncate_reasons(sentences, "the checks of your own")


def _quote_last_line(text: str) -> str:
    last = next((line.strip() for line in reversed(text.splitlines()) if line.strip()), "")
    cut = shorten_text(last, _MAX_LINE_LENGTH)
    return f"«{cut}»" if cut else "nothing"


def _describe_exit(code: int | None, seconds: float) -> str:
    if code is None:
        return f"timed out after {seconds:.0f} s"
    return f"ended by signal {-code}" if code < 0 else f"exit {code}"
