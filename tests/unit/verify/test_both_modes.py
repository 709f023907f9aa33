"""Observe mode judges a changed boot as a trial, and predicts what an armed node does."""

import json
from dataclasses import asdict, replace
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.core.verify import (
    test_false_alarms,
    test_incidents,
    test_moves,
    test_outages,
    test_reach,
    test_routes,
    test_work,
)
from tests.unit.core.verify.cluster_views import view
from tests.unit.core.verify.stories import TIMES, Story, contract_of
from tests.unit.verify.simulated_node import (
    APP,
    K3S,
    PROXY,
    Moment,
    SimulatedNode,
    learned,
)
from trialboot.core.trial.execution.observed import Would
from trialboot.core.verify.verdict import Verdict
from trialboot.core.words import Outcome
from trialboot.features.bundle.replay import replay_bundle
from trialboot.records.contracts import CONTRACTS

MODULES = (
    test_false_alarms,
    test_incidents,
    test_moves,
    test_outages,
    test_reach,
    test_routes,
    test_work,
)
STORIES = {
    id(story): pytest.param(
        story, id=name, marks=() if module is test_outages else pytest.mark.deep
    )
    for module in MODULES
    for table in vars(module).values()
    if isinstance(table, dict)
    for name, story in table.items()
    if isinstance(story, Story) and story.learned  # no change is tried without a contract
}


def play(root: Path, story: Story, *, armed: bool) -> tuple[SimulatedNode, Verdict]:
    """Play a story as a changed boot."""
    node, contract = SimulatedNode(root, armed=armed), contract_of(story)
    assert contract
    CONTRACTS.save(node.host, (contract,))
    has_cluster = json.dumps(bool(story.api or story.shows[-1].cluster))
    settings = f"verify.interval_seconds = 150\nnode.enabled = {has_cluster}\n"
    write(root, "/etc/trialboot/trialboot.toml", settings)
    lines = (f"{key} = {json.dumps(value)}\n" for key, value in asdict(story.amendments).items())
    write(root, "/etc/trialboot/contract.toml", "".join(lines))
    node.boot(api=story.api)
    return node, node.verify(lambda at: Moment(story.shows[: sum(t <= at for t in TIMES)][-1]))


@pytest.mark.parametrize("story", STORIES.values())
def test_observing_node_predicts_armed_node_and_both_bundles_replay(
    tmp_path: Path, story: Story
) -> None:
    armed, verdict = play(tmp_path / "armed", story, armed=True)
    observing, prediction = play(tmp_path / "observing", story, armed=False)
    assert (prediction, observing.clock.seconds) == (verdict, armed.clock.seconds)
    for node in (armed, observing):
        assert replace(replay_bundle(node.last_bundle()), notes=()) == verdict
    done = [(Would.ROLL_BACK, one.reasons, one.in_doubt) for one in armed.trial.condemned]
    predicted = [(one.result, one.reasons, one.in_doubt) for one in observing.observed.boots]
    assert predicted == (done or [(Would.KEEP, (), False)])


def test_observed_loss_is_not_learned_away(tmp_path: Path) -> None:
    node = learned(tmp_path, Moment(replace(K3S, cluster=view(PROXY, APP, gpus=8))), armed=False)
    contracts = CONTRACTS.load(node.host)
    for _ in range(2):
        node.boot()
        reasons = [node.verify().reasons for _ in range(2)]
        assert reasons == [("0 of nvidia.com/gpu are allocatable, 8 before",)] * 2
    assert CONTRACTS.load(node.host) == contracts
    CONTRACTS.save(node.host, ())  # «trialboot contract --forget»
    assert node.verify().outcome is Outcome.SOUND
