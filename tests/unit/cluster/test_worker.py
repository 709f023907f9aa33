"""The node worker remembers whether the API server has answered in this boot."""

import json
from dataclasses import replace

import pytest

from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import folder_host, write
from tests.fakes.kube_answers import Refused, failure
from tests.fakes.kube_cluster import Pods
from tests.unit.cluster.desired_states import NOTICE, PROVEN, TRIAL
from trialboot.cluster.cordon import OWNERSHIP
from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import ApiServerContact as Met
from trialboot.core.errors import ClusterAwayError, ClusterError, RefusedError
from trialboot.core.trial.execution.reboot_cordon import AFTER_BOOT
from trialboot.core.trial.queries.downtime import Downtime
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import duration_and_counter_records, node_object_records, request_records
from trialboot.records.node_object_records import PODS
from trialboot.workers import node

pytestmark = pytest.mark.usefixtures("compared")


@pytest.fixture(autouse=True)
def boot(host: Host, server: ApiServer) -> None:
    write(host.root, "/proc/sys/kernel/random/boot_id", f"{TRIAL.boot}\n")
    node_object_records.save_desired_state(host, TRIAL)
    _at(server, 0)


def met(host: Host) -> object:
    return records.load(host, node_object_records.API_SERVER, Met)


def test_desired_state_from_another_boot_is_not_sent(host: Host, server: ApiServer) -> None:
    node_object_records.save_desired_state(host, replace(TRIAL, boot="before"))
    node.work(host)
    assert server.log == []
    assert not node_object_records.is_desired_state_delivered(host)


def test_outage_does_not_erase_record_that_api_server_once_answered(
    host: Host, server: ApiServer
) -> None:
    node.work(host)
    server.refuse_connections()
    with pytest.raises(ClusterAwayError):
        node.work(host)
    assert met(host) == Met(address=server.url, answered=True, is_own=True)


def test_http_403_marks_api_server_as_reachable(host: Host, server: ApiServer) -> None:
    server.fail_next(403, times=9)
    with pytest.raises(ClusterError):
        node.work(host)
    assert met(host) == Met(address=server.url, answered=True, is_own=True)


def test_worker_writes_nothing_if_cordon_is_unchanged(host: Host, server: ApiServer) -> None:
    node_object_records.save_desired_state(host, replace(TRIAL, notices=(NOTICE,)))
    node.work(host)
    record = host.path(daemon_paths.STATE) / "delivered.json"
    written = record.stat().st_ino
    server.log.clear()
    node.work(host)
    assert {request.method for request in server.log} == {"GET"}
    assert record.stat().st_ino == written


def test_worker_logs_once_when_it_stops_restoring_cordon(
    host: Host, server: ApiServer, capsys: pytest.CaptureFixture[str]
) -> None:
    node.work(host)
    for _ in range(4):
        server.uncordon_as("kubectl-uncordon")
        node.work(host)
    assert capsys.readouterr().err.count("it stays off until this node has passed") == 1


def test_event_rejected_with_403_is_resent_only_with_next_desired_state(
    host: Host, server: ApiServer
) -> None:
    node_object_records.save_desired_state(host, replace(TRIAL, notices=(NOTICE,)))
    server.fail_next(403, method="POST")
    with pytest.raises(RefusedError, match="event Condemned: the API server answered 403"):
        node.work(host)
    assert node_object_records.is_desired_state_delivered(host)
    node.work(host)
    assert server.events == []
    node_object_records.save_desired_state(host, replace(TRIAL, at="2026-11-22T12:10:00Z"))
    node.work(host)
    assert len(server.events) == 1


def test_event_is_resent_after_http_503(host: Host, server: ApiServer) -> None:
    node_object_records.save_desired_state(host, replace(TRIAL, notices=(NOTICE,)))
    server.fail_next(503, method="POST")
    with pytest.raises(ClusterAwayError, match="event Condemned"):
        node.work(host)
    assert not node_object_records.is_desired_state_delivered(host)
    node.work(host)
    assert len(server.events) == 1


