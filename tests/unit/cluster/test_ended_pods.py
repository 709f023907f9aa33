"""A pod that a graceful shutdown has ended is told from one that has failed in this boot."""

import pytest

from trialboot.cluster.parse_node_and_pods import parse_pods_that_should_run


@pytest.mark.parametrize(
    ("phase", "reason", "is_shut_down"),
    [
        ("Failed", "NodeShutdown", True),
        ("Succeeded", "Terminated", True),
        ("Failed", "UnexpectedAdmissionError", False),
        ("Running", "Terminated", False),
    ],
)
def test_reason_shows_a_shutdown(phase: str, reason: str, is_shut_down: bool) -> None:
    metadata = {"ownerReferences": [{"kind": "DaemonSet", "name": "kube-proxy"}]}
    listed = {"items": [{"metadata": metadata, "status": {"phase": phase, "reason": reason}}]}
    (pod,) = parse_pods_that_should_run(listed, "node-a")
    assert pod.is_shut_down is is_shut_down
