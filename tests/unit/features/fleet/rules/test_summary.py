"""The summary that a node publishes on its Node: its content, its labels and its annotation."""

import json
import re
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.outlooks import HELD, OUTLOOK
from tests.unit.features.fleet.rules.nodes import BLESSED, CRASHED, RECALLED, RECOVERED, WAITING
from tests.unit.features.fleet.rules.samples import NEW, at
from trialboot.core.facts import Unknown
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.values import Moment, Trial
from trialboot.core.words import Phase
from trialboot.features.fleet.rules.summary import (
    NodeSummary,
    label_value,
    labels_of,
    parse_summary,
    summary_of,
    summary_text,
)

CHANGED = replace(OUTLOOK, parts=NEW.parts, like=NEW.like)
LABEL_VALUE = re.compile(r"(([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?")


@pytest.mark.parametrize(
    ("trial", "outlook", "labels"),
    [
        (WAITING, CHANGED, ["armed", "6.1-good", "6.1-new"]),
        (WAITING, None, ["armed", "6.1-good", "6.1-new"]),
        (HELD, CHANGED, ["steady", "6.1-good", "6.1-new"]),
        (trials.TRYING, CHANGED, ["trial", "6.1-good", ""]),
        (trials.BACK, CHANGED, ["failed", "6.1-good", ""]),
        (RECOVERED, CHANGED, ["recovered", "6.1-good", ""]),
        (BLESSED, CHANGED, ["steady", "6.1-new", ""]),
        (trials.STEADY, replace(CHANGED, wanted=Unknown("no menu")), ["steady", "6.1-good", ""]),
        (trials.STEADY, replace(CHANGED, changes=()), ["steady", "6.1-good", ""]),
        (replace(trials.STEADY, pinned=False), CHANGED, ["steady", "", ""]),
    ],
)
def test_labels(trial: Trial, outlook: Outlook | None, labels: list[str]) -> None:
    assert [*labels_of(summary_of(trial, outlook)).values()] == labels


def test_without_a_summary_all_labels_are_empty() -> None:
    assert labels_of(None) == dict.fromkeys(labels_of(NodeSummary()), "")


def test_armed_node_gives_all_that_the_board_rules_need() -> None:
    trial = replace(WAITING, story=(Moment(at=at(5), boot=WAITING.boot, text="armed"),))
    summary = summary_of(trial, CHANGED, late=60.0)
    assert (summary.candidate, summary.since, summary.late) == (NEW, at(5), 60)
    assert (summary.held, summary.alone) == ("", False)
    assert parse_summary(summary_text(summary)) == summary


def test_parts_of_a_newer_change_are_not_given_for_the_candidate() -> None:
    assert summary_of(WAITING, replace(CHANGED, wanted=trials.OTHER)).parts == ()


def test_reasons_that_the_board_does_not_know() -> None:
    assert summary_of(HELD, CHANGED).held == "the operator holds it (freeze)"
    assert summary_of(WAITING, CHANGED, in_vain="in vain").held == "in vain"
    assert summary_of(WAITING, CHANGED, has_lock=True).alone
    exempt = replace(WAITING, alone=trials.NEW.boot_set.fingerprint)
    summary = summary_of(exempt, CHANGED, in_vain="in vain")
    assert (summary.held, summary.alone) == ("", True)
    assert summary_of(RECOVERED, CHANGED).failure == "bad"
    assert summary_of(CRASHED, CHANGED).failure
    assert summary_of(RECALLED, CHANGED).returns


def test_token_changes_with_each_failure_crash_and_retry_only() -> None:
    again = replace(RECOVERED, forgiven_at=at(1))
    tokens = [summary_of(trial, None).token for trial in (BLESSED, CRASHED, RECOVERED, again)]
    assert len(set(tokens)) == len(tokens)
    assert summary_of(trials.STRANDED, CHANGED).token == summary_of(RECOVERED, None).token


@pytest.mark.parametrize(
    ("release", "value"),
    [
        ("6.12.57+deb13-cloud-amd64", "6.12.57_deb13-cloud-amd64"),
        ("5.14.0-503.40.1.el9_5.x86_64+rt", "5.14.0-503.40.1.el9_5.x86_64_rt"),
        ("6.6.51-v8+", "6.6.51-v8"),
        ("6" * 62 + "-x", "6" * 62),
    ],
)
def test_release_as_label_value(release: str, value: str) -> None:
    assert label_value(release) == value


@given(st.text())
def test_any_release_gives_a_valid_label_value(release: str) -> None:
    assert LABEL_VALUE.fullmatch(label_value(release))


@pytest.mark.parametrize("text", ["", "[]", "7", "{}", '{"phase": "later"}'])
def test_text_that_is_no_summary(text: str) -> None:
    assert parse_summary(text) is None


def test_unknown_keys_and_wrong_types_are_ignored() -> None:
    found = {"phase": "armed", "new": 1, "late": "x", "parts": [1], "since": "now", "waits": True}
    assert parse_summary(json.dumps(found)) == NodeSummary(phase=Phase.ARMED, waits=True)