def test_new_event_is_sent_once_even_if_list_of_sent_events_is_full(
    host: Host, server: ApiServer
) -> None:
    """The key of an Event begins with the id of its boot, which is random."""
    earlier = tuple(
        f"ffff{number:04}-bootproven" for number in range(node_object_records.NOTICES_REMEMBERED)
    )
    node_object_records.save_delivered_state(
        host,
        node_object_records.DeliveredNodeState(
            desired=TRIAL, cordoned=True, foreign=False, notices=earlier
        ),
    )
    node_object_records.save_desired_state(
        host, replace(TRIAL, notices=(replace(NOTICE, key="0000-stranded"),))
    )
    node.work(host)
    assert len(server.events) == 1
    assert node_object_records.load_undelivered_notices(host) == ()


@pytest.mark.parametrize("status", [0, 500, 503])
def test_connection_failure_or_5xx_marks_api_server_as_unreachable(
    host: Host, server: ApiServer, status: int
) -> None:
    if status:
        server.fail_next(status, times=4)
    else:
        server.refuse_connections()
    with pytest.raises(ClusterAwayError):
        node.work(host)
    assert met(host) == Met(address=server.url, answered=False, is_own=True)


@pytest.mark.parametrize(
    ("address", "manifest", "own"),
    [
        ("https://10.0.0.9:6443", "", False),
        ("https://api.example:6443", "", False),
        ("https://api.example:6443", "kube-apiserver.yaml", True),
        ("https://api.example:6443", "kube-apiserver-pod.yaml", True),
        ("https://127.0.0.1:6444", "", True),
        ("https://localhost:6443", "", True),
        ("https://[::1]:6443", "", True),
        ("https://127.example:6443", "", False),
    ],
)
def test_local_api_server_is_detected_by_loopback_or_static_manifest(
    host: Host, address: str, manifest: str, own: object
) -> None:
    folder = host.path("/etc/kubernetes/manifests")
    folder.mkdir(parents=True)
    if manifest:
        (folder / manifest).touch()
    assert node._is_local_api_server(host, address) is own


# Somebody drains the node while it has our cordon: kubectl sends nothing but evictions


@pytest.fixture
def cordoned(host: Host, server: ApiServer) -> Pods:
    """A node on trial with a pod of a Deployment and two that a drain leaves alone."""
    pods = server.cluster.pods
    pods.now = lambda: "2026-12-22T12:30:00Z"
    pods.add("web", "node-a")
    pods.add("agent", "node-a", owner="DaemonSet")
    pods.add("static", "node-a", owner="Node")
    node.work(host)
    node.work(host)
    return pods


def _prove(host: Host, server: ApiServer) -> tuple[bool, str]:
    """Deliver a sound verdict; return whether the node is cordoned, and what its Event says."""
    notice = replace(NOTICE, key="proven", message=PROVEN.message)
    node_object_records.save_desired_state(host, replace(PROVEN, notices=(notice,)))
    node.work(host)
    spec = server.nodes["node-a"]["spec"]
    return spec.get("unschedulable", False), server.events[-1]["message"]


@pytest.mark.parametrize("look", [True, False], ids=["seen meanwhile", "seen with the verdict"])
def test_node_drained_during_trial_stays_cordoned_with_uncordon_hint(
    host: Host, server: ApiServer, cordoned: Pods, *, look: bool
) -> None:
    """The pods may be gone before anybody looks."""
    for key in cordoned.drained("node-a"):
        cordoned.evict(key)
        cordoned.end(key)
    if look:
        node.work(host)
    is_cordoned, told = _prove(host, server)
    assert is_cordoned
    assert "the node stays cordoned for whoever drained it" in told
    assert "«kubectl uncordon node-a» ends that" in told
    delivered = node_object_records.load_delivered_state(host)
    assert isinstance(delivered, node_object_records.DeliveredNodeState)
    assert (delivered.foreign, delivered.whose[:8]) == (True, "cordoned")
    server.uncordon_as("kubectl-uncordon")
    node.work(host)
    assert server.nodes["node-a"]["spec"] == {}


def _hold_up_drain(host: Host, pods: Pods) -> None:
    """Evict one of two pods, as a drain does if a PodDisruptionBudget protects the other."""
    write(host.root, "/proc/uptime", "100.00 0.00\n")
    pods.add("protected", "node-a")
    pods.evict("web")
    pods.end("web")


