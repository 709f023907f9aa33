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
class AcceptedLoss:
    """The operator's word that one line of the baseline may be lost."""

    STORED_AS: ClassVar[str] = "Acceptance"
    SKIPS_UNKNOWN: ClassVar[bool] = True

    subject: str
    at: Timestamp
    lines: tuple[str, ...] = ()
    """What the baseline had of it at that time, by `baseline_lines_covered_by_loss`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LostBaselineItems:
    """What a worse verdict found broken."""

    STORED_AS: ClassVar[str] = "Losses"
    SKIPS_UNKNOWN: ClassVar[bool] = True

    at: Timestamp
    """The time of the verdict, which is also that of the trial that it has failed."""
    subjects: tuple[str, ...]
    may_be_intended: bool = False
    """A node can work without all of them, so the screens offer to accept them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LastLostItems:
    """The losses of the last verdict, and those of the last failed trial."""

    STORED_AS: ClassVar[str] = "LastLosses"
    SKIPS_UNKNOWN: ClassVar[bool] = True

    now: LostBaselineItems | None = None
    trial: LostBaselineItems | None = None


def ignore_patterns_for_losses(subjects: Iterable[str]) -> tuple[str, ...]:
    """Return patterns for exactly these subjects, and for what goes with a link among them."""
    patterns = []
    for subject in subjects:
        exact = re.sub(r"[*?[]", r"[\g<0>]", subject)
        patterns.append(exact)
        if exact.startswith(_LINK):
            patterns += [form.format(exact.removeprefix(_LINK)) for form in _ON_LINK]
    return tuple(patterns)


def list_losses_not_accepted(subjects: Iterable[str], accepted: Iterable[str]) -> list[str]:
    """Return the subjects that still count if others are accepted."""
    patterns = ignore_patterns_for_losses(accepted)
    return [one for one in subjects if not any(fnmatchcase(one, each) for each in patterns)]


def without_items_of_lost_links(subjects: Collection[str]) -> tuple[str, ...]:
    """Return the subjects without those that go with a link among them."""
    links = [one for one in subjects if one.startswith(_LINK)]
    return tuple(sorted((*links, *list_losses_not_accepted(subjects, links))))


def baseline_lines_covered_by_loss(
    subject: str, baseline: Sequence[tuple[str, str]]
) -> tuple[str, ...]:
    """Return what a subject covers of a baseline, which is given as subjects with their lines."""
    others = set(list_losses_not_accepted((each for each, _ in baseline), [subject]))
    return tuple(
        line if each.startswith(_WITH_STEADY_VALUE) else each
        for each, line in baseline
        if each not in others
    )


def has_accepted_loss_expired(
    accepted: AcceptedLoss,
    baseline: Sequence[tuple[str, str]],
    now: Timestamp,
    *,
    awaits_trial: bool,
) -> bool:
    """Return whether a new baseline has learned the loss, or the loss has not come for long."""
    left = baseline_lines_covered_by_loss(accepted.subject, baseline)
    if accepted.lines and set(accepted.lines).isdisjoint(left):
        return True
    return not awaits_trial and abs(seconds_between(accepted.at, now)) >= UNUSED_DAYS * 86400


def has_failed_only_by_accepted_losses(
    last: LastLostItems, failed_at: str, accepted: Iterable[str]
) -> bool:
    """Return whether nothing but accepted losses has failed the trial that ended at a time."""
    lost = last.trial
    if lost is None or lost.at != failed_at:
        return False
    return not list_losses_not_accepted(lost.subjects, accepted)
