"""Each step derives what an earlier release did not store, and leaves the rest alone."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import NEW, STEADY, WAITING, condemned
from trialboot.core.migrations.steps import SCHEMA, migrate, migrate_record
from trialboot.core.moment import Moment
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.status_enums import short_fingerprint
from trialboot.core.trial.state import Trial, with_timeline_entry
from trialboot.core.trial.state_types import Failure, TimelineEntry
from trialboot.core.trial.timeline_tags import TimelineTag
from trialboot.core.verdict import Verdict
from trialboot.features.history.rules.boots import PastBoot
from trialboot.package_rollout.failures.migrations import OlderTurnProgress

ARMING = f"armed: a kernel ({short_fingerprint(NEW.boot_set.fingerprint)})"


def load(kind, stored):
    return parse_record(kind, migrate(stored))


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
    assert load(Trial, without("armed_at", trial)).armed_at == armed_at


def test_time_of_arming_outlasts_the_timeline():
    trial = flat_replace(WAITING, armed_at="0")
    for day in range(1, 31):
        trial = with_timeline_entry(trial, str(day), ARMING)
    assert load(Trial, to_json_value(trial)).armed_at == "0"


def test_damaged_older_record_names_its_fault():
    with pytest.raises(ValueError, match=r"^record\.cordon: bool expected"):
        load(Trial, {**without("armed_at", WAITING), "cordon": 1})


def test_only_an_older_entry_gets_its_tag_from_its_text():
    entry = TimelineEntry(at="0", boot=WAITING.boot, text=ARMING)
    assert load(TimelineEntry, without("tag", entry)).tag is TimelineTag.ARMED
    assert load(TimelineEntry, to_json_value(entry)) == entry


@pytest.mark.parametrize(
    ("why", "by_operator"), [("rolled back by the operator: slow", True), ("bad", False)]
)
def test_older_failure_says_whether_the_operator_rolled_back(why, by_operator):
    stored = without("by_operator", replace(condemned(NEW), why=why))
    assert load(Failure, stored).by_operator is by_operator


@pytest.mark.parametrize(
    ("findings", "expected"),
    [
        (["link a is gone", "the kernel refused cilium-agent: load program: EINVAL"], True),
        (["load test: a.o: program p is refused by 7.2 (E2BIG), 6.12 accepted it"], True),
        (["the kernel refused kube-proxy: Extension MARK revision 0 not supported"], False),
        (["the kernel refused a: load program: x", "the kernel reports: ice: bad file"], True),
        (["link a is gone", "load test: 7.2 refuses «a probe» (EINVAL), 6.12 accepted it"], False),
        ([], False),
    ],
)
def test_older_records_get_the_verifiers_refusal_from_their_findings(findings, expected):
    verdict = {
        "is": "Verdict",
        "outcome": "worse",
        "reasons": findings[:1],
        "evidence": findings[1:],
    }
    failed = {
        "is": "Condemned",
        "fingerprint": "f",
        "release": "7.2",
        "why": "",
        "at": "",
        "reasons": findings,
    }
    assert load(Verdict, verdict).refused_by_verifier is expected
    assert load(Failure, failed).refused_by_verifier is expected
    stored = {**failed, "refused_by_verifier": not expected}
    assert load(Failure, stored).refused_by_verifier is not expected


@pytest.mark.parametrize(
    ("why", "facts"),
    [
        ("rolled back by the operator: slow", (True, False)),
        ("the known-good had the same fault: no DNS", (False, True)),
        ("it never came up", (False, False)),
    ],
)
def test_older_boot_gets_its_facts_from_its_reason(why, facts):
    boot = load(
        PastBoot,
        {"is": "PastBoot", "boot": "b", "at": "", "release": "6", "end": "blessed", "why": why},
    )
    assert (boot.by_operator, boot.is_shared) == facts


def test_other_class_of_the_same_name_gets_no_tag():
    moment = Moment(at="0", boot="b", uptime=1.0)
    assert load(Moment, to_json_value(moment)) == moment


@pytest.mark.parametrize(
    ("stored", "release"),
    [({}, "0.9.0"), ({"first_verdict": ""}, "0.10.0"), ({"last_judged_by": ""}, "")],
)
def test_package_results_say_which_release_has_judged_last(stored, release):
    assert migrate({"is": "PackageResults", **stored})["last_judged_by"] == release


def test_unused_key_is_dropped_only_from_its_own_class():
    stored = [{"is": "Trial", "cures": [{"is": "Cure"}]}, {"is": "Other", "cures": []}]
    assert ["cures" in each for each in migrate(stored)] == [False, True]


def test_record_gets_only_the_steps_that_it_lacks():
    def stored(**more):
        return {"value": {"is": "Check", "is_runtime_only": True, "why": "a.password=b"}, **more}

    assert migrate_record(stored(), dict) == {"is": "Check", "why": "a.password=***"}
    assert migrate_record(stored(schema=SCHEMA - 1), dict) == {
        "is": "Check",
        "why": "a.password=b",
    }
    assert migrate_record(stored(schema=SCHEMA), dict) == stored()["value"]
    assert migrate_record(stored(), OlderTurnProgress) == stored()["value"]


@pytest.mark.parametrize(
    ("value", "schema"), [({"is": "Trial", "candidate": {"a": 1}, "story": [1]}, 0), ({}, "one")]
)
def test_damage_that_a_step_meets_is_reported_as_any_other(value, schema):
    with pytest.raises(ValueError, match="an older record is damaged"):
        migrate(value, schema)