def test_drain_blocked_by_disruption_budget_keeps_the_cordon(
    host: Host, server: ApiServer, cordoned: Pods
) -> None:
    _hold_up_drain(host, cordoned)
    is_cordoned, told = _prove(host, server)
    assert is_cordoned
    assert "the node stays cordoned for a drain that has begun" in told
    assert "uncordon" not in told
    node.work(host)
    cordoned.evict("protected")
    node.work(host)
    write(host.root, "/proc/uptime", f"{AFTER_BOOT:.2f} 0.00\n")
    node.work(host)
    assert server.nodes["node-a"]["spec"] == {"unschedulable": True}
    assert OWNERSHIP not in server.nodes["node-a"]["metadata"]["annotations"]


def test_node_is_uncordoned_after_timeout_if_drain_makes_no_progress(
    host: Host, server: ApiServer, cordoned: Pods
) -> None:
    _hold_up_drain(host, cordoned)
    assert _prove(host, server)[0]
    write(host.root, "/proc/uptime", f"{AFTER_BOOT:.2f} 0.00\n")
    node.work(host)
    assert server.nodes["node-a"]["spec"] == {}
    assert not host.exists(PODS)


def test_manual_uncordon_ends_wait_for_blocked_drain(
    host: Host, server: ApiServer, cordoned: Pods
) -> None:
    _hold_up_drain(host, cordoned)
    _prove(host, server)
    server.uncordon_as("kubectl-uncordon")
    node.work(host)
    assert server.nodes["node-a"]["spec"] == {}


def test_node_is_uncordoned_if_eviction_happened_before_reboot(
    host: Host, server: ApiServer, cordoned: Pods
) -> None:
    """Who rebooted the node has evicted its pods, and uncordoned it when it was back."""
    cordoned.now = lambda: "2026-12-22T11:59:00Z"
    cordoned.evict("web")
    node.work(host)
    cordoned.end("web")
    assert not _prove(host, server)[0]


def test_node_stays_cordoned_if_drained_during_reboot(host: Host, server: ApiServer) -> None:
    """The kubelet ends the pods once it is back, maybe before the first look."""
    host.path("/proc/uptime").write_text("10.00 0.00\n")
    records.save(
        host,
        duration_and_counter_records.ABSENCE,
        Downtime(boot="before", since="2026-12-22T12:00:00Z"),
    )
    pods = server.cluster.pods
    pods.now = lambda: "2026-12-22T12:01:00Z"
    pods.add("web", "node-a")
    pods.evict("web")
    _at(server, 2)
    node.work(host)
    node.work(host)
    pods.end("web")
    assert _prove(host, server)[0]


def test_pod_exit_without_eviction_is_not_treated_as_drain(
    host: Host, server: ApiServer, cordoned: Pods
) -> None:
    cordoned.end("web")
    assert not _prove(host, server)[0]


def test_node_is_uncordoned_and_error_logged_if_watch_on_pods_has_expired(
    host: Host, server: ApiServer, cordoned: Pods, capsys: pytest.CaptureFixture[str]
) -> None:
    cordoned.evict("web")
    cordoned.end("web")
    gone = failure(410, "too old resource version: 1 (2)")
    event = json.dumps({"type": "ERROR", "object": gone.body})
    server.fail_next(200, path="watch=1", answer=Refused(200, event))
    assert not _prove(host, server)[0]
    assert "too old resource version" in capsys.readouterr().err


@pytest.mark.parametrize("answer", [None, Refused(200, {"kind": "Table"})], ids=["403", "odd"])
def test_node_is_uncordoned_if_pod_listing_fails(
    host: Host,
    server: ApiServer,
    cordoned: Pods,
    capsys: pytest.CaptureFixture[str],
    answer: Refused | None,
) -> None:
    cordoned.evict("web")
    server.fail_next(403, method="GET", path="/pods", answer=answer)
    assert not _prove(host, server)[0]
    assert "whether somebody drains this node is not known: " in capsys.readouterr().err


def test_cordon_is_kept_if_operator_removes_ownership_annotation(
    host: Host, server: ApiServer
) -> None:
    """As the manual has it: kubectl annotate node NODE trialboot.io/cordoned-"""
    node.work(host)
    server.change("node-a", {"metadata": {"annotations": {OWNERSHIP: None}}}, "kubectl-annotate")
    node.work(host)
    assert _prove(host, server)[0]


