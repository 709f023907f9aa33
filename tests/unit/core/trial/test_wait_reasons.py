"""`status`, the metrics, the plugin and `may-reboot` name the same reason first."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.samples import (
    AT,
    BACK,
    RECOVERED,
    REFUSED,
    STEADY,
    STRANDED,
    TRYING,
    WAITING,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.may_reboot import RebootFacts, list_reboot_holds
from trialboot.core.rollout.reboot_holds import REBOOT_HOLDS, classify_reasons_against_reboot
from trialboot.core.status_enums import RebootRefusal
from trialboot.core.trial.queries.next_reboot import find_held_back_reason, why_change_held_back
from trialboot.core.trial.queries.pending_update import PendingUpdateReason, track_pending_update
from trialboot.core.trial.queries.wait_reasons import (
    WaitKind,
    WaitReason,
)
from trialboot.core.trial.queries.wait_sentences import describe_reason_against_reboot
from trialboot.core.trial.state_types import Hold

HOLD = Hold(at=AT, why="freeze")


@pytest.mark.parametrize(
    ("trial", "kind", "label", "refusal"),
    [
        (
            replace(STRANDED, hold=HOLD),
            WaitKind.STRANDED,
            PendingUpdateReason.STRANDED,
            RebootRefusal.OTHER,
        ),
        (
            replace(TRYING, hold=HOLD),
            WaitKind.TRIAL,
            PendingUpdateReason.TRIAL,
            RebootRefusal.OTHER,
        ),
        (
            replace(BACK, hold=HOLD),
            WaitKind.ROLLBACK,
            PendingUpdateReason.TRIAL,
            RebootRefusal.OTHER,
        ),
        (
            replace(RECOVERED, hold=HOLD),
            WaitKind.HOLD,
            PendingUpdateReason.HOLD,
            RebootRefusal.HELD_BACK,
        ),
        (
            replace(RECOVERED, refused=REFUSED),
            WaitKind.FAILED,
            PendingUpdateReason.FAILED,
            RebootRefusal.HELD_BACK,
        ),
        (
            replace(STEADY, refused=REFUSED),
            WaitKind.REFUSED,
            PendingUpdateReason.REFUSED,
            RebootRefusal.HELD_BACK,
        ),
    ],
)
def test_all_answers_begin_with_the_same_reason(trial, kind, label, refusal):
    against = list_reboot_holds(
        RebootFacts(at="", mode="observe", trial=trial, next_boot=NEXT_BOOT)
    )
    assert against[0].kind is find_held_back_reason(trial, NEXT_BOOT).kind
    assert (against[0].kind, track_pending_update(None, trial, NEXT_BOOT).reason) == (kind, label)
    assert classify_reasons_against_reboot(against) is refusal
    # Programs written against 0.7.0 compare the two sentences.
    is_same = describe_reason_against_reboot(against[0]) == why_change_held_back(trial, NEXT_BOOT)
    assert is_same is (refusal is RebootRefusal.HELD_BACK)


@pytest.mark.parametrize(
    ("kinds", "refusal"),
    [
        ((), RebootRefusal.NONE),
        ((WaitKind.UPDATE_UNKNOWN,), RebootRefusal.HELD_BACK),
        ((WaitKind.FLEET,), RebootRefusal.HELD_BACK),
        ((WaitKind.TURN,), RebootRefusal.TURN),
        ((WaitKind.HOLD, WaitKind.TURN), RebootRefusal.TURN),
        ((WaitKind.NO_FALLBACK,), RebootRefusal.OTHER),
        ((WaitKind.NO_SNAPSHOT, WaitKind.TURN), RebootRefusal.OTHER),
        ((WaitKind.PACKAGE_RUN, WaitKind.FLEET), RebootRefusal.OTHER),
    ],
)
def test_refusal_follows_from_the_kinds_and_not_from_the_words(kinds, refusal):
    assert (
        classify_reasons_against_reboot([WaitReason(kind, "the same words") for kind in kinds])
        is refusal
    )


@pytest.mark.parametrize("kind", WaitKind)
def test_each_kind_has_a_sentence(kind):
    has_failed = kind in {WaitKind.SECOND_TRIAL, WaitKind.RECALLED, WaitKind.FAILED}
    failure = RECOVERED.condemned[0] if has_failed else None
    assert describe_reason_against_reboot(
        WaitReason(kind, "a detail with {braces}", "6.1-new", failure=failure)
    )


def test_armed_candidate_waits_for_the_fleet_even_if_the_next_boot_is_unknown():
    next_boot = replace(NEXT_BOOT, wanted=Unknown("no menu"))
    reason = find_held_back_reason(WAITING, next_boot, no_permission="b goes first")
    assert reason == WaitReason(WaitKind.FLEET, "b goes first")


@pytest.mark.parametrize("kind", WaitKind)
def test_each_kind_is_in_one_row_of_the_holds(kind):
    assert [kind in hold.kinds for hold in REBOOT_HOLDS].count(True) == 1


@pytest.mark.parametrize("hold", REBOOT_HOLDS, ids=lambda hold: hold.name)
def test_each_hold_says_what_ends_it_and_names_an_alert_that_exists(hold):
    rules = (
        Path(__file__).parents[4] / "packaging/cluster/prometheus/trialboot.rules.yml"
    ).read_text()
    assert all((hold.meaning, hold.ends_with, hold.overruled_by))
    assert all(f"- alert: {name}\n" in rules for name in hold.alert.split(", "))
