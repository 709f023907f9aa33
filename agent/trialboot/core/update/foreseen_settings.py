"""Finds the setting whose loss `next` had foreseen, and which a verdict then misses."""

import re
from collections.abc import Sequence

from trialboot.core.update.next_boot_change import NOT_SET, Change
from trialboot.core.verdict import Verdict


def select_settings_named_by_verdict(
    foreseen: Sequence[Change], verdict: Verdict | None
) -> list[Change]:
    """Return the settings that were to lose their value, and whose loss a verdict names."""
    findings = " ".join((*verdict.reasons, *verdict.evidence)) if verdict else ""
    words = set(re.findall(r"[\w.-]+", findings))
    return [x for x in foreseen if x.before != NOT_SET and x.subject.split(" ")[-1] in words]