# How long a trial keeps the node out of service


def _at(server: ApiServer, minute: int) -> None:
    server.date = f"Tue, 22 Dec 2026 12:{minute:02}:00 GMT"


def test_node_downtime_is_measured_by_api_server_clock(host: Host, server: ApiServer) -> None:
    """This host's own clock is never asked: it may be wrong after the start."""
    host.path("/proc/uptime").write_text("1030.00 0.00\n")
    records.save(host, request_records.ORDERED, 1000.0)
    node_object_records.save_desired_state(host, replace(TRIAL, reason="TrialAhead"))
    _at(server, 0)
    node.work(host)
    host.path("/proc/sys/kernel/random/boot_id").write_text("next\n")
    for minute, desired in ((1, TRIAL), (2, PROVEN), (9, PROVEN)):
        _at(server, minute)
        node_object_records.save_desired_state(host, replace(desired, boot="next"))
        node.work(host)
    absence = records.load(host, duration_and_counter_records.ABSENCE, Downtime)
    assert isinstance(absence, Downtime)
    assert (absence.boot, absence.seconds) == ("next", 150.0)


def test_downtime_is_unknown_if_a_crash_follows_an_uncordon_by_hand(
    host: Host, server: ApiServer
) -> None:
    write(host.root, "/proc/uptime", "30.00 0.00\n")
    server.cordon_as("kubectl-drain")
    ahead = replace(TRIAL, reason="TrialAhead")
    for boot, desired in (("old", ahead), ("trial", PROVEN), ("crashed", PROVEN)):
        write(host.root, "/proc/sys/kernel/random/boot_id", boot)
        node_object_records.save_desired_state(host, replace(desired, boot=boot))
        node.work(host)
        if boot == "trial":
            server.uncordon_as("kubectl-uncordon")
    assert duration_and_counter_records.ABSENCE.load(host) is None


@pytest.mark.parametrize(
    ("path", "text"),
    [
        ("/var/lib/kubelet/pods/a", ""),
        ("/etc/trialboot/trialboot.toml", 'node.name = "node-a"'),
        (node_object_records.DELIVERED, ""),
    ],
)
def test_missing_credential_is_trouble_only_on_a_node(tmp_path, path: str, text: str) -> None:
    plain = folder_host(tmp_path / "plain")
    write(plain.root, "/proc/sys/kernel/random/boot_id", TRIAL.boot)
    node_object_records.save_desired_state(plain, TRIAL)
    node.work(plain)
    assert plain.exists(node_object_records.NO_CLUSTER)
    if path == node_object_records.DELIVERED:
        node_object_records.DELIVERED.save(
            plain,
            node_object_records.DeliveredNodeState(desired=TRIAL, cordoned=True, foreign=False),
        )
    else:
        write(plain.root, path, text)
    with pytest.raises(ClusterError, match=r"node\.enabled = false"):
        node.work(plain)
    assert not plain.exists(node_object_records.NO_CLUSTER)


@pytest.mark.parametrize(("cordoned", "is_set"), [(0, True), (1, True), (2, False)])
def test_broken_node_cordons_itself_only_while_half_of_the_nodes_stay_in_service(
    host: Host, server: ApiServer, cordoned: int, *, is_set: bool
) -> None:
    server.add_board()
    for number, name in enumerate(("node-b", "node-c", "node-d")):
        server.add_node(name)
        if number < cordoned:
            server.cordon_as("kubectl-cordon", name)
    node_object_records.save_desired_state(host, replace(TRIAL, needs_room=True))
    node.work(host)
    assert server.nodes["node-a"]["spec"].get("unschedulable", False) is is_set
    assert node_object_records.load_delivered_state(host).lacks_room is not is_set


def test_broken_node_that_cannot_see_the_others_cordons_itself(
    host: Host, server: ApiServer
) -> None:
    server.fail_next(403, path="includeObject", times=9)
    node_object_records.save_desired_state(host, replace(TRIAL, needs_room=True))
    node.work(host)
    assert server.nodes["node-a"]["spec"]["unschedulable"]
