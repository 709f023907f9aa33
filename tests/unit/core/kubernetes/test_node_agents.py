"""A node's agent is known by its shape, whatever product it belongs to."""

import pytest

from trialboot.core.kubernetes.node_agents import is_node_agent


def make_pod(group="disks.example/v1", owner="a", label="disks.example/node", **spec):
    owners = [{"apiVersion": group, "kind": "Any", "name": owner}] if owner else []
    return {
        "metadata": {"name": "a", "labels": {"app": "x", label: "n1"}, "ownerReferences": owners},
        "spec": {"nodeName": "n1", "restartPolicy": "Never"} | spec,
    }


def test_pod_that_its_owner_ties_to_a_node_is_an_agent():
    assert is_node_agent(make_pod())


OTHERS = {
    "a CI runner": make_pod(label="team"),
    "a runner that has got its node's label": make_pod(label="kubernetes.io/hostname"),
    "a launcher": make_pod("kubevirt.io/v1", "vm", "kubevirt.io/nodeName"),
    "a Job for one node": make_pod("batch/v1", label="upgrade.example/node"),
    "a static pod": make_pod("v1", "n1"),
    "a debug pod": make_pod(owner=""),
    "an operator's database": make_pod(restartPolicy="Always"),
    "a client of another node": make_pod(nodeName="n2"),
    "nothing": {},
    "nonsense": {"metadata": {"ownerReferences": [1], "labels": 2}, "spec": []},
}


@pytest.mark.parametrize("pod", OTHERS.values(), ids=OTHERS)
def test_other_pods_are_no_agents(pod):
    assert not is_node_agent(pod)
