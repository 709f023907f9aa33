"""Turns a series of samples into a verdict, once the node has had time to settle."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from itertools import takewhile
from typing import Final

from trialboot.core.check_table import CheckName, ForWhichFailures, ReasonOrder, traits_of
from trialboot.core.failure_cause import quotes_verifier, sort_cause_first
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import (
    NOT_TRIED,
    Check,
    CheckAnswer,
    Verdict,
    had_nothing_to_check,
    names_of_broken_items,
)

OVERTIME: Final = 150.0
"""Extra seconds after the deadline for what may still recover, such as a just-restarted agent."""
STANDING: Final = 120.0
"""Seconds after which a failure with a clear cause counts. Links and Services come up sooner."""
QUICK_START: Final = 90.0
"""Seconds of a boot within which a CNI has started quickly. A later one gets more time."""
_LONGEST_ROUND: Final = 15.0
"""The most seconds for which one round of lost packets counts. A longer one was held up."""
LONGEST_WORK: Final = 1200.0
"""Seconds after which even visible work gets no more time. trialboot-verify.service is stopped
after 30 minutes, and needs the rest for a last round of the slow checks."""
SLOWER_THAN_USUAL: Final = 1.5
"""How many times as long as the node's last good boot a healthy one may need."""
_SHORTEST_COMPARISON: Final = 90.0
"""Seconds that the known-good gets at least to lose a fault of the candidate."""
_DIFFERENCES: Final = frozenset(
    {CheckName.LINKS, CheckName.ROUTES, CheckName.RULES, CheckName.NEIGHBOURS, CheckName.SYSCTLS}
    | {CheckName.ROLES, CheckName.PODS, CheckName.POLICY, CheckName.MOUNTS, CheckName.RAIDS}
)
"""The checks whose failures may be harmless, and so need not explain why the work fails."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SampledChecks:
    """All checks at one moment; `at` is in seconds since the kernel started."""

    at: float
    checks: tuple[Check, ...]
    refusals: tuple[str, ...] = ()
    """The kernel's refusals of programs that are missing (`find_refusals_of_missing_programs`)."""
    early: frozenset[str] = frozenset()
    """The broken subjects that would be clear, if the CNI's agents had not only just started."""
    seconds_lost: float = 0.0
    """For how long after `at` the proof has sent packets in vain."""
    mute_uplinks: frozenset[str] = frozenset()
    """The uplinks on which nobody answers. Like the next two, it is for `dead_ends`."""
    stuck: frozenset[str] = frozenset()
    """The checks that fail although the kubelet waits for nothing."""
    lost_devices: frozenset[str] = frozenset()
    """The kernel's names for the devices that fail a check."""


@dataclass(frozen=True, slots=True, kw_only=True)
class VerdictTimeLimits:
    """Time limits of a verdict, in seconds since the kernel started, or since the run began."""

    minimum_settle: float = 40.0
    """There is no verdict before this."""
    settle: float = 20.0
    """Two equal passing samples must be this far apart."""
    deadline: float = 600.0
    """From here on the verdict is made from what is known."""


def judge_samples(samples: Sequence[SampledChecks], patience: VerdictTimeLimits) -> Verdict | None:
    """Return the verdict from the samples so far, oldest first; None while more are needed.

    Sound needs passing samples that did not change for `settle` seconds. Worse needs a conclusive
    failure, a refused program that was missing for `settle` seconds, a failure with a clear cause
    that has stood for `STANDING` seconds, or, at the deadline, something that was broken for
    `settle` seconds. It is not a fault if something that a check waited for has not appeared by
    then. A check that may recover gets `OVERTIME`, and visible work a later deadline. Anything
    else at the deadline is unsure.
    """
    latest = samples[-1]
    if latest.at < patience.minimum_settle:
        return None
    if _is_failure_certain(samples, patience):
        return _make_worse_verdict(samples, patience)
    if _are_samples_passing_and_stable(samples, patience):
        return _make_sound_verdict(latest)
    if (
        latest.at < current_deadline(samples, patience)
        or latest.at - samples[0].at < patience.settle
    ):
        return None  # a deadline may be set so early that nothing could settle before it
    verdict = _judge_at_deadline(samples, patience)
    overtime = latest.at < patience.deadline + OVERTIME and _has_only_recoverable_failures(samples)
    return None if overtime and verdict.outcome is not Outcome.SOUND else verdict


def current_deadline(samples: Sequence[SampledChecks], patience: VerdictTimeLimits) -> float:
    """Return the deadline: twice the usual one during visible work, and `STANDING` after it."""
    if not _was_busy(samples):
        return patience.deadline
    return min(2 * patience.deadline, LONGEST_WORK)


