"""How long kured's sentinel uses an answer of the fleet."""

import pytest

from trialboot.core.rollout.board_answer_age import (
    OFFER_LASTS,
    has_permission_expired,
    sentinel_poll_interval,
)


@pytest.mark.parametrize(
    ("spacing", "waited", "is_yes", "seconds"),
    [
        (0, 0, False, 60),
        (0, 1200, False, 120),
        (0, 1e6, False, OFFER_LASTS),
        (0, 1e6, True, 60),
        (900, 0, True, 900),
    ],
)
def test_only_a_large_cluster_or_a_long_wait_delays_a_poll(spacing, waited, is_yes, seconds):
    assert sentinel_poll_interval(spacing=spacing, waited=waited, is_yes=is_yes) == seconds


def test_yes_expires_after_one_period_or_once_its_renewal_is_overdue():
    assert has_permission_expired(spacing=900, age=OFFER_LASTS)
    assert not has_permission_expired(spacing=900, age=300)
    assert not has_permission_expired(spacing=0, age=89)
    assert has_permission_expired(spacing=0, age=90)
