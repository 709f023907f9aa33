"""Defines the tags with which timeline entries and the reasons of failures begin.

A record has such a text as `TAG: DETAILS`. The tag is not a field of its own, because an older
release sets a record with an unknown field aside.
"""

from typing import Final

from trialboot.core.language import Word


class TimelineTag(Word):
    """What has happened. Records store these values: never change one."""

    ARMED = "armed"
    WITHDRAWN = "no longer armed"
    POSTPONED = "not armed yet"
    TRIAL = "trial"
    UNSURE = "unsure"
    BLESSED = "blessed"
    BLESSED_BY_HAND = "blessed by hand"
    FAILED = "failed"
    RECOVERED = "recovered"
    STRANDED = "stranded"
    RETRY = "retry"
    ALLOW = "allow"
    GO_ALONE = "go-alone"
    DRILL = "drill"
    ROLLED_BACK_BY_HAND = "rolled back by the operator"
    SAME_FAULT = "the known-good had the same fault"

    def with_details(self, details: str) -> str:
        """Return the text that a record stores."""
        return f"{self}: {details}"


BLESSINGS: Final = frozenset({TimelineTag.BLESSED, TimelineTag.BLESSED_BY_HAND})
_BY_VALUE: Final = {str(tag): tag for tag in TimelineTag} | {"condemned": TimelineTag.FAILED}
"""Also has the tag that older releases wrote for a failure."""


def read_tag(text: str) -> TimelineTag | None:
    """Return the tag of a stored text; None if it has none."""
    tag = _BY_VALUE.get(text.partition(": ")[0])
    if tag is TimelineTag.BLESSED and "by the operator" in text:  # releases up to 0.6.0
        return TimelineTag.BLESSED_BY_HAND
    return tag
