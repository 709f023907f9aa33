"""The summary that a node publishes on its Node: its content, its labels and its annotation."""

import json
import re
from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.faults import worse_by
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import HELD, NEXT_BOOT
from tests.unit.features.fleet.rules.answers import GO
from tests.unit.features.fleet.rules.clusters import LEAVES_OUT
from tests.unit.features.fleet.rules.nodes import BLESSED, CRASHED, RECALLED, RECOVERED, WAITING
from tests.unit.features.fleet.rules.samples import NEW, at
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import PackageWait
from trialboot.core.status_enums import Phase
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.overview.node_summary import (
    NodeSummary,
    build_node_labels,
    build_node_summary,
    format_summary_annotation,
    kernel_release_to_label_value,
    parse_summary,
)
from trialboot.package_rollout.stops.waiting_packages import WaitingPackages

CHANGED = replace(NEXT_BOOT, parts=NEW.parts, node_group=NEW.node_group)
LABEL_VALUE = re.compile(r"(([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?")


@pytest.mark.parametrize(
    ("trial", "next_boot", "labels"),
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
        (flat_replace(trials.STEADY, pinned=False), CHANGED, ["steady", "", ""]),
    ],
)
def test_node_labels_show_phase_known_good_and_pending_release(
    trial: Trial, next_boot: NextBoot | None, labels: list[str]
) -> None:
    assert [*build_node_labels(build_node_summary(trial, next_boot)).values()] == labels


def test_without_a_summary_all_labels_are_empty() -> None:
    assert build_node_labels(None) == dict.fromkeys(build_node_labels(NodeSummary()), "")


def test_summary_of_armed_node_includes_fields_needed_to_decide_permission() -> None:
    trial = flat_replace(WAITING, armed_at=at(5))
    summary = build_node_summary(trial, CHANGED, late=60.0)
    assert (summary.update, summary.since, summary.late) == (NEW, at(5), 60)
    assert (summary.held, summary.alone) == ("", False)
    assert parse_summary(format_summary_annotation(summary)) == summary


@pytest.mark.parametrize(
    ("waits", "held"),
    [
        ({}, ""),
        ({"storage_waits": "the last replica"}, "the last replica"),
        ({"package_wait": PackageWait(why="it failed", package="systemd")}, "it failed"),
    ],
)
def test_summary_names_the_holds_that_only_the_node_can_see(waits, held):
    assert build_node_summary(WAITING, CHANGED, asked=replace(GO, **waits)).held == held


def test_summary_omits_parts_if_wanted_boot_set_is_not_the_candidate() -> None:
    assert build_node_summary(WAITING, replace(CHANGED, wanted=trials.OTHER)).parts == ()


def test_summary_includes_local_holds_exemptions_and_failures() -> None:
    assert build_node_summary(HELD, CHANGED).held == "the operator holds it (freeze)"
    assert build_node_summary(WAITING, CHANGED, why_no_more_reboots="in vain").held == "in vain"
    assert build_node_summary(WAITING, CHANGED, has_lock=True).alone
    exempt = flat_replace(WAITING, alone=trials.NEW.boot_set.fingerprint)
    summary = build_node_summary(exempt, CHANGED, why_no_more_reboots="in vain")
    assert (summary.held, summary.alone) == ("", True)
    assert build_node_summary(RECOVERED, CHANGED).failure == "bad"
    assert build_node_summary(CRASHED, CHANGED).failure
    assert build_node_summary(RECALLED, CHANGED).returns


def test_token_for_retry_requests_changes_only_on_failure_crash_or_retry() -> None:
    again = replace(RECOVERED, forgiven_at=at(1))
    tokens = [
        build_node_summary(trial, None).token for trial in (BLESSED, CRASHED, RECOVERED, again)
    ]
    assert len(set(tokens)) == len(tokens)
    assert (
        build_node_summary(trials.STRANDED, CHANGED).token
        == build_node_summary(RECOVERED, None).token
    )


@pytest.mark.parametrize(
    ("release", "value"),
    [
        ("6.12.57+deb13-cloud-amd64", "6.12.57_deb13-cloud-amd64"),
        ("5.14.0-503.40.1.el9_5.x86_64+rt", "5.14.0-503.40.1.el9_5.x86_64_rt"),
        ("6.6.51-v8+", "6.6.51-v8"),
        ("6" * 62 + "-x", "6" * 62),
    ],
)
def test_kernel_release_is_sanitized_and_truncated_for_label(release: str, value: str) -> None:
    assert kernel_release_to_label_value(release) == value


@given(st.text())
def test_any_release_gives_a_valid_label_value(release: str) -> None:
    assert LABEL_VALUE.fullmatch(kernel_release_to_label_value(release))


@pytest.mark.parametrize("text", ["", "[]", "7", "{}", '{"phase": "later"}'])
def test_invalid_summary_text_is_parsed_as_none(text: str) -> None:
    assert parse_summary(text) is None


def test_unknown_keys_and_wrong_types_are_ignored() -> None:
    found = {"phase": "armed", "new": 1, "late": "x", "parts": [1], "since": "now", "waits": True}
    assert parse_summary(json.dumps(found)) == NodeSummary(phase=Phase.ARMED, waits=True)


@pytest.mark.parametrize(
    ("left_out", "is_stopped", "shown"), [(1, False, "a replica"), (1, True, ""), (0, False, "")]
)
def test_summary_says_why_the_rest_of_an_upgrade_waits(left_out, is_stopped, shown):
    asked = replace(GO, upgrade_wait=PackageWait("a replica", "curl", is_stopped))
    waiting = WaitingPackages(packages=LEAVES_OUT.waiting[:left_out])
    summary = build_node_summary(trials.STEADY, None, asked=asked, waiting=waiting)
    assert summary.rest_waits == shown


@pytest.mark.parametrize(
    ("trial", "losses"), [(trials.STEADY, ("link: v7",)), (trials.TRYING, ())]
)
def test_summary_names_the_harmless_losses_of_a_node_at_rest(trial, losses):
    verdict = worse_by("link: v7", "route: 10.7.0.0/24 dev v7 table 254")
    trial = replace(trial, judged=replace(verdict, is_mere_loss=True))
    text = format_summary_annotation(build_node_summary(trial, None))
    assert parse_summary(text).losses == losses