def extend_deadline_for_late_api_server(
    patience: VerdictTimeLimits, seconds: float
) -> VerdictTimeLimits:
    """Return the limits for a boot whose API server came so many seconds late.

    After a blackout, the kubelet and the CNI can only begin their work then.
    """
    deadline = max(patience.deadline, min(patience.deadline + seconds, LONGEST_WORK))
    return replace(patience, deadline=deadline)


def _was_busy(samples: Sequence[SampledChecks]) -> bool:
    recent = (sample for sample in samples if samples[-1].at - sample.at < STANDING)
    return any(check.is_busy for sample in recent for check in sample.checks)


def judge_fault_shared_with_known_good(
    samples: Sequence[SampledChecks],
    patience: VerdictTimeLimits,
    faults: Collection[str],
    usual: float,
) -> Verdict | None:
    """Return a worse verdict early if the known-good has one of the candidate's faults, too.

    It gets half as long again as it needed in its own trial (`usual`), and must have come to rest.
    """
    latest = samples[-1]
    broken = names_of_broken_items(latest.checks)
    is_shared = (
        latest.at >= max(_SHORTEST_COMPARISON, SLOWER_THAN_USUAL * usual, patience.minimum_settle)
        and not broken.isdisjoint(faults)
        and not _was_busy(samples)
        and _is_true_for_all_recent_samples(
            samples, 2 * patience.settle, lambda one: names_of_broken_items(one.checks) == broken
        )
    )
    return _make_worse_verdict(samples, patience) if is_shared else None


def _is_failure_certain(samples: Sequence[SampledChecks], patience: VerdictTimeLimits) -> bool:
    """Return whether a failure is certain enough not to wait for the deadline."""
    latest = samples[-1]
    return (
        any(check.answer is CheckAnswer.FAIL and check.conclusive for check in latest.checks)
        or _is_true_for_all_recent_samples(
            samples, patience.settle, lambda sample: bool(sample.refusals)
        )
        or any(
            _has_failure_persisted(samples, subject, patience)
            or _has_failed_since_quick_start(samples, subject, patience)
            for subject in _failures_with_known_cause(latest)
        )
    )


def _has_failure_persisted(
    samples: Sequence[SampledChecks], subject: str, patience: VerdictTimeLimits
) -> bool:
    return _is_true_for_all_recent_samples(
        samples,
        max(STANDING, patience.settle),
        lambda one: subject in _failures_with_known_cause(one),
    )


def _has_failed_since_quick_start(
    samples: Sequence[SampledChecks], subject: str, patience: VerdictTimeLimits
) -> bool:
    """Return whether a clear failure has stood long enough since the CNI's quick start.

    The agents' first seconds count once they have stayed up, and so does the last round of pings.
    """
    latest, newest_first = samples[-1], samples[::-1]
    clear = list(takewhile(lambda one: subject in _failures_with_known_cause(one), newest_first))
    early = takewhile(lambda one: subject in one.early, newest_first[len(clear) :])
    began = [*clear, *early][-1].at
    is_packet_loss = any(x.name == CheckName.PROOF and subject in x.clear for x in latest.checks)
    ended = latest.at + (min(latest.seconds_lost, _LONGEST_ROUND) if is_packet_loss else 0.0)
    return began <= QUICK_START and ended - began >= max(STANDING, patience.settle)


def _failures_with_known_cause(sample: SampledChecks) -> set[str]:
    return {subject for check in sample.checks for subject in check.clear}


def _is_true_for_all_recent_samples(
    samples: Sequence[SampledChecks], seconds: float, holds: Callable[[SampledChecks], bool]
) -> bool:
    """Return whether something holds for all samples of the last `seconds`."""
    for sample in reversed(samples):
        if not holds(sample):
            return False
        if samples[-1].at - sample.at >= seconds:
            return True
    return False


def list_lasting(
    samples: Sequence[SampledChecks],
    seconds: float,
    select: Callable[[SampledChecks], frozenset[str]],
) -> set[str]:
    """Return the names that `select` finds in all samples of the last `seconds`."""

    def has_lasted(name: str) -> bool:
        return _is_true_for_all_recent_samples(samples, seconds, lambda one: name in select(one))

    return {name for latest in samples[-1:] for name in select(latest) if has_lasted(name)}


