"""`trialboot status` names what blocks this node's drain, until the node has rebooted."""

from dataclasses import replace

from tests.unit.cli.shell import Shell
from tests.unit.cluster.desired_states import PROVEN
from tests.unit.features.fleet.rules.clusters import BLOCKER
from tests.unit.report.states import NEW, state, trial
from trialboot.core.kubernetes.drain_blockers import Drain
from trialboot.core.status_enums import Phase
from trialboot.records.node_object_records import DeliveredNodeState
from trialboot.report.advice.headline_and_advice import choose_most_urgent_status
from trialboot.report.state.monitoring_summary import FINE, LOOK, monitoring_exit_code

ARMED = trial(Phase.ARMED, candidate=NEW)


def state_with(drain: Drain, boot: str = ARMED.boot):
    desired = replace(PROVEN, boot=boot)
    seen = DeliveredNodeState(desired=desired, cordoned=False, foreign=False, drain=drain)
    return state(ARMED, delivered=seen)


def test_status_names_the_budget_and_the_command(tmp_path):
    shell, blocked = Shell(tmp_path), state_with(Drain(blockers=(BLOCKER,)))
    shell.knows(blocked)
    shell.run("status")
    assert "ATTENTION: a blocked drain keeps this node from rebooting" in shell.out
    assert "the disruption budget web protects shop/web-" in shell.out
    assert "Run: kubectl -n shop patch pdb web -p '{" in shell.out
    assert monitoring_exit_code(blocked) == LOOK
    assert choose_most_urgent_status({**blocked, "wants_reboot": "it failed"}).word == "NEEDS YOU"


def test_drain_that_goes_on_or_was_in_another_boot_is_not_shown():
    for found in (state_with(Drain()), state_with(Drain(blockers=(BLOCKER,)), "before")):
        assert (found["cluster"]["blocked_drain"], monitoring_exit_code(found)) == (None, FINE)
