"""Remembers what failed earlier in this boot, so that it does not pass because it is gone.

A pod without its program may be deleted, a device without its route unplugged: then nothing shows
whether the fault is still there. Only something of the same kind that is whole now does.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from trialboot.core.verify.checkname import CheckName
from trialboot.core.verify.comparison import Case, is_left
from trialboot.core.verify.contract import promises_of
from trialboot.core.verify.facts import Cni, or_empty
from trialboot.core.verify.running import LOOPING_SECONDS
from trialboot.core.verify.verdict import Check, CheckAnswer, Verdict, first_reasons


class BrokenPromise(NamedTuple):
    """A promise that did not hold in this boot."""

    check: str
    subject: str
    """As the contract names it."""
    lasts: bool = True
    """Seen twice in a row: a single sample may show a pod that is being made or deleted."""


def failures_of(verdict: Verdict | None) -> tuple[BrokenPromise, ...]:
    """Return what did not hold at the last verdict on this boot; None if there was none."""
    checks = verdict.checks if verdict else ()
    return tuple(
        BrokenPromise(check.name, subject) for check in checks for subject in _failing(check)
    )


def _failing(check: Check) -> tuple[str, ...]:
    """Return what is broken by a check. An agent that has not started yet has not failed."""
    return () if check.name == CheckName.AGENTS and not check.may_recover else check.broken


def follow(
    known: Sequence[BrokenPromise], checks: Sequence[Check], case: Case, cni: Cni
) -> tuple[BrokenPromise, ...]:
    """Return the failures that nothing has shown to be repaired, by one more sample."""
    before = {(failure.check, failure.subject) for failure in known}
    now = {
        (check.name, subject)
        for check in checks
        if check.answer is CheckAnswer.FAIL
        for subject in _failing(check)
    }
    failing = [BrokenPromise(*key, lasts=key in before) for key in sorted(now)]
    rest = [failure for failure in known if failure.lasts and failure[:2] not in now]
    if not rest:
        return tuple(failing)
    promised = {promise.subject: promise for promise in promises_of(case.contract)}
    # An agent that runs, and has not yet for as long as one that stays up, shows nothing either.
    young = {
        f"agent: {agent.name}" for agent in or_empty(cni.agents) if 0 < agent.age < LOOPING_SECONDS
    }
    gone = [
        failure
        for failure in rest
        if failure.subject in young
        or (failure.subject in promised and not is_left(promised[failure.subject], case))
    ]
    return (*failing, *gone)


def keep_undecided(
    checks: Sequence[Check], failures: Sequence[BrokenPromise]
) -> tuple[Check, ...]:
    """Return the checks; one that passes with a failure that nothing shows any more is undecided.

    An agent that was in a crash loop becomes old enough by itself.
    """
    return tuple(
        _opened(check, [f.subject for f in failures if f.check == check.name and f.lasts])
        if check.answer is not CheckAnswer.FAIL
        else check
        for check in checks
    )


def _opened(check: Check, subjects: Sequence[str]) -> Check:
    if not subjects:
        return check
    words = first_reasons(list(map(_words, subjects)), f"the check «{check.name}»")
    return replace(
        check,
        answer=CheckAnswer.NO_VERDICT,
        reasons=(*words, *check.reasons),
        broken=tuple(subjects),
        waits=False,
        may_recover=check.name == CheckName.AGENTS,
    )


def _words(subject: str) -> str:
    if subject.startswith("agent: "):
        return f"{subject.removeprefix('agent: ')} did not stay up earlier in this boot"
    return f"failed earlier in this boot, and nothing of it is left to look at: {subject}"