def _are_samples_passing_and_stable(
    samples: Sequence[SampledChecks], patience: VerdictTimeLimits
) -> bool:
    """Return whether all samples of the last `settle` seconds pass, with the same states.

    Notes may change: pods and other programs come and go. It is enough if an agent reaches its
    minimum age in the last sample.
    """
    latest = samples[-1].checks
    if any(check.answer is not CheckAnswer.PASS for check in latest):
        return False
    states = {check.name: check.state for check in latest}
    return _is_true_for_all_recent_samples(
        samples,
        patience.settle,
        lambda sample: (
            all(map(_is_passing_or_recovering, sample.checks))
            and {check.name: check.state for check in sample.checks} == states
        ),
    )


def _is_passing_or_recovering(check: Check) -> bool:
    """Return whether a check passes, or is undecided only because an agent is too young."""
    return check.answer is CheckAnswer.PASS or (
        check.answer is CheckAnswer.NO_VERDICT and check.may_recover
    )


def _has_only_recoverable_failures(samples: Sequence[SampledChecks]) -> bool:
    """Return whether a check may recover, now or in an earlier sample, and nothing else fails."""
    well = all(
        c.answer is CheckAnswer.PASS or c.waits or c.may_recover for c in samples[-1].checks
    )
    return well and any(check.may_recover for sample in samples for check in sample.checks)


def _judge_at_deadline(samples: Sequence[SampledChecks], patience: VerdictTimeLimits) -> Verdict:
    """Judge a node that has not settled: worse only if the same thing was broken all along.

    On a node whose pods come and go, any single sample may show a pod that is being created.
    """
    latest = samples[-1]
    if _are_samples_passing_and_stable(
        [_mark_waiting_checks_passed(sample) for sample in samples], patience
    ):
        return _make_sound_verdict(_mark_waiting_checks_passed(latest))
    # Slow checks may run between two samples, but one sample never fills the settling time.
    since = max(s.at for s in samples if latest.at - s.at >= patience.settle)
    window = [sample for sample in samples if sample.at >= since]
    if set.intersection(*(names_of_broken_items(sample.checks) for sample in window)):
        return _make_worse_verdict(samples, patience)
    if crashing := _cut_at_crash_of_service(samples, since, patience):
        return _make_worse_verdict(crashing, patience)
    undecided = [c for c in latest.checks if c.answer is CheckAnswer.NO_VERDICT]
    failing = [c for c in latest.checks if c.answer is CheckAnswer.FAIL]
    reasons = (
        *(reason for check in undecided for reason in check.reasons),
        *(f"now and then: {reason}" for check in failing for reason in check.reasons),
    )
    return Verdict(
        outcome=Outcome.UNSURE,
        reasons=reasons or ("the checks pass but did not stay the same long enough",),
        checks=latest.checks,
    )


def _cut_at_crash_of_service(
    samples: Sequence[SampledChecks], since: float, patience: VerdictTimeLimits
) -> Sequence[SampledChecks]:
    """Return the samples up to a service's last crash; none unless all else is sound.

    A service that systemd keeps restarting runs in some samples. An unsure verdict would name no
    loss, so it could not be accepted, and would count against each package of a run.
    """
    others = [
        replace(x, checks=tuple(c for c in x.checks if c.name != CheckName.SERVICES))
        for x in map(_mark_waiting_checks_passed, samples)
    ]
    if not _are_samples_passing_and_stable(others, patience):
        return ()
    last = max(x.at for x in samples if x.at >= since and names_of_broken_items(x.checks))
    return [x for x in samples if x.at <= last]


def _mark_waiting_checks_passed(sample: SampledChecks) -> SampledChecks:
    """Return the sample with its waiting checks passed, and what they awaited as not tried."""
    checks = tuple(
        _mark_passed_but_untried(check) if check.waits else check for check in sample.checks
    )
    return replace(sample, checks=checks)


def _mark_passed_but_untried(check: Check) -> Check:
    return replace(
        check,
        answer=CheckAnswer.PASS,
        reasons=(),
        notes=(*check.notes, *check.reasons),
        waits=False,
        untried=tuple(f"{NOT_TRIED}{reason}" for reason in check.reasons),
    )


def _make_sound_verdict(sample: SampledChecks) -> Verdict:
    return Verdict(
        outcome=Outcome.SOUND,
        reasons=(f"all {len(sample.checks)} checks passed",),
        checks=sample.checks,
        notes=tuple(note for check in sample.checks for note in check.notes),
    )


def _shows_proof(sample: SampledChecks) -> bool:
    return bool(sample.refusals) or any(map(_has_failed_conclusively, sample.checks))


