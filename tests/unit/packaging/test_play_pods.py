"""What upgrade.yml makes of the cluster's pods."""

import json
from datetime import datetime, timezone

import pytest
from ansible_collections.trialboot.nodes.plugins.plugin_utils.pods import (
    Pod,
    list_failing_pods,
    parse_pods,
)

from trialboot.cluster.parse_node_and_pods import parse_pods_that_should_run

NOW = datetime(2027, 1, 8, 12, 0, tzinfo=timezone.utc)


def listed(kind="ReplicaSet", *, metadata=(), spec=(), status=()):
    owner = {"kind": kind, "name": "shop-5d8f", "controller": True}
    own = {"name": "shop-5d8f-x", "namespace": "web", "ownerReferences": [owner] if kind else []}
    ready = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    pod = {
        "metadata": own | dict(metadata),
        "spec": {"restartPolicy": "Always", "nodeName": "a"} | dict(spec),
        "status": ready | dict(status),
    }
    return {"items": [pod]}


def parsed(*arguments, **parts):
    (pod,) = parse_pods(json.dumps(listed(*arguments, **parts)), NOW)
    return pod


@pytest.mark.parametrize(
    ("kind", "label"),
    [
        *(("ReplicaSet", "pod-template-hash"), ("ReplicaSet", "rollouts-pod-template-hash")),
        *(("StatefulSet", "app"), ("Cluster", "app"), ("", "app")),
    ],
)
def test_applications_have_the_names_by_which_trialboot_exempts_them(kind, label):
    metadata = {"labels": {label: "5d8f"}}
    (own,) = parse_pods_that_should_run(listed(kind, metadata=metadata), "a")
    assert parsed(kind, metadata=metadata).application == own.application


def test_jobs_and_pods_that_are_being_deleted_are_no_applications():
    assert parsed("Job", spec={"restartPolicy": "OnFailure"}).application == ""
    assert parsed(metadata={"deletionTimestamp": "2027-01-08T12:00:00Z"}).application == ""


@pytest.mark.parametrize("phase", ["Succeeded", "Failed"])
def test_finished_pod_has_nothing_to_lose(phase):
    assert parse_pods(json.dumps(listed(status={"phase": phase})), NOW) == []


@pytest.mark.parametrize(
    ("code", "at", "works"),
    [
        (1, "2027-01-08T11:59:00Z", False),
        (1, "2027-01-08T11:50:00Z", True),
        (0, "2027-01-08T11:59:00Z", True),
        (255, None, True),
    ],
)
def test_ready_pod_does_not_work_right_after_a_crash(code, at, works):
    container = {"lastState": {"terminated": {"exitCode": code, "finishedAt": at}}}
    assert parsed(status={"containerStatuses": [container]}).works is works
    assert parsed("DaemonSet", status={"containerStatuses": [container]}).works


@pytest.mark.parametrize(
    ("namespace", "is_own"),
    [("kube-system", False), ("longhorn-system", False), ("billing-system", True), ("web", True)],
)
def test_only_the_empty_dir_of_a_system_pod_may_be_lost(namespace, is_own):
    volumes = {"volumes": [{"name": "data", "emptyDir": {}}]}
    assert parsed(metadata={"namespace": namespace}, spec=volumes).has_own_data is is_own


@pytest.mark.parametrize("kind", ["DaemonSet", "Node"])
def test_drain_leaves_the_pods_that_belong_to_the_node(kind):
    assert not parsed(kind).is_evicted


GOOD, BAD, PENDING = (
    Pod("web/1", "a", "web/shop", works=True),
    Pod("web/2", "b", "web/shop"),
    Pod("web/3", "", "web/shop"),
)


@pytest.mark.parametrize(
    ("pods", "usual", "away", "failing"),
    [
        pytest.param([GOOD, BAD], 2, (), [BAD], id="one of two fails"),
        pytest.param([GOOD, BAD], 1, (), [], id="it failed before, or is scaled up"),
        pytest.param([GOOD], 2, (), [], id="scaled down"),
        pytest.param([BAD], 0, (), [], id="never worked"),
        pytest.param([GOOD, PENDING], 2, (), [PENDING], id="no node takes it"),
        pytest.param([BAD, PENDING], 2, ("c",), [BAD], id="it waits for a drained node"),
        pytest.param([GOOD, BAD], 2, ("b",), [], id="its node reboots"),
    ],
)
def test_application_fails_if_it_has_lost_a_working_pod(pods, usual, away, failing):
    assert list_failing_pods(pods, {"web/shop": usual}, away) == failing
