"""The ordered steps that bring a stored value up to date, in memory and on plain JSON.

A file names the number of steps that it has had as `schema`. Those of 0.11.0 and older name none.
A released step never changes, and none renames a key. After a downgrade a value gets all steps
again, so each leaves alone what is up to date.
"""

import re
from collections.abc import Callable, Iterator
from typing import Any, Final, TypeAlias

from trialboot.core.failure_cause import KERNEL_REPORTS, sort_cause_first
from trialboot.core.migrations.unmasked_sentences import mask_older_sentences
from trialboot.core.record_codec import parse_record
from trialboot.core.status_enums import short_fingerprint
from trialboot.core.trial.timeline_tags import TimelineTag

_Object: TypeAlias = dict[str, Any]
_TAGS: Final = {str(tag): tag for tag in TimelineTag} | {"condemned": TimelineTag.FAILED}
_BY_VERIFIER: Final = (
    r"load test: \S.* is refused by |the kernel (?:refused|keeps refusing) "
    r".*(?:load program:|BPF program|[Vv]erifier|is not a scalar)"
)
_UNUSED_KEYS: Final = {
    "Asked": ("lacks_budget", "recall", "package_finding"),  # the next poll repeats its orders
    "Check": ("is_runtime_only",),
    "Entry": ("blamed_before",),
    "Leave": ("is_for_broken_nodes",),
    "PackageFailure": ("likely",),
    "PackageResults": ("passed_turn", "sound_since"),  # see `OlderTurnProgress`
    "Trial": ("cures",),
}


def _find_objects(value: Any, *kinds: str) -> Iterator[_Object]:
    """Yield the objects of these stored classes, wherever they are in a value."""
    if isinstance(value, dict):
        if value.get("is") in kinds:
            yield value
        value = list(value.values())
    for item in value if isinstance(value, list) else ():
        if isinstance(item, dict | list):
            yield from _find_objects(item, *kinds)


def read_tag(text: object) -> TimelineTag:
    """Return the tag with which a text begins."""
    tag = _TAGS.get(str(text).partition(": ")[0], TimelineTag.NONE)
    is_by_hand = tag is TimelineTag.BLESSED and "by the operator" in str(text)  # up to 0.6.0
    return TimelineTag.BLESSED_BY_HAND if is_by_hand else tag


def _add_tags(value: Any) -> None:
    """Up to 0.7.0, what had happened was only in the beginning of a sentence."""
    for entry in _find_objects(value, "Moment"):
        if "text" in entry:  # `core.moment.Moment` has the same name
            entry.setdefault("tag", read_tag(entry["text"]).value)
    for failure in _find_objects(value, "Condemned", "PastBoot"):
        tag = read_tag(failure.get("why"))
        failure.setdefault("by_operator", tag is TimelineTag.ROLLED_BACK_BY_HAND)
    for boot in _find_objects(value, "PastBoot"):
        boot.setdefault("is_shared", read_tag(boot.get("why")) is TimelineTag.SAME_FAULT)


def _add_refusals_by_verifier(value: Any) -> None:
    """Up to 0.7.0, only the findings said that the eBPF verifier was the cause."""
    for found in _find_objects(value, "Condemned", "Verdict"):
        findings = map(str, (*found.get("reasons", ()), *found.get("evidence", ())))
        causes = (x for x in sort_cause_first(findings) if not x.startswith(KERNEL_REPORTS))
        found.setdefault("refused_by_verifier", bool(re.match(_BY_VERIFIER, next(causes, ""))))


def _add_times_of_arming(value: Any) -> None:
    """Up to 0.7.0 only the timeline had it. If that line is gone, the oldest stands in for it."""
    for trial in _find_objects(value, "Trial"):
        if "armed_at" not in trial and trial.get("candidate") and trial.get("story"):
            from trialboot.core.boot_set import BootSet  # noqa: PLC0415  «status» needs no hashlib

            boot_set = parse_record(BootSet, trial["candidate"]["boot_set"], "candidate")
            digits = short_fingerprint(boot_set.fingerprint)
            times = (entry["at"] for entry in reversed(trial["story"]) if digits in entry["text"])
            trial["armed_at"] = next(times, trial["story"][0]["at"])


def _mark_earlier_verdicts(value: Any) -> None:
    """Keep an upgrade from cordoning a node, or blaming its own package run, for an old fault."""
    for trial in _find_objects(value, "Trial"):
        is_out = trial.get("broken") or trial.get("cordon")
        trial.setdefault("is_left_in_service", bool(trial.get("judged") and not is_out))
    for results in _find_objects(value, "PackageResults"):
        results.setdefault("last_judged_by", "0.10.0" if "first_verdict" in results else "0.9.0")


def _drop_unused_keys(value: Any) -> None:
    for found in _find_objects(value, *_UNUSED_KEYS):
        for key in _UNUSED_KEYS[found["is"]]:
            found.pop(key, None)


_STEPS: Final[tuple[Callable[[Any], None], ...]] = (
    _add_tags,
    _add_refusals_by_verifier,
    _add_times_of_arming,
    _mark_earlier_verdicts,
    _drop_unused_keys,
)
SCHEMA: Final = len(_STEPS)


def migrate(value: Any, schema: Any = 0) -> Any:
    """Apply the steps that a value lacks, and return it. Raises `ValueError` if it is damaged."""
    try:
        for step in _STEPS[schema:]:
            step(value)
    except (LookupError, TypeError) as error:
        raise ValueError(f"an older record is damaged: {error!r}") from error
    return value


def migrate_record(record: _Object, kind: object) -> Any:
    """Return the value in a record's file. A class with `IS_OLDER_FORM` gets it as it is stored.

    Bundles have always been masked as a whole, so only records need their sentences masked.
    """
    if getattr(kind, "IS_OLDER_FORM", False):
        return record["value"]
    if "schema" in record:
        return migrate(record["value"], record["schema"])
    return migrate(mask_older_sentences(record["value"]))
