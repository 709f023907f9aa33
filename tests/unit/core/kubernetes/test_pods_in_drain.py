"""What blocks a drain follows from pods and disruption budgets."""

import pytest

from tests.unit.core.budget_samples import ALLOWED, REFUSED, budget, pod
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.disruption_budgets import parse_budgets
from trialboot.core.kubernetes.pods_in_drain import (
    LastingCordon,
    find_blockers,
    parse_pods_in_drain,
)
from trialboot.core.timestamp import add_seconds

NOW = "2026-03-01T12:00:00Z"
KUREDS = LastingCordon(add_seconds(NOW, -600), is_kureds=True)
PERSONS = KUREDS._replace(is_kureds=False)
FORBIDDEN = Unknown("no right")
MAIL = pod("mail-1", labels={})


def find(pods, budgets, cordon=KUREDS, known=()):
    read = budgets if isinstance(budgets, Unknown) else parse_budgets({"items": budgets})
    parsed = [*parse_pods_in_drain({"items": pods})]
    return find_blockers(parsed, lambda _: read, NOW, cordon=cordon, known=known)


def names(blockers):
    return [each.pod for each in blockers]


@pytest.mark.parametrize("name", [*REFUSED, *ALLOWED])
def test_budgets_are_applied_as_the_api_server_does(name):
    one, budgets = (REFUSED | ALLOWED)[name]
    explained = [each for each in find([one], budgets) if not each.is_unexplained]
    assert len(explained) == (name in REFUSED)


@pytest.mark.parametrize(
    "odd",
    [
        {"spec": {"selector": {"matchExpressions": [{"key": "app", "operator": "Near"}]}}},
        {"spec": {"selector": {"matchExpressions": [{"key": "app", "operator": "In"}]}}},
        {"spec": {"selector": "app=web"}, "status": {"desiredHealthy": "2"}},
        None,
    ],
)
def test_invalid_budget_protects_no_pod(odd):
    assert [each.is_unexplained for each in find([pod()], [odd])] == [True]


def test_names_that_could_not_stand_in_a_command_are_left_out():
    (found,) = find([pod(), pod("web;1")], [budget("$(keep)")])
    assert (found.pod, found.budget) == ("web-1", "")


@pytest.mark.parametrize("seconds", [3600, -3600])
def test_ending_pods_hide_no_blocker(seconds):
    ending = [pod(f"ci-{n}", deletionTimestamp=add_seconds(NOW, seconds)) for n in range(20)]
    for budgets, cordon in (([budget()], KUREDS), ([budget()], PERSONS), (FORBIDDEN, KUREDS)):
        found = find([*ending, pod(ready=True)], budgets, cordon)
        assert names(found) == (["web-1"] if seconds > 0 else ["web-1", "ci-0", "ci-1"])


def test_pods_with_a_budget_come_first_and_broken_ones_before_the_others():
    found = find([MAIL, pod(ready=True), pod("web-2")], [budget()])
    assert names(found) == ["web-2", "web-1", "mail-1"]
    assert [each.is_unexplained for each in found] == [False, False, True]


def test_agent_of_the_node_comes_after_the_pods_that_it_may_wait_for():
    owner = {"apiVersion": "longhorn.io/v1beta2", "kind": "InstanceManager", "name": "agent"}
    labels = {"app": "web", "longhorn.io/node": "node-a"}
    agent = pod("agent", ready=True, ownerReferences=[owner], labels=labels)
    agent["spec"]["restartPolicy"] = "Never"
    found = find([agent, pod(ready=True), MAIL], [budget()])
    assert names(found) == ["web-1", "mail-1", "agent"]
    assert [each.agent_of for each in found] == ["", "", "longhorn.io"]


@pytest.mark.parametrize(
    ("pods", "budgets"),
    [
        ([pod(), MAIL], [budget()]),
        ([pod(ready=True), pod("web-2")], [budget(has=2)]),
        ([pod()], FORBIDDEN),
    ],
)
def test_cordon_is_no_drain_while_a_pod_is_left_that_may_be_free_to_go(pods, budgets):
    assert find(pods, budgets, PERSONS) == ()


@pytest.mark.parametrize("cordon", [KUREDS, PERSONS])
def test_pod_that_came_after_the_cordon_says_nothing_of_the_drain(cordon):
    late = pod("operator-1", labels={}, creationTimestamp=add_seconds(cordon.since, 1))
    assert names(find([pod(), late], [budget()], cordon)) == ["web-1"]


def test_blocker_ends_with_its_budget_but_an_unexplained_one_only_with_its_pod():
    known = find([pod(), MAIL], [budget()])
    assert find([pod(), pod("web-2"), MAIL], [budget()], None, known) == known
    assert names(find([pod(), MAIL], [], None, known)) == ["mail-1"]
    assert find([pod()], [], None, known) == ()


@pytest.mark.parametrize(
    ("owner", "volume", "is_replaceable"),
    [
        ("ReplicaSet", "persistentVolumeClaim", True),
        ("StatefulSet", "persistentVolumeClaim", False),
        ("ReplicaSet", "emptyDir", False),
        ("ReplicaSet", "ephemeral", False),
    ],
)
def test_pod_is_replaceable_only_if_it_loses_neither_data_nor_its_place(
    owner, volume, is_replaceable
):
    one = pod(ownerReferences=[{"kind": owner}])
    one["spec"]["volumes"] = [{"name": "data", volume: {}}]
    assert find([one], [budget()])[0].is_replaceable is is_replaceable
