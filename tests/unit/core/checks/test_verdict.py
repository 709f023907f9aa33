"""Sound needs two equal passing samples, worse a proof or the deadline, and nothing is hasty."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.checks.verdict_from_samples import (
    SampledChecks,
    VerdictTimeLimits,
    judge_samples,
)
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import (
    Check,
    CheckAnswer,
    Verdict,
    had_nothing_to_check,
    is_verdict_without_api_server,
)

PATIENCE = VerdictTimeLimits(minimum_settle=60, settle=30, deadline=600)
PASS = Check(name="roles", answer=CheckAnswer.PASS)
NOTED = Check(name="roles", answer=CheckAnswer.PASS, notes=("new eBPF x",))
GROWN = Check(name="roles", answer=CheckAnswer.PASS, state="2 roles")
FAIL = Check(name="links", answer=CheckAnswer.FAIL, reasons=("link eth0 is gone",))
PROOF = Check(name="units", answer=CheckAnswer.FAIL, reasons=("refused",), conclusive=True)
RECOVERS = Check(
    name="agents", answer=CheckAnswer.FAIL, reasons=("does not stay up",), may_recover=True
)
WAITS = Check(
    name="pods",
    answer=CheckAnswer.NO_VERDICT,
    reasons=("no pod interface lxc* now",),
    notes=("a pod of another class is bare",),
    waits=True,
)
OPEN = Check(name="network", answer=CheckAnswer.NO_VERDICT, reasons=("could not be read",))


def samples(*told: tuple[float, Check]) -> list[SampledChecks]:
    return [SampledChecks(at=at, checks=(check,)) for at, check in told]


STORIES: dict[str, tuple[list[SampledChecks], Outcome | None]] = {
    "one passing sample is not enough": (samples((100, PASS)), None),
    "two equal passing samples are sound": (samples((70, PASS), (100, PASS)), Outcome.SOUND),
    "too close together": (samples((71, PASS), (100, PASS)), None),
    "both before the minimum": (samples((20, PASS), (59, PASS)), None),
    "the first may lie before the minimum": (samples((20, PASS), (60, PASS)), Outcome.SOUND),
    "what is only noted does not unsettle": (samples((70, NOTED), (100, PASS)), Outcome.SOUND),
    "what passes differently is not settled": (samples((70, GROWN), (100, PASS)), None),
    "a change between equal samples": (samples((40, PASS), (70, GROWN), (100, PASS)), None),
    "a failure between equal samples": (samples((40, PASS), (70, FAIL), (100, PASS)), None),
    "three samples": (samples((70, PASS), (90, PASS), (100, PASS)), Outcome.SOUND),
    "a failure waits for the deadline": (samples((599, FAIL)), None),
    "a failure at the deadline is worse": (samples((570, FAIL), (600, FAIL)), Outcome.WORSE),
    "it was first looked at behind an early deadline": (samples((600, FAIL), (629, FAIL)), None),
    "a proof does not wait": (samples((60, PROOF)), Outcome.WORSE),
    "a proof waits for the minimum": (samples((59, PROOF)), None),
    "an earlier proof that is gone": (samples((60, PROOF), (100, PASS)), None),
    "no verdict waits": (samples((570, OPEN), (599, OPEN)), None),
    "no verdict at the deadline": (samples((560, OPEN), (600, OPEN)), Outcome.UNSURE),
    "what may still come is waited for": (samples((100, WAITS), (599, WAITS)), None),
    "what did not come by the deadline is no fault": (
        samples((570, WAITS), (600, WAITS)),
        Outcome.SOUND,
    ),
    "it went away shortly before the deadline": (
        samples((500, PASS), (571, WAITS), (600, WAITS)),
        Outcome.UNSURE,
    ),
    "it came and stayed": (samples((60, WAITS), (70, PASS), (100, PASS)), Outcome.SOUND),
    "sound at the deadline": (samples((570, PASS), (600, PASS)), Outcome.SOUND),
    "what may recover gets overtime": (samples((600, RECOVERS), (749, RECOVERS)), None),
    "and no more": (samples((700, RECOVERS), (750, RECOVERS)), Outcome.WORSE),
    "it has recovered, and has yet to stay so": (samples((700, RECOVERS), (720, PASS)), None),
    "it has recovered": (samples((690, RECOVERS), (700, PASS), (730, PASS)), Outcome.SOUND),
    "pods did not come, and what may recover has recovered": (
        samples((590, RECOVERS), (600, WAITS), (630, WAITS)),
        Outcome.SOUND,
    ),
    "it came to be broken": (samples((590, FAIL), (610, RECOVERS), (640, FAIL)), Outcome.UNSURE),
    "it is broken after a sample that took long": (
        samples((560, OPEN), (600, FAIL)),
        Outcome.UNSURE,
    ),
    "it is broken beside what may recover": (
        [SampledChecks(at=at, checks=(FAIL, RECOVERS)) for at in (570, 600)],
        Outcome.WORSE,
    ),
    "what was waited for did not come, and something may recover": (
        [SampledChecks(at=at, checks=(WAITS, RECOVERS)) for at in (570, 600)],
        None,
    ),
    "unsettled at the deadline": (samples((570, GROWN), (600, PASS)), Outcome.UNSURE),
}


REFUSED = ("the kernel refused cilium-agent: program cil_from_netdev",)


@pytest.mark.parametrize(
    ("refused", "outcome"),
    [
        ({30, 50, 60}, Outcome.WORSE),
        ({60}, None),
        ({50, 60}, None),
        ({30, 60}, None),  # what was refused came, and something else is missing
        ({30, 50}, None),
    ],
)
def test_persistent_program_refusal_gives_worse_verdict_before_deadline(
    refused: set[int], outcome: Outcome | None
) -> None:
    story = [
        SampledChecks(at=at, checks=(FAIL,), refusals=REFUSED if at in refused else ())
        for at in (20, 30, 50, 60)
    ]
    verdict = judge_samples(story, PATIENCE)
    assert (verdict.outcome if verdict else None) == outcome
    if verdict:
        assert verdict.reasons == (*REFUSED, "link eth0 is gone"), "the cause comes first"


@pytest.mark.parametrize(
    ("name", "reason", "is_refusal", "expected"),
    [
        ("load", "any words", False, True),
        ("agents", "cilium-agent: load program: EINVAL", True, True),
        ("agents", "kube-proxy: Extension MARK revision 0 not supported", True, False),
        ("agents", "cilium-agent exited: load program: ENOMEM", False, False),
    ],
)
def test_verdict_says_whether_the_verifier_refused_a_program(
    name: str, reason: str, *, is_refusal: bool, expected: bool
) -> None:
    check = replace(FAIL, name=name, reasons=(reason,), refusals=(reason,) if is_refusal else ())
    verdict = judge_samples([SampledChecks(at=at, checks=(check,)) for at in (0, 9000)], PATIENCE)
    assert verdict is not None
    assert (verdict.outcome, verdict.refused_by_verifier) == (Outcome.WORSE, expected)


@pytest.mark.parametrize(("story", "outcome"), STORIES.values(), ids=STORIES)
def test_verdict_timing_follows_settle_time_and_deadline(
    story: list[SampledChecks], outcome: Outcome | None
) -> None:
    verdict = judge_samples(story, PATIENCE)
    assert (verdict.outcome if verdict else None) == outcome


def test_conclusive_flag_on_passing_check_has_no_effect() -> None:
    odd = Check(name="units", answer=CheckAnswer.PASS, conclusive=True)
    assert judge_samples(samples((60, odd)), PATIENCE) is None


def test_sound_verdict_counts_passed_checks_and_keeps_notes() -> None:
    story = [SampledChecks(at=at, checks=(PASS, NOTED)) for at in (70, 100)]
    verdict = judge_samples(story, PATIENCE)
    assert verdict is not None
    assert verdict.reasons == ("all 2 checks passed",)
    assert verdict.notes == ("new eBPF x",)
    assert verdict.checks == (PASS, NOTED)


def test_worse_verdict_lists_only_reasons_of_failed_checks() -> None:
    verdict = judge_samples([SampledChecks(at=600, checks=(PASS, FAIL, OPEN, PROOF))], PATIENCE)
    assert verdict is not None
    assert verdict.reasons == ("refused", "link eth0 is gone"), "what is proven comes first"
    assert verdict.checks == (PASS, FAIL, OPEN, PROOF)


@pytest.mark.parametrize(
    ("check", "reason"),
    [
        (OPEN, "could not be read"),
        (PASS, "the checks pass but did not stay the same long enough"),
    ],
)
def test_unsure_verdict_includes_reason(check: Check, reason: str) -> None:
    verdict = judge_samples(samples((560, FAIL), (600, check)), PATIENCE)
    assert verdict is not None
    assert verdict.reasons == (reason,)
    assert verdict.checks == (check,)


TIMES = st.lists(st.floats(0, 700, allow_nan=False), min_size=1, max_size=6).map(sorted)
CHECKS = st.sampled_from([PASS, NOTED, FAIL, PROOF, OPEN])


@st.composite
def stories(draw: st.DrawFn) -> list[SampledChecks]:
    return [SampledChecks(at=at, checks=(draw(CHECKS),)) for at in draw(TIMES)]


@given(stories())
def test_verdict_comes_no_earlier_than_minimum_time_and_no_later_than_deadline(
    story: list[SampledChecks],
) -> None:
    verdict, latest = judge_samples(story, PATIENCE), story[-1]
    if latest.at < PATIENCE.minimum_settle:
        assert verdict is None
    if latest.at >= PATIENCE.deadline and latest.at - story[0].at >= PATIENCE.settle:
        assert verdict is not None


@given(stories())
def test_sound_or_worse_verdict_always_agrees_with_last_sample(
    story: list[SampledChecks],
) -> None:
    verdict = judge_samples(story, PATIENCE)
    answer = story[-1].checks[0].answer
    assert not (verdict and verdict.outcome is Outcome.SOUND and answer is not CheckAnswer.PASS)
    assert not (verdict and verdict.outcome is Outcome.WORSE and answer is not CheckAnswer.FAIL)


def test_enum_member_prints_as_its_value() -> None:
    assert f"{Outcome.SOUND} {CheckAnswer.NO_VERDICT!s}" == "sound no_verdict"


def broken(what: str) -> Check:
    words = f"{what} is gone"
    return Check(name="links", answer=CheckAnswer.FAIL, reasons=(words,), broken=(what,))


def test_worse_verdict_requires_same_item_failing_across_samples() -> None:
    other = judge_samples(samples((570, broken("link: a")), (600, broken("link: b"))), PATIENCE)
    same = judge_samples(samples((570, broken("link: a")), (600, broken("link: a"))), PATIENCE)
    assert other is not None
    assert same is not None
    assert (other.outcome, other.reasons) == (Outcome.UNSURE, ("now and then: link: b is gone",))
    assert (same.outcome, same.reasons) == (Outcome.WORSE, ("link: a is gone",))


def test_item_still_awaited_at_deadline_only_adds_note() -> None:
    found = judge_samples(samples((570, WAITS), (600, WAITS)), PATIENCE)
    assert found is not None
    assert found.notes == ("a pod of another class is bare", "no pod interface lxc* now")
    assert (found.checks[0].answer, found.checks[0].waits) == (CheckAnswer.PASS, False)


def test_check_is_idle_only_with_no_verdict_and_no_reasons() -> None:
    none, why = CheckAnswer.NO_VERDICT, ("it could not be read",)
    assert had_nothing_to_check(Check(name="pods", answer=none))
    assert not had_nothing_to_check(Check(name="pods", answer=none, reasons=why))
    assert not had_nothing_to_check(Check(name="pods", answer=CheckAnswer.PASS))


@pytest.mark.parametrize(
    ("name", "check", "expected"),
    [
        ("cluster", FAIL, True),
        ("cluster", OPEN, True),
        ("node", OPEN, True),
        ("node", FAIL, False),
        ("cluster", PASS, False),
        ("cluster", replace(OPEN, reasons=()), False),
        ("network", OPEN, False),
    ],
)
def test_verdict_lacks_the_api_server_only_if_that_gave_no_answer(name, check, expected) -> None:
    verdict = Verdict(outcome=Outcome.WORSE, reasons=(), checks=(FAIL, replace(check, name=name)))
    assert is_verdict_without_api_server(verdict) is expected
    assert not is_verdict_without_api_server(replace(verdict, outcome=Outcome.SOUND))
