"""Decides what the acceptance of a loss covers, when it ends, and which losses await one.

A loss is named by the subject of its line in the baseline, such as `link: eth1`.
"""

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import ClassVar, Final

from trialboot.core.timestamp import Timestamp, seconds_between

UNUSED_DAYS: Final = 7
"""An acceptance ends after this long if its loss has not happened."""
_LINK: Final = "link: "
_ON_LINK: Final = (
    *("route: * dev {} table *", "rule: * [io]if {}", "rule: * [io]if {} *", "gateway: * on {}"),
    *("role: dev:{}|*", "neighbours: {}", "tunnels: {}"),
)
_WITH_STEADY_VALUE: Final = (
    "device: ",
    "gateway: ",
    "mount: ",
    "raid: ",
    "resource: ",
    "sysctl: ",
)
"""The lines whose value changes only with a loss, unlike the numbers of pods or peers."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Acceptance:
    """The operator's word that one line of the baseline may be lost."""

    SKIPS_UNKNOWN: ClassVar[bool] = True

    subject: str
    at: Timestamp
    lines: tuple[str, ...] = ()
    """What the baseline had of it at that time, by `covered_lines`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Losses:
    """What a worse verdict found broken."""

    SKIPS_UNKNOWN: ClassVar[bool] = True

    at: Timestamp
    """The time of the verdict, which is also that of the trial that it has failed."""
    subjects: tuple[str, ...]
    may_be_intended: bool = False
    """A node can work without all of them, so the screens offer to accept them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LastLosses:
    """The losses of the last verdict, and those of the last failed trial."""

    SKIPS_UNKNOWN: ClassVar[bool] = True

    now: Losses | None = None
    trial: Losses | None = None


def patterns_for_subjects(subjects: Iterable[str]) -> tuple[str, ...]:
    """Return patterns for exactly these subjects, and for what goes with a link among them."""
    patterns = []
    for subject in subjects:
        exact = re.sub(r"[*?[]", r"[\g<0>]", subject)
        patterns.append(exact)
        if exact.startswith(_LINK):
            patterns += [form.format(exact.removeprefix(_LINK)) for form in _ON_LINK]
    return tuple(patterns)


def uncovered_subjects(subjects: Iterable[str], accepted: Iterable[str]) -> list[str]:
    """Return the subjects that still count if others are accepted."""
    patterns = patterns_for_subjects(accepted)
    return [one for one in subjects if not any(fnmatchcase(one, each) for each in patterns)]


def without_subjects_of_lost_links(subjects: Collection[str]) -> tuple[str, ...]:
    """Return the subjects without those that go with a link among them."""
    links = [one for one in subjects if one.startswith(_LINK)]
    return tuple(sorted((*links, *uncovered_subjects(subjects, links))))


def covered_lines(subject: str, baseline: Sequence[tuple[str, str]]) -> tuple[str, ...]:
    """Return what a subject covers of a baseline, which is given as subjects with their lines."""
    others = set(uncovered_subjects((each for each, _ in baseline), [subject]))
    return tuple(
        line if each.startswith(_WITH_STEADY_VALUE) else each
        for each, line in baseline
        if each not in others
    )


def has_acceptance_ended(
    accepted: Acceptance,
    baseline: Sequence[tuple[str, str]],
    now: Timestamp,
    *,
    awaits_trial: bool,
) -> bool:
    """Return whether a new baseline has learned the loss, or the loss has not come for long."""
    left = covered_lines(accepted.subject, baseline)
    if accepted.lines and set(accepted.lines).isdisjoint(left):
        return True
    return not awaits_trial and abs(seconds_between(accepted.at, now)) >= UNUSED_DAYS * 86400


def frees_failed_trial(last: LastLosses, failed_at: str, accepted: Iterable[str]) -> bool:
    """Return whether nothing but accepted losses has failed the trial that ended at a time."""
    lost = last.trial
    if lost is None or lost.at != failed_at:
        return False
    return not uncovered_subjects(lost.subjects, accepted)
