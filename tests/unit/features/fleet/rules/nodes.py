"""One node of a fleet at the stages of a rollout."""

from dataclasses import replace
from typing import Any

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.features.fleet.rules.samples import NEW, at
from trialboot.core.rollout.board import LastTakenTurn
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.events import Recalled
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import Probation
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import Verdict
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts

CLAIM = LastTakenTurn(fingerprint=trials.NEW.boot_set.fingerprint, update=NEW, at=at(10))
WAITING = trials.WAITING
RECOVERED = trials.RECOVERED
BLESSED = replace(trials.BLESSED, judged=trials.SOUND)
NOT_SURE = replace(BLESSED, judged=Verdict(outcome=Outcome.UNSURE, reasons=("no answer",)))
CRASHED = flat_replace(
    BLESSED, probation=Probation(blessed=trials.NEW, since=at(20), crashes=1, abrupt_ends=1)
)
RECALLED = step(
    BLESSED,
    Recalled(at=at(60), fingerprint=CLAIM.fingerprint, why="bad"),
    TrialSettings(armed=True),
).trial
"""It still runs the recalled boot set, and wants a reboot."""


def this_node(trial: Trial, **more: Any) -> OwnNodeFacts:
    return OwnNodeFacts(**{"node": "me", "trial": trial, "last_turn": CLAIM, **more})


def waiting_node(node: str = "me", **more: Any) -> OwnNodeFacts:
    """Return a node whose candidate is armed, and has never had permission."""
    return this_node(WAITING, node=node, last_turn=None, wanted=NEW, **more)
