"""Facts that releases up to 0.7.0 only have in sentences are derived when a record is read."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import NEW, STEADY, WAITING, condemned
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.status_enums import short_fingerprint
from trialboot.core.trial.state import Trial, with_timeline_entry
from trialboot.core.trial.state_types import Failure, TimelineEntry
from trialboot.core.trial.timeline_tags import TimelineTag

ARMING = f"armed: a kernel ({short_fingerprint(NEW.boot_set.fingerprint)})"


def without(key, value):
    return {name: each for name, each in to_json_value(value).items() if name != key}


@pytest.mark.parametrize(
    ("trial", "texts", "armed_at"),
    [
        (WAITING, ("armed: another", ARMING, "set again"), "1"),
        (WAITING, ("set again", "set again"), "0"),
        (WAITING, (), ""),
        (STEADY, (ARMING,), ""),
    ],
)
def test_time_of_arming_is_taken_from_an_older_timeline(trial, texts, armed_at):
    for at, text in enumerate(texts):
        trial = with_timeline_entry(trial, str(at), text)
    assert parse_record(Trial, without("armed_at", trial)).armed_at == armed_at


def test_time_of_arming_outlasts_the_timeline():
    trial = flat_replace(WAITING, armed_at="0")
    for day in range(1, 31):
        trial = with_timeline_entry(trial, str(day), ARMING)
    assert parse_record(Trial, to_json_value(trial)).armed_at == "0"


def test_damaged_older_record_names_its_fault():
    with pytest.raises(ValueError, match=r"^record\.cordon: bool expected"):
        parse_record(Trial, {**without("armed_at", WAITING), "cordon": 1})


def test_only_an_older_entry_gets_its_tag_from_its_text():
    entry = TimelineEntry(at="0", boot=WAITING.boot, text=ARMING)
    assert parse_record(TimelineEntry, without("tag", entry)).tag is TimelineTag.ARMED
    assert parse_record(TimelineEntry, to_json_value(entry)) == entry


@pytest.mark.parametrize(
    ("why", "by_operator"), [("rolled back by the operator: slow", True), ("bad", False)]
)
def test_older_failure_says_whether_the_operator_rolled_back(why, by_operator):
    stored = without("by_operator", replace(condemned(NEW), why=why))
    assert parse_record(Failure, stored).by_operator is by_operator
