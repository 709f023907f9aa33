"""A boot that was not sound without the API server is judged again as soon as that answers."""

from dataclasses import replace

import pytest

from tests.bus.conftest import GOOD, NEW, Machine, failing, judgement, outlook, wait_for
from trialboot.core.trial.values import Decision, Trial
from trialboot.core.words import Outcome, Phase

pytestmark = pytest.mark.bus

VERIFY = "trialboot-verify.service"
PINNED = Trial(known_good=GOOD.boot_set, pinned=True)


@pytest.mark.parametrize(("outcome", "verifications"), [(Outcome.UNSURE, 2), (Outcome.SOUND, 1)])
def test_unsure_boot_is_verified_again_when_api_server_returns(
    machine: Machine, outcome: Outcome, verifications: int
) -> None:
    machine.configure('mode = "armed"\nverify.unsure = "stay"\n')
    machine.remembers(Decision(trial=replace(PINNED, phase=Phase.ARMED, candidate=NEW)))
    machine.script(
        snapshot=[outlook(NEW, NEW)],
        verify=[judgement(outcome), judgement(Outcome.SOUND)],
        node=[failing("node", "no answer", "ClusterAwayError")],
    )
    machine.runs()
    assert machine.state()["verdict"]["outcome"] == outcome
    machine.script(node=[{"deliver": True}])
    machine.passes(61)
    wait_for("the delivery", lambda: not machine.state()["trouble"])
    wait_for("the blessing", lambda: machine.state()["phase"] == "steady")
    machine.rests()
    assert len(machine.starts(VERIFY)) == verifications
