"""Tests when the daemon is armed, and what it may do in observe mode."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.samples import BLIND, FRESH, GOOD, STEADY
from trialboot.core.trial.actions import (
    BootOnce,
    Discard,
    ForgetOnce,
    Keep,
    PinKnownGood,
    Repair,
    SecureRollback,
    Unpin,
)
from trialboot.core.trial.execution.armed_mode import (
    PendingRebootAction,
    decide_whether_to_reboot,
    is_config_error_fatal,
    is_daemon_armed,
    keep_one_shot_deletion_if_skipped,
    may_run_pin_worker,
)
from trialboot.core.trial.state import Decision

READ_ONLY = replace(NEXT_BOOT, controlled=False)


@pytest.mark.parametrize(
    ("stored", "is_readable", "says_observe", "expected"),
    [
        (None, True, False, True),
        (BLIND, True, False, True),
        (Decision(trial=FRESH), True, False, True),
        (Decision(trial=STEADY), True, False, False),
        (None, False, False, False),
        (None, True, True, False),
    ],
)
def test_config_mistake_stops_daemon_unless_host_is_pinned_or_in_observe_mode(
    stored, is_readable, says_observe, expected
) -> None:
    assert (
        is_config_error_fatal(stored, is_readable=is_readable, says_observe=says_observe)
        is expected
    )


@pytest.mark.parametrize(
    ("trial", "next_boot", "says_armed", "has_mode", "expected"),
    [
        (FRESH, None, True, True, True),
        (FRESH, NEXT_BOOT, True, True, True),
        (STEADY, READ_ONLY, True, True, False),
        (STEADY, NEXT_BOOT, False, True, False),
        (STEADY, NEXT_BOOT, False, False, True),
        (STEADY, READ_ONLY, False, False, False),
        (FRESH, NEXT_BOOT, False, False, False),
    ],
)
def test_daemon_is_armed_only_with_supported_loader_and_stays_armed_if_mode_is_lost(
    trial, next_boot, says_armed, has_mode, expected
) -> None:
    assert is_daemon_armed(trial, next_boot, says_armed=says_armed, has_mode=has_mode) is expected


@pytest.mark.parametrize(
    "action",
    [
        BootOnce(GOOD.entry),
        Keep(GOOD.boot_set, GOOD.entry),
        *(kind(GOOD.boot_set) for kind in (PinKnownGood, Repair, SecureRollback, Discard)),
    ],
)
def test_observe_mode_pins_nothing(action) -> None:
    assert may_run_pin_worker((ForgetOnce(), action), armed=True)
    assert not may_run_pin_worker((ForgetOnce(), action), armed=False)


def test_observe_mode_allows_one_shot_deletion_and_unpin() -> None:
    assert may_run_pin_worker((ForgetOnce(), Unpin()), armed=False)


@pytest.mark.parametrize(
    ("stopping", "armed", "on_disk", "gate"),
    [
        (False, True, True, PendingRebootAction.OPEN),
        (False, True, BLIND, PendingRebootAction.OPEN),
        (False, True, False, PendingRebootAction.RELOAD),
        (False, False, True, PendingRebootAction.CALLED_OFF),
        (False, False, False, PendingRebootAction.CALLED_OFF),
        (True, True, True, PendingRebootAction.STOPPING),
        (True, False, False, PendingRebootAction.STOPPING),
    ],
)
def test_reboot_is_blocked_if_daemon_is_stopping_or_disarmed(
    stopping, armed, on_disk, gate
) -> None:
    assert decide_whether_to_reboot(stopping=stopping, armed=armed, armed_on_disk=on_disk) is gate


def test_skipped_pin_actions_are_dropped_except_one_shot_deletion() -> None:
    pin = PinKnownGood(GOOD.boot_set)
    decision = Decision(trial=STEADY, todo=(pin, ForgetOnce(), Unpin()))
    assert keep_one_shot_deletion_if_skipped(decision, 1) is None
    assert keep_one_shot_deletion_if_skipped(decision, 2) == replace(
        decision, todo=decision.todo[1:]
    )
