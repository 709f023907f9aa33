"""The pin worker sets a one-shot at once, lets it wait for permission, or leaves another's."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.pinned_trials import (
    DRILLING,
    GUARDED,
    OLDER,
    ONCE_NEW,
    ONCE_OLD,
    ONCE_UNKNOWN,
    OTHER_DEFAULT,
    STEADY,
)
from tests.unit.core.trial.stalled_trial import MENU, NEW, OLD, OTHER, TRIAL
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout import one_shot_permission
from trialboot.core.rollout.board import BoardMembership, OneShotAwaitingTurn
from trialboot.core.rollout.one_shot_permission import FleetSettings
from trialboot.core.status_enums import Phase

NONE_SEEN = replace(NEXT_BOOT, once=None)


@pytest.mark.parametrize(
    ("seen", "settings", "asks"),
    [
        (False, FleetSettings(has_lock=False, node_enabled=True), False),
        (True, FleetSettings(has_lock=False, node_enabled=True), True),
        (True, FleetSettings(has_lock=False, node_enabled=False), False),
        (False, FleetSettings(has_lock=True, node_enabled=False), True),
        (True, Unknown("a syntax error"), True),
        (False, Unknown("a syntax error"), False),
    ],
)
def test_reboot_needs_permission_if_lock_or_rollout_board_is_in_use(seen, settings, asks):
    assert (
        one_shot_permission.reboot_needs_permission(BoardMembership(seen=seen), settings) is asks
    )


@pytest.mark.parametrize(
    ("menu", "next_boot", "trial", "foreign"),
    [
        (ONCE_OLD, NONE_SEEN, TRIAL, OLD.id),
        (MENU, NONE_SEEN, TRIAL, None),
        (OTHER_DEFAULT, NONE_SEEN, STEADY, None),
        (ONCE_UNKNOWN, NONE_SEEN, TRIAL, None),
        (ONCE_NEW, NONE_SEEN, TRIAL, None),
        (ONCE_OLD, NONE_SEEN, flat_replace(TRIAL, replaced=OLDER), None),
        (ONCE_OLD, NONE_SEEN, DRILLING, None),
        (ONCE_NEW, NONE_SEEN, GUARDED, None),
        (ONCE_OLD, replace(NEXT_BOOT, once=OLDER), TRIAL, None),
        (ONCE_OLD, replace(NEXT_BOOT, once=Unknown("unread")), TRIAL, None),
        (ONCE_OLD, Unknown("not JSON"), TRIAL, None),
        (ONCE_OLD, None, TRIAL, None),
    ],
)
def test_foreign_one_shot_is_detected_if_newer_than_last_snapshot(menu, next_boot, trial, foreign):
    assert one_shot_permission.find_new_foreign_one_shot(menu, next_boot, trial) == foreign


@pytest.mark.parametrize(
    ("trial", "asks", "waiting"),
    [
        (TRIAL, True, OneShotAwaitingTurn(entry=OTHER.id, fingerprint=NEW.fingerprint)),
        (TRIAL, False, None),
        (DRILLING, True, None),
        (GUARDED, True, None),
    ],
)
def test_one_shot_is_deferred_only_for_candidate_needing_permission(trial, asks, waiting):
    assert one_shot_permission.defer_one_shot_until_turn(trial, asks=asks) == waiting


def test_record_of_waiting_for_permission_is_kept_only_in_armed_phase():
    kept = [
        phase
        for phase in Phase
        if one_shot_permission.should_keep_deferred_one_shot(flat_replace(TRIAL, phase=phase))
    ]
    assert kept == [Phase.ARMED]


@pytest.mark.parametrize(("menu", "may"), [(MENU, True), (ONCE_OLD, False)])
def test_one_shot_is_not_cleaned_up_while_still_pending(menu, may):
    assert one_shot_permission.may_clean_up_consumed_one_shot(menu) is may
