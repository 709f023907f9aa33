"""The operator's own checks: exit codes in, one check of the verdict out."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.operator_checks import (
    OperatorCheck,
    OperatorCheckLevel,
    combine_operator_checks,
    judge_operator_check_exit,
    make_result_for_unrunnable_check,
    sanitize_output,
)
from trialboot.core.verdict import Check, CheckAnswer

REQUIRED, WANTED = OperatorCheckLevel.REQUIRED, OperatorCheckLevel.WANTED


def ended(
    code: int | None,
    output: bytes = b"",
    name: str = "required.d/10-a",
    level: OperatorCheckLevel = REQUIRED,
) -> OperatorCheck:
    return judge_operator_check_exit(name, level, code=code, output=output, seconds=30.04)


@pytest.mark.parametrize(
    ("code", "output", "answer", "why"),
    [
        (0, b"all well\n", CheckAnswer.PASS, ""),
        (2, b"first\nno route\n\n", CheckAnswer.FAIL, "said «no route» (exit 2)"),
        (2, b"", CheckAnswer.FAIL, "said nothing (exit 2)"),
        (2, b" \n\t\n", CheckAnswer.FAIL, "said nothing (exit 2)"),
        (1, b"slow\n", CheckAnswer.NO_VERDICT, "said «slow» (exit 1)"),
        (3, b"?", CheckAnswer.NO_VERDICT, "said «?» (exit 3)"),
        (4, b"", CheckAnswer.NO_VERDICT, "said nothing (exit 4)"),
        (127, b"x: not found", CheckAnswer.NO_VERDICT, "said «x: not found» (exit 127)"),
        (-9, b"", CheckAnswer.NO_VERDICT, "said nothing (ended by signal 9)"),
        (None, b"a\rb\r", CheckAnswer.NO_VERDICT, "said «b» (timed out after 30 s)"),
        (2, b"\x1b[31mred\xff\0", CheckAnswer.FAIL, "said «?[31mred\\xff?» (exit 2)"),
        (2, b"y" * 999, CheckAnswer.FAIL, f"said «{'y' * 199}…» (exit 2)"),
    ],
)
def test_exit_0_passes_exit_2_fails_and_others_give_no_verdict(
    code: int | None, output: bytes, answer: CheckAnswer, why: str
) -> None:
    check = ended(code, output)
    assert (check.answer, check.why) == (answer, why)


def said(
    results: tuple[OperatorCheck, ...],
) -> tuple[CheckAnswer, tuple[str, ...], tuple[str, ...]]:
    check = combine_operator_checks(results)
    assert (check.name, check.conclusive) == ("operator", False)
    return check.answer, check.reasons, check.notes


PASSES = ended(0, b"ok")
FAILS = ended(2, b"away", "required.d/20-b")
UNCLEAR = ended(1, b"slow", "required.d/30-c")
REFUSED = make_result_for_unrunnable_check("required.d/40-d", REQUIRED, "it is not executable")
WANTED_FAILS = ended(2, b"poor", "wanted.d/10-e", WANTED)
WANTED_UNCLEAR = ended(None, b"", "wanted.d/20-f", WANTED)


@pytest.mark.parametrize(
    ("results", "answer", "reasons", "notes"),
    [
        ((), CheckAnswer.PASS, (), ()),
        ((PASSES,), CheckAnswer.PASS, (), ()),
        ((PASSES, FAILS), CheckAnswer.FAIL, ("required.d/20-b said «away» (exit 2)",), ()),
        ((UNCLEAR,), CheckAnswer.NO_VERDICT, ("required.d/30-c said «slow» (exit 1)",), ()),
        (
            (REFUSED,),
            CheckAnswer.NO_VERDICT,
            ("required.d/40-d was not run: it is not executable",),
            (),
        ),
        (
            (UNCLEAR, FAILS),
            CheckAnswer.FAIL,
            ("required.d/20-b said «away» (exit 2)",),
            ("required.d/30-c said «slow» (exit 1)",),
        ),
        (
            (PASSES, WANTED_FAILS, WANTED_UNCLEAR),
            CheckAnswer.PASS,
            (),
            (
                "wanted.d/10-e said «poor» (exit 2)",
                "wanted.d/20-f said nothing (timed out after 30 s)",
            ),
        ),
        ((WANTED_FAILS,), CheckAnswer.PASS, (), ("wanted.d/10-e said «poor» (exit 2)",)),
        (
            (FAILS, WANTED_FAILS),
            CheckAnswer.FAIL,
            ("required.d/20-b said «away» (exit 2)",),
            ("wanted.d/10-e said «poor» (exit 2)",),
        ),
    ],
)
def test_required_checks_determine_result_and_optional_checks_only_add_notes(
    results: tuple[OperatorCheck, ...],
    answer: CheckAnswer,
    reasons: tuple[str, ...],
    notes: tuple[str, ...],
) -> None:
    assert said(results) == (answer, reasons, notes)


def test_host_without_operator_checks_passes() -> None:
    idle = "there is no check of your own"
    assert combine_operator_checks(None) == Check(
        name="operator", answer=CheckAnswer.PASS, idle=idle
    )


def test_missing_results_give_no_verdict() -> None:
    check = combine_operator_checks(Unknown("the unit was killed"))
    assert check.answer is CheckAnswer.NO_VERDICT
    assert check.reasons == ("the checks of your own have no result: the unit was killed",)


def test_list_of_reasons_is_truncated() -> None:
    results = tuple(ended(2, b"", f"required.d/{number}") for number in range(64))
    reasons = combine_operator_checks(results).reasons
    assert len(reasons) == 13
    assert reasons[-1] == "... and 52 more of the checks of your own"


@given(st.binary(), st.one_of(st.none(), st.integers(-64, 255)))
def test_arbitrary_check_output_yields_printable_one_line_reason(
    output: bytes, code: int | None
) -> None:
    check = ended(code, output)
    assert check.why.isprintable()
    assert all(line.isprintable() for line in check.output.split("\n"))
    assert (check.answer is CheckAnswer.PASS) == (code == 0)
    assert (check.answer is CheckAnswer.FAIL) == (code == 2)


@given(st.text(st.characters(categories=("L", "N", "P"))))
def test_printable_output_is_shown_unchanged(text: str) -> None:
    assert sanitize_output(text.encode()) == text
