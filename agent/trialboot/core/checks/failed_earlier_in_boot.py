"""Remembers what failed earlier in this boot, so that a check cannot pass because it is gone.

A pod that lacks its program may be deleted, and a device that lacks its route may be unplugged.
Then nothing shows whether the fault persists. Only a healthy object of the same kind clears it.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from trialboot.core.baseline.baseline import iter_baseline_items
from trialboot.core.basic_host_facts import empty_if_unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.network.baseline_comparison import ComparisonContext, can_check_item_now
from trialboot.core.checks.network.running_agents import LOOPING_SECONDS
from trialboot.core.sample.network_facts import Cni
from trialboot.core.verdict import Check, CheckAnswer, Verdict, truncate_reasons


class BrokenItem(NamedTuple):
    """A baseline item that did not hold in this boot."""

    check: str
    subject: str
    """Its subject in the baseline."""
    lasts: bool = True
    """Seen twice in a row. A single sample may show a pod that is being created or deleted."""


def broken_items_at_last_verdict(verdict: Verdict | None) -> tuple[BrokenItem, ...]:
    """Return the items broken at this boot's last verdict; `verdict` is None without one."""
    checks = verdict.checks if verdict else ()
    return tuple(
        BrokenItem(check.name, subject) for check in checks for subject in _failing_subjects(check)
    )


def _failing_subjects(check: Check) -> tuple[str, ...]:
    """Return the subjects that a check found broken. An agent yet to start has not failed."""
    return () if check.name == CheckName.AGENTS and not check.may_recover else check.broken


def update_failures_of_this_boot(
    known: Sequence[BrokenItem], checks: Sequence[Check], case: ComparisonContext, cni: Cni
) -> tuple[BrokenItem, ...]:
    """Update the known failures with one more sample; return those not shown to be repaired."""
    before = {(failure.check, failure.subject) for failure in known}
    now = {
        (check.name, subject)
        for check in checks
        if check.answer is CheckAnswer.FAIL
        for subject in _failing_subjects(check)
    }
    failing = [BrokenItem(*key, lasts=key in before) for key in sorted(now)]
    counting = (x for x in known if x.lasts and x.subject not in case.known_losses)
    rest = [failure for failure in counting if failure[:2] not in now]
    if not rest:
        return tuple(failing)
    expected = {item.subject: item for item in iter_baseline_items(case.baseline)}
    # A running agent that is younger than LOOPING_SECONDS does not prove a repair either.
    young = {
        f"agent: {agent.name}"
        for agent in empty_if_unknown(cni.agents)
        if 0 < agent.age < LOOPING_SECONDS
    }
    gone = [
        failure
        for failure in rest
        if failure.subject in young
        or (
            failure.subject in expected and not can_check_item_now(expected[failure.subject], case)
        )
    ]
    return (*failing, *gone)


def mark_undecided_if_failed_earlier(
    checks: Sequence[Check], failures: Sequence[BrokenItem]
) -> tuple[Check, ...]:
    """Return the checks, but undecided where an earlier failure can no longer be examined.

    For an agent that was in a crash loop, this ends by itself once the agent is old enough.
    """
    return tuple(
        _mark_undecided(check, [f.subject for f in failures if f.check == check.name and f.lasts])
        if check.answer is not CheckAnswer.FAIL
        else check
        for check in checks
    )


def _mark_undecided(check: Check, subjects: Sequence[str]) -> Check:
    if not subjects:
        return check
    words = truncate_reasons(
        list(map(_describe_earlier_failure, subjects)), f"the check «{check.name}»"
    )
    return replace(
        check,
        answer=CheckAnswer.NO_VERDICT,
        reasons=(*words, *check.reasons),
        broken=tuple(subjects),
        waits=False,
        may_recover=check.name == CheckName.AGENTS,
    )


def _describe_earlier_failure(subject: str) -> str:
    if subject.startswith("agent: "):
        return f"{subject.removeprefix('agent: ')} did not stay up earlier in this boot"
    return f"failed earlier in this boot, and nothing of it is left to look at: {subject}"
