"""Tests the written forms of the board's settings and answers."""

from trialboot.core.rollout.board import Budget


def test_budget_is_written_as_on_the_board() -> None:
    assert (str(Budget(amount=3)), str(Budget(amount=10, is_percent=True))) == ("3", "10%")
