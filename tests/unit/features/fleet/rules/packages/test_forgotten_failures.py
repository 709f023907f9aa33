"""A failure that a reboot has erased from a node's records stays on the board."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.samples import HERE, STEADY
from tests.unit.features.fleet.rules.package_polls import (
    FAILURE,
    HEALTHY,
    NOW,
    failed,
    fleet,
    poll,
    this,
    with_failures,
)
from tests.unit.features.fleet.rules.samples import NEW, at
from trialboot.core.rollout.board import LastTakenTurn
from trialboot.core.rollout.board_entries import PackagesFailed, list_reports
from trialboot.features.fleet.rules.entries.board_entry import build_entry_for_permitted_trial
from trialboot.features.fleet.rules.polls.poll_state import has_own_entry_changed
from trialboot.package_rollout.failures.package_results import PackageFacts

NOTHING = PackageFacts()
NODE = this(NOTHING).node
REPORT = replace(failed(NODE), is_unhealthy=True)
RETRIED = replace(HEALTHY, forgiven_at=at(1))
"""Its clock was set back."""


def list_failures(entry):
    return [each for each in list_reports(entry) if isinstance(each, PackagesFailed)]


def poll_after_boot(report=REPORT, facts=NOTHING, trial=STEADY, **more):
    return poll(fleet(report), facts, trial, **{"last_poll_boot": "another", **more})


def poll_again(before, facts=NOTHING, trial=HEALTHY):
    state = before.poll_state
    known = {"last": state.entry, "last_poll_boot": state.boot, "forgotten": state.forgotten}
    return poll(fleet(before.entry), facts, trial, **known)


def test_report_stays_as_it_is_until_the_node_is_sound_and_then_still_stops():
    first = poll_after_boot()
    assert list_failures(first.entry) == [REPORT]
    assert list_failures(poll_again(poll_again(first)).entry) == [failed(NODE)]


@pytest.mark.parametrize(
    "more",
    [{"last": REPORT}, {"last_poll_boot": HERE}, {"last_poll_boot": ""}],
    ids=["the node has withdrawn it", "a restored board has it", "a new installation"],
)
def test_report_that_no_reboot_has_erased_is_withdrawn(more):
    assert list_failures(poll_after_boot(**more).entry) == []


@pytest.mark.parametrize(("blamed", "count"), [((), 1), (("digest",), 0)])
def test_weak_evidence_becomes_inconclusive_once_the_node_is_sound(blamed, count):
    report = replace(REPORT, failing=("digest",), blamed=blamed, applications=True)
    (kept,) = list_failures(poll_after_boot(report, trial=HEALTHY).entry)
    assert (kept.inconclusive_count, kept.is_unhealthy) == (count, False)


@pytest.mark.parametrize(
    ("count", "found", "minutes"),
    [
        (0, {}, [15]),
        (1, {"in_doubt": True}, [15]),
        (0, {"in_doubt": True}, [15, 5]),
        (0, {"suspects": ("curl@2",)}, [15, 5]),
        (0, {"at": at(5), "in_doubt": True}, [5]),
    ],
)
def test_failure_that_is_found_again_counts_once(count, found, minutes):
    facts = with_failures(NOTHING, replace(FAILURE, **{"at": at(15), **found}))
    result = poll_again(poll_after_boot(failed(NODE, count)), facts)
    assert [each.at for each in list_failures(result.entry)] == list(map(at, minutes))


def test_retry_starts_a_poll_that_withdraws_it():
    first = poll_after_boot()
    for trial, has_changed in ((HEALTHY, False), (RETRIED, True)):
        assert (
            has_own_entry_changed(first.poll_state, this(NOTHING, trial), now=NOW) is has_changed
        )
    assert list_failures(poll_again(first, trial=RETRIED).entry) == []


def test_earlier_retry_does_not_withdraw_it():
    assert list_failures(poll_again(poll_after_boot(trial=RETRIED), trial=RETRIED).entry)


def test_entry_for_a_trial_keeps_it():
    facts = this(NOTHING, forgotten=poll_after_boot().poll_state.forgotten)
    turn = LastTakenTurn(fingerprint=HEALTHY.known_good.fingerprint, update=NEW, at=NOW)
    assert list_failures(build_entry_for_permitted_trial(fleet(REPORT), facts, turn)) == [REPORT]
