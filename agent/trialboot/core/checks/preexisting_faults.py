"""Decides which faults from before a reboot count neither for nor against a change.

A fault is old if it appeared at rest, in a boot that had been sound, and the node still worked.
One that came with a boot is never old: each node that reboots next may get it too.
`known_losses` decides which of those stop no update.
"""

from collections.abc import Collection
from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.baseline.line_patterns import line_matches_any_pattern
from trialboot.core.checks.network.active_proof import TARGETS
from trialboot.core.checks.network.baseline_comparison import ComparisonContext
from trialboot.core.checks.network.pings import PingGroup, baseline_names_of_ping_groups
from trialboot.core.checks.optional_baseline_items import list_optional_network_items
from trialboot.core.verdict import NOT_TRIED, Check, CheckAnswer, Verdict, names_of_broken_items

_BROKEN_BEFORE: Final = "it was broken before the reboot"
_FILTERED: Final = baseline_names_of_ping_groups(
    *(one for one in PingGroup if one is not PingGroup.API)
)
"""Pings that a firewall or a policy may drop while applications work."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PreexistingFaults:
    """What was broken at the last verdict of a boot that had been sound."""

    STORED_AS: ClassVar[str] = "OldFaults"

    boot: str
    subjects: tuple[str, ...]
    """Subjects of the baseline, and targets of the active proof."""


def find_preexisting_faults(verdict: Verdict, case: ComparisonContext) -> frozenset[str] | None:
    """Return the broken subjects that a later trial leaves out; None if the node does not work.

    A node needs its uplink, all that its CNI makes, and all that the operator demands. An oops
    ends with its boot, and the operator's targets are left out one by one.
    """
    filtered = (one for one in _FILTERED if not line_matches_any_pattern(one, case.pinned))
    spare = list_optional_network_items(case).union(filtered)
    broken = names_of_broken_items(verdict.checks) - {TARGETS}
    broken -= {one.subject for one in case.baseline.kernel_health}
    return None if broken - spare else frozenset(broken)


def mark_items_as_not_tested(check: Check, subjects: Collection[str], why: str = "") -> Check:
    """Return the check with these subjects as not tried. It passes if no other one is broken."""
    left_out = [subject for subject in check.broken if subject in subjects]
    if not left_out:
        return check
    why = why or _BROKEN_BEFORE
    check = replace(
        check,
        broken=tuple(subject for subject in check.broken if subject not in subjects),
        untried=(*check.untried, *(f"{NOT_TRIED}{one}, because {why}" for one in left_out)),
    )
    return check if check.broken else replace(check, answer=CheckAnswer.PASS, reasons=())
