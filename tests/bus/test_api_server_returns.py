"""A boot that was not sound without the API server is judged again as soon as that answers."""

import pytest

from tests.bus.conftest import GOOD, NEW, Machine, failing, judgement, next_boot, wait_for
from tests.unit.core.trial.flat import flat_replace, flat_trial
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.state import Decision

pytestmark = pytest.mark.bus

VERIFY = "trialboot-verify.service"
PINNED = flat_trial(known_good=GOOD.boot_set, pinned=True)


@pytest.mark.parametrize(("outcome", "verifications"), [(Outcome.UNSURE, 2), (Outcome.SOUND, 1)])
def test_unsure_boot_is_verified_again_when_api_server_returns(
    machine: Machine, outcome: Outcome, verifications: int
) -> None:
    machine.configure('mode = "armed"\nverify.unsure = "stay"\n')
    machine.remembers(Decision(trial=flat_replace(PINNED, phase=Phase.ARMED, candidate=NEW)))
    machine.script(
        snapshot=[next_boot(NEW, NEW)],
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
