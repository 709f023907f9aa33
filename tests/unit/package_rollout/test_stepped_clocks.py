"""A step of the clock changes nothing in a story of packages, wherever it comes."""

import pytest

from tests.unit.core.trial.samples import SOUND
from tests.unit.package_rollout.package_node import NO_DAEMONSET, NO_ROUTES, Node, retry
from trialboot.package_rollout.failures.package_failure_suspects import (
    is_failure_superseded,
    list_suspects,
)
from trialboot.package_rollout.failures.package_results import UpgradeRequest, continue_wait

STEPS = [sign * size for size in (90, 610, 3 * 3600, 365 * 86400) for sign in (1, -1)]
UPGRADE = ("install", {"systemd": (1, 2), "tzdata": (1, 2)})
DOWNGRADE = ("install", {"systemd": (2, 1)})
STORIES = {
    "good": ["take_turn", UPGRADE, *[("judge", SOUND)] * 7],
    "unused": ["take_turn", ("wait", 7000), ("judge", SOUND), ("wait", 200)],
    "repaired": [UPGRADE, ("judge", NO_ROUTES), DOWNGRADE, ("judge", SOUND), UPGRADE],
    "fixed": [UPGRADE, ("judge", NO_ROUTES), ("install", {"systemd": (2, 3), "tzdata": (2, 3)})],
    "two runs": [UPGRADE, ("install", {"vim": (1, 2)}), ("judge", NO_ROUTES)],
    "old run": [UPGRADE, ("wait", 1900), ("install", {"vim": (1, 2)}), ("judge", NO_ROUTES)],
    "soon after": [UPGRADE, ("judge", SOUND), ("wait", 1700), ("judge", NO_ROUTES)],
    "long after": [UPGRADE, ("judge", SOUND), ("wait", 1800), ("judge", NO_ROUTES)],
    "brief": [UPGRADE, ("judge", NO_DAEMONSET), ("wait", 800), ("judge", SOUND)],
    "not brief": [UPGRADE, ("judge", NO_DAEMONSET), ("wait", 900), ("judge", SOUND)],
    "first boot": [
        ("install", {"vim": (1, 2)}),
        "reboot",
        ("judge", SOUND),
        ("wait", 1900),
        UPGRADE,
        ("judge", SOUND),
        "reboot",
        ("judge", NO_ROUTES),
    ],
    "application": [
        UPGRADE,
        ("judge", SOUND),
        ("sees", "db"),
        "blames",
        DOWNGRADE,
        ("judge", SOUND),
        "sees",
    ],
    "retried": ["take_turn", UPGRADE, ("judge", NO_ROUTES), "retry", ("judge", NO_ROUTES)],
}


def play(story, step_before=None, seconds=0):
    """Yield what the node concludes after each event."""
    node = Node()
    node.retry, node.blames = lambda: retry(node), lambda: node.sees("db", is_blamed=True)
    for place, event in enumerate(story):
        node.step_clock(seconds if place == step_before else 0)
        name, *arguments = (event,) if isinstance(event, str) else event
        if name == "install":
            node.install(**arguments[0])
        else:
            getattr(node, name)(*arguments)
        turn, failures = node.open_turn(), node.results.failures
        yield (
            node.failures,
            turn and turn.state,
            list_suspects(node.journal, failures, "", None),
            [is_failure_superseded(node.journal, each) for each in failures],
        )


@pytest.mark.parametrize("name", STORIES)
def test_story_goes_as_with_a_steady_clock(name):
    story = STORIES[name]
    steady = [*play(story)]
    assert any(failures or turn for failures, turn, *_ in steady) or name == "long after"
    for place in range(1, len(story)):
        for seconds in STEPS:
            assert [*play(story, place, seconds)] == steady, (place, seconds)


@pytest.mark.parametrize("seconds", STEPS)
def test_wait_for_the_canary_lasts_its_true_time(seconds):
    node, request = Node(), None
    for plan in (("a@1",), ("a@1", "b@1"), ("a@1", "b@1")):
        node.wait(3600)
        node.step_clock(seconds)
        asked = UpgradeRequest(at=node.now, boot=node.boot, uptime=node.uptime, plan=plan)
        request = continue_wait(request, asked)
    assert (request.measure_wait(["a@1"]), request.measure_wait(["b@1"])) == (7200, 3600)
