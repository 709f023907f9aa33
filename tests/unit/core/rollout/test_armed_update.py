"""A second trial needs a permission of its own, even if the record of its wait is lost."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.nodes import CLAIM
from tests.unit.features.fleet.rules.samples import at
from trialboot.core.rollout.armed_update import is_awaiting_permission
from trialboot.core.rollout.board import BoardMembership


@pytest.mark.parametrize(("minute", "waits"), [(None, True), (14, True), (15, False), (16, False)])
def test_permission_from_before_an_inconclusive_failure_is_spent(
    minute: int | None, *, waits: bool
) -> None:
    inconclusive = replace(trials.condemned(trials.NEW), at=at(15), in_doubt=True)
    trial = replace(trials.WAITING, forgiven=(inconclusive,))
    membership = BoardMembership(last_turn=replace(CLAIM, at=at(minute)) if minute else None)
    assert is_awaiting_permission(trial, None, membership, asks=True) is waits
