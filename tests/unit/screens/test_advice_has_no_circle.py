"""A reader who follows the screens goes from the plugin to a node's `why`, and ends there."""

import re
from pathlib import Path

import pytest

from tests.unit.features.fleet.kubectl.laptop import Laptop
from tests.unit.features.fleet.rules.clusters import SAMPLES
from tests.unit.report.shown import status, why
from tests.unit.report.states import AT, PROVEN, state, trial, unchanged
from tests.unit.screens.pointers import Place, find_last_screens, list_pointers
from trialboot.core.rollout.board import LastBoardAnswer, PackageWait, Permission
from trialboot.core.status_enums import BoardAnswer, Exposure, Phase

HERE = Path(__file__).parent
PLUGIN = Place("kubectl trialboot status")
RECORDED = {
    f"{path.stem} {number}": screen
    for path in sorted(HERE.glob("*.txt"))
    for number, screen in enumerate(
        re.findall(r"(?ms)^\$ trialboot why\n(.*?)(?=^\$ |\Z)", path.read_text(encoding="utf-8"))
    )
}


def test_no_recorded_why_of_a_node_sends_its_reader_on():
    assert len(RECORDED) > 30
    assert {name: x for name, screen in RECORDED.items() if (x := list_pointers(screen))} == {}


@pytest.mark.parametrize("sample", SAMPLES)
def test_plugin_sends_its_reader_to_no_screen_of_a_node_but_why(sample):
    laptop = Laptop(sample)

    def show(place):
        if place.node:
            assert place.command == "trialboot why"
            return ""
        laptop.type(place.command.removeprefix("kubectl trialboot"))
        return laptop.text

    names = [node["metadata"]["name"] for node in laptop.nodes[:4]]
    for start in (PLUGIN, *(Place(f"kubectl trialboot why {name}") for name in names)):
        assert find_last_screens(start, show)


def with_answer(**facts):
    asked = LastBoardAnswer(at=AT, permission=Permission(answer=BoardAnswer.GO, why=""), **facts)
    return state(trial(Phase.STEADY, judged=PROVEN), next_boot=unchanged(), asked=asked)


def with_failure_elsewhere(here):
    failure = {"node": "w1", "why": "w", "versions": ["a@2"], "in_doubt": False, "here": here}
    news = {"at": AT, "failures": [failure], "broken": [], "checking": []}
    return {**with_answer(), "board_news": news}


@pytest.mark.parametrize(
    ("found", "pointers"),
    [
        (with_answer(soak_trouble="applications fail"), []),
        (with_answer(reboot_waits="w1 is broken"), [PLUGIN]),
        (with_answer(package_wait=PackageWait("w", "a", is_stopped=True)), [PLUGIN]),
        (with_answer(upgrade_wait=PackageWait("w", "a", is_stopped=True)), [PLUGIN]),
        (with_failure_elsewhere(Exposure.UNBOOTED), [PLUGIN]),
        (with_failure_elsewhere(Exposure.PLANNED), [PLUGIN]),
    ],
)
def test_only_the_status_of_a_node_sends_its_reader_to_the_plugin(found, pointers):
    assert list_pointers("\n".join(status(found))) == pointers
    assert any(line.startswith("To do: ") for line in why(found))
    assert list_pointers("\n".join(why(found))) == []


def test_circle_is_found():
    screens = {
        PLUGIN: "On w1, run: trialboot why",
        Place("trialboot why", "w1"): "see what 'kubectl trialboot status' advises",
    }
    with pytest.raises(AssertionError, match="circle"):
        find_last_screens(PLUGIN, screens.__getitem__)
