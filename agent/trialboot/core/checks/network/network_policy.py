"""Checks that NetworkPolicy is still enforced. Its loss breaks no connection, so no ping shows it.

k3s only warns, and runs on, if its policy controller cannot start. The agents of other CNIs are
not ready without their rules or programs.
"""

from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.network.baseline_comparison import (
    ComparisonContext,
    split_failures_and_notes,
)
from trialboot.core.verdict import Check, make_check

_AT_REST: Final = "they were there earlier in this boot"


def check_network_policy(case: ComparisonContext, enforcers: tuple[str, ...] | Unknown) -> Check:
    """Check that each expected controller has its rules. At rest it may have been turned off."""
    if isinstance(enforcers, Unknown):
        return make_check(CheckName.POLICY, undecided=[f"network policy: {enforcers.why}"])
    lost = (
        (
            one,
            f"NetworkPolicy is not enforced, it was before: the rules of {one.name} are gone",
            "" if case.on_trial else _AT_REST,
        )
        for one in case.baseline.policies
        if one.name not in enforcers
    )
    return make_check(CheckName.POLICY, *split_failures_and_notes(case, lost))
