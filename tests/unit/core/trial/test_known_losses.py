"""A trial that has lacked only what the known-good lacks too does not count."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.faults import GOOD, NEW, ON_TRIAL, SOUND, play, worse_by
from trialboot.core.check_table import CheckName
from trialboot.core.status_enums import Phase
from trialboot.core.trial.events import SnapshotTaken
from trialboot.core.trial.state_machine.second_trial import open_inconclusive_failures
from trialboot.core.verdict import Check, CheckAnswer, Verdict


def mere(*lost: str) -> Verdict:
    return replace(worse_by(*lost), is_bearable=True, is_mere_loss=True, in_doubt=True)


def knowing(*lost: str) -> Verdict:
    check = Check(name=CheckName.ROUTES, answer=CheckAnswer.PASS, known_losses=lost)
    return replace(SOUND, checks=(check,))


SHARED = (*ON_TRIAL, mere("gateway"), GOOD, mere("gateway"))


@pytest.mark.parametrize("between", [(), (GOOD,)], ids=["at once", "after a reboot"])
def test_update_gets_a_first_trial_again(between):
    node = play(*SHARED, *between, knowing("gateway"), SnapshotTaken(at="", wanted=NEW))
    assert (node.trial.phase, open_inconclusive_failures(node.trial)) == (Phase.ARMED, ())


@pytest.mark.parametrize(
    "story",
    [
        (*SHARED, SOUND),
        (*ON_TRIAL, mere("gateway", "tunnel"), GOOD, mere("gateway"), knowing("gateway")),
        (*ON_TRIAL, mere("gateway"), GOOD, knowing("gateway")),
        (*ON_TRIAL, mere("rule"), GOOD, mere("gateway", "rule"), knowing("gateway")),
    ],
    ids=["it is back", "the update has lost more", "it was not compared", "another one stays"],
)
def test_failure_stands_unless_all_its_losses_are_known(story):
    assert len(play(*story).trial.condemned) == 1


def test_nobody_is_told_that_all_is_well_before_the_loss_is_gone():
    story = (GOOD, SOUND, GOOD, mere("gateway", "rule"), knowing("gateway", "rule"))
    node = play(*story)
    assert node.sent[-1].event == "network-worse"
    assert node.desired.message.endswith("it still lacks «gateway» and more")
    assert play(*story, SOUND).sent[-1].event == "resolved"
