"""What a crashed pod has printed reaches root's screens, and nothing that others can read."""

import gzip
import json
from dataclasses import replace

import pytest

from tests.bus.cluster_member import Member, member
from tests.fakes.pod_states import add_working_pod, report_crash_loop
from trialboot.core.sample.network_facts import NodeSample
from trialboot.host.host import Host
from trialboot.report.state_file import QUOTES_FOR_ROOT

pytestmark = pytest.mark.usefixtures("member_environment")
LAST_WORDS = "+ mysql -pTr0ub4dor"
_plain_sample = Member._sample


def _sample_with_processes(node: Member, host: Host) -> NodeSample:
    found = _plain_sample(node, host)
    pods = tuple(
        replace(
            pod,
            containers=tuple(
                replace(one, age=None if one.trouble else 900.0, has_started=True)
                for one in pod.containers
            ),
        )
        for pod in found.cluster.pods
    )
    return replace(found, cluster=replace(found.cluster, pods=pods))


def crash_after_upgrade(node: Member) -> None:
    pods = node.server.cluster.pods
    add_working_pod(pods, "x", "a", node.host.timestamp())
    pods.change("x", {"metadata": {"ownerReferences": [{"kind": "DaemonSet", "name": "x"}]}})
    node.wait(2800, step=1400)
    report_crash_loop(pods, "x", node.host.timestamp())
    (container,) = pods.found["x"]["status"]["containerStatuses"]
    container["lastState"]["terminated"]["message"] = LAST_WORDS
    node.install(systemd="2")


def test_only_root_reads_the_last_words_of_a_pod(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Member, "_sample", _sample_with_processes)
    with member() as node:
        crash_after_upgrade(node)
        for command in ("status", "why"):
            assert LAST_WORDS in node.trialboot(command)[1]
        cluster, files = node.server.cluster, node.host.path("/run/trialboot").rglob("*")
        shared = {
            "files": "".join(x.read_text() for x in files if x.is_file() and x.stat().st_mode & 4),
            "board": json.dumps(node.server.board),
            "Node": json.dumps(cluster.nodes["a"]),
            "Events": json.dumps(cluster.events, default=str),
            **{x: node.trialboot(x)[1] for x in ("status --json", "why --json", "history --json")},
        }
        assert node.trialboot("report --bundle --output /bundle")[0] == 0
        shared["bundle"] = gzip.decompress(node.host.path("/bundle").read_bytes()).decode()
        assert "the same verdict and cause" in node.trialboot("replay /bundle")[1]
        node.host.path(QUOTES_FOR_ROOT).unlink()
        node.host.path(QUOTES_FOR_ROOT).mkdir()  # no mode would keep root from reading it
        shared["why"] = node.trialboot("why")[1]
    assert shared["why"].endswith("To read what the pods have printed: sudo trialboot why\n")
    assert [place for place, text in shared.items() if "Tr0ub4dor" in text] == []
    for place in ("files", "board", "Node", "Events", "bundle"):
        assert "container main: CrashLoopBackOff: exit code 1" in shared[place], place
