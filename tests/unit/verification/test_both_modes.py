"""Observe mode judges a changed boot as a trial, and predicts what an armed node does."""

import json
from dataclasses import asdict, replace
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.core.checks import (
    test_false_alarms,
    test_gateway_and_api_server,
    test_incidents,
    test_moves,
    test_outages,
    test_routes,
    test_work,
)
from tests.unit.core.checks.cluster_views import view
from tests.unit.core.checks.stories import TIMES, Story, baseline_of
from tests.unit.verification.simulated_node import APP, K3S, PROXY, Moment, SimulatedNode, learned
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.execution.observe_mode import OutcomeIfArmed
from trialboot.core.verdict import Verdict
from trialboot.features.bundle.replay import replay_bundle
from trialboot.records.baseline_records import BASELINES

MODULES = (
    test_false_alarms,
    test_incidents,
    test_moves,
    test_outages,
    test_gateway_and_api_server,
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
    if isinstance(story, Story) and story.learned  # no change is tried without a baseline
}


def play(root: Path, story: Story, *, armed: bool) -> tuple[SimulatedNode, Verdict]:
    """Play a story as a changed boot."""
    node, baseline = SimulatedNode(root, armed=armed), baseline_of(story)
    assert baseline
    BASELINES.save(node.host, (baseline,))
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
    done = [(OutcomeIfArmed.ROLL_BACK, one.reasons, one.in_doubt) for one in armed.trial.condemned]
    predicted = [(one.result, one.reasons, one.in_doubt) for one in observing.observed.boots]
    assert predicted == (done or [(OutcomeIfArmed.KEEP, (), False)])


def test_observed_loss_is_not_learned_away(tmp_path: Path) -> None:
    node = learned(tmp_path, Moment(replace(K3S, cluster=view(PROXY, APP, gpus=8))), armed=False)
    baselines = BASELINES.load(node.host)
    for _ in range(2):
        node.boot()
        reasons = [node.verify().reasons for _ in range(2)]
        assert reasons == [("0 of nvidia.com/gpu are allocatable, 8 before",)] * 2
    assert BASELINES.load(node.host) == baselines
    BASELINES.save(node.host, ())  # «trialboot contract --forget»
    assert node.verify().outcome is Outcome.SOUND
