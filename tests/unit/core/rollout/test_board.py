"""Tests the written forms of the board's settings and answers."""

from trialboot.core.rollout.board import Budget, LastBoardAnswer


def test_budget_is_written_as_on_the_board() -> None:
    assert (str(Budget(amount=3)), str(Budget(amount=10, is_percent=True))) == ("3", "10%")


def test_stored_answer_loses_only_its_note_on_a_missing_budget() -> None:
    stored = {"lacks_budget": True, "must_reserve": True}
    assert LastBoardAnswer.complete_older_record(stored) == {"must_reserve": True}