def _has_failed_conclusively(check: Check) -> bool:
    when = traits_of(check.name).conclusive
    is_conclusive = (
        check.is_proof if when is ForWhichFailures.SOMETIMES else when is ForWhichFailures.ALWAYS
    )
    return check.answer is CheckAnswer.FAIL and is_conclusive


def _list_refusals(check: Check) -> tuple[str, ...]:
    return check.reasons if check.name == CheckName.LOAD else check.refusals


def _make_worse_verdict(samples: Sequence[SampledChecks], patience: VerdictTimeLimits) -> Verdict:
    """Return a worse verdict. It is inconclusive unless a proof is conclusive, or has lasted."""
    sample = samples[-1]
    failed = _sort_by_root_cause([x for x in sample.checks if x.answer is CheckAnswer.FAIL])
    refusals = (*sample.refusals, *(why for check in failed for why in _list_refusals(check)))
    of_load_test = {
        why for check in failed if check.name == CheckName.LOAD for why in check.reasons
    }
    reasons = (reason for check in failed for reason in check.reasons)
    return Verdict(
        outcome=Outcome.WORSE,
        reasons=tuple(dict.fromkeys((*refusals, *reasons))),
        refused_by_verifier=any(
            why in of_load_test or quotes_verifier(why) for why in sort_cause_first(refusals)[:1]
        ),
        checks=sample.checks,
        in_doubt=not (
            any(check.conclusive and _has_failed_conclusively(check) for check in failed)
            or _is_true_for_all_recent_samples(samples, patience.settle, _shows_proof)
        ),
    )


def _sort_by_root_cause(failed: Sequence[Check]) -> list[Check]:
    """Return each failure before those which it explains, and failed work before differences."""
    does_work_fail = any(map(_stops_work, failed))
    mere = [x for x in failed if does_work_fail and x.name in _DIFFERENCES and not _stops_work(x)]
    has_cause = any(traits_of(x.name).rank < ReasonOrder.ORDINARY for x in failed if x not in mere)

    def key(check: Check) -> tuple[int, ...]:
        rank = traits_of(check.name).rank
        is_agents = check.name == CheckName.AGENTS  # links, routes and programs come from them
        return (
            not check.conclusive,
            check in mere,
            # The runtime's refusal explains why agents do not run.
            rank is ReasonOrder.SYMPTOM and (has_cause or not check.clear),
            not (check.clear or (is_agents and _are_only_pings_clear(failed))),
            min(rank, ReasonOrder.ORDINARY),
            not is_agents,
        )

    return sorted(failed, key=key)


def _stops_work(check: Check) -> bool:
    return bool(check.stops_work) or traits_of(check.name).stops_work is ForWhichFailures.ALWAYS


def _are_only_pings_clear(failed: Sequence[Check]) -> bool:
    return {check.name for check in failed if check.clear} == {CheckName.PROOF}


# --- the answers that are reported --------------------------------------------------------------


def mark_untested_checks(verdict: Verdict) -> Verdict:
    """Return the verdict with `no_verdict` for each passing check that was idle or incomplete."""
    checks = tuple(map(_downgrade_pass_if_untested, verdict.checks))
    if verdict.outcome is not Outcome.SOUND:
        return replace(verdict, checks=checks)
    passed = sum(check.answer is CheckAnswer.PASS for check in checks)
    reasons = [f"all {passed} checks passed"]
    if passed < len(checks):
        idle = [check.name for check in checks if had_nothing_to_check(check)]
        reasons = [
            f"{passed} check{'' if passed == 1 else 's'} passed, none failed",
            *(reason for check in checks for reason in check.reasons),
            *([f"{len(idle)} had nothing to look at: {', '.join(idle)}"] if idle else []),
        ]
    notes = tuple(note for check in checks for note in check.notes)
    return replace(verdict, checks=checks, reasons=tuple(reasons), notes=notes)


def _downgrade_pass_if_untested(check: Check) -> Check:
    """Return the check with `no_verdict` instead of `pass` if it was idle or incomplete."""
    cleared = replace(
        check, idle="", untried=(), clear=(), is_proof=False, is_busy=False, refusals=()
    )
    if check.answer is not CheckAnswer.PASS or not (check.idle or check.untried):
        return cleared
    if check.untried:
        notes = tuple(x for x in check.notes if f"{NOT_TRIED}{x}" not in check.untried)
        return replace(cleared, answer=CheckAnswer.NO_VERDICT, reasons=check.untried, notes=notes)
    return replace(cleared, answer=CheckAnswer.NO_VERDICT, notes=(check.idle, *check.notes))
