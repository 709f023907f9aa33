"""Sums up doctor's rows as the failures of a trial that a host recovers from by itself."""

from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from trialboot.core.python_compat import TextEnum
from trialboot.features.doctor.rules.facts_and_rows import ARM, DoctorRow, Severity


class RecoveryAnswer(TextEnum):
    """Whether a host recovers from a failure without a person."""

    YES = "yes"
    ONCE_ARMED = "once armed"
    PARTLY = "partly"
    NO = "no"
    UNKNOWN = "unknown"


class FailureRecovery(NamedTuple):
    """The answer for one kind of failure."""

    failure: str
    recovers: RecoveryAnswer
    next_step: str = ""


_NEEDS: Final[Mapping[str, Mapping[str, RecoveryAnswer]]] = {
    "lost network": {"daemon": RecoveryAnswer.NO},
    "emergency mode": {"emergency and rescue": RecoveryAnswer.NO},
    "kernel panic": {"panic= of the next boot": RecoveryAnswer.NO},
    "hang": {
        "hardware watchdog": RecoveryAnswer.NO,
        "RuntimeWatchdogSec": RecoveryAnswer.NO,
        "watchdog in the initrd": RecoveryAnswer.PARTLY,
    },
}
"""For each failure: the subjects that it depends on, in the order in which to set them up, and the
answer if that one is the first to be missing."""
SUBJECTS: Final = frozenset(subject for needs in _NEEDS.values() for subject in needs)
"""The subjects whose rows the recoveries sum up."""


def assess_recovery_per_failure(
    rows: Iterable[DoctorRow], *, is_armed: bool
) -> tuple[FailureRecovery, ...]:
    """Return the answer for each failure, on a host that can be armed."""
    missing = {row.subject: row for row in rows if row.severity is not Severity.FINE}
    answers = tuple(_assess_recovery(failure, missing, is_armed=is_armed) for failure in _NEEDS)
    if not ("known-good" in missing and missing["known-good"].is_warning):
        return answers
    no = RecoveryAnswer.NO
    return tuple(
        one if one.recovers is no else FailureRecovery(one.failure, no, "no known-good: see below")
        for one in answers
    )


def _assess_recovery(
    failure: str, missing: Mapping[str, DoctorRow], *, is_armed: bool
) -> FailureRecovery:
    for subject, answer in _NEEDS[failure].items():
        if row := missing.get(subject):
            if row.severity is Severity.UNKNOWN:
                return FailureRecovery(failure, RecoveryAnswer.UNKNOWN, row.found)
            if row.remedy == ARM and not is_armed:
                return FailureRecovery(failure, RecoveryAnswer.ONCE_ARMED)
            return FailureRecovery(failure, answer, row.brief or row.remedy)
    return FailureRecovery(failure, RecoveryAnswer.YES)
