"""trialboot and kubectl at a real API server, each with its own credential.

Each answer of the fake API server is compared with the real one in tests/unit/cluster.
"""

import json
from dataclasses import replace

import pytest

from tests.fakes import kubelet
from tests.fakes.kube_cluster import BOARD_PATH, MERGE
from tests.system.kubeserver import MANIFEST
from tests.unit.cluster.desired_states import NOTICE, PROVEN, TRIAL
from tests.unit.features.fleet.board_requests import entry
from trialboot.cluster.api import ApiClient, ConflictError
from trialboot.core.errors import ClusterAwayError, RefusedError
from trialboot.core.rollout.board_entries import (
    PACKAGES_FAILED,
    UPGRADE,
    PackagesFailed,
    Upgrading,
)
from trialboot.core.status_enums import BoardReportKind
from trialboot.features.fleet.board_client import (
    read_board,
    supports_admission_policies,
    write_entry,
)
from trialboot.features.fleet.rules.board.board_format import MAX_ENTRY_BYTES, serialize_entry
from trialboot.host.host import utc_now
from trialboot.records import node_object_records
from trialboot.workers import node


@pytest.fixture
def host(tmp_path, kube):
    """A node that has just registered, with a kubelet's credential and nothing else."""
    for kind in ("nodes", "namespaces/default/events"):
        kube.ask("DELETE", f"/api/v1/{kind}")
    made = replace(kubelet.install(tmp_path, kube.keys, kube.url), now=utc_now)
    made.path("/proc/sys/kernel/random").mkdir(parents=True)
    made.path("/proc/sys/kernel/random/boot_id").write_text(TRIAL.boot)
    made.path("/proc/uptime").write_text("1000.00 0.00\n")
    with ApiClient(made) as api:
        labels = {"kubernetes.io/hostname": "node-a"}
        api.request("POST", "/api/v1/nodes", {"metadata": {"name": "node-a", "labels": labels}})
    return made


def deliver(host, desired):
    node_object_records.save_desired_state(host, desired)
    node.work(host)
    return node_object_records.load_delivered_state(host)


def found(kube, kind="node"):
    return json.loads(kube.kubectl("get", kind, "--output=json"))["items"]


def test_node_is_cordoned_for_trial_and_uncordoned_after_sound_verdict(host, kube):
    delivered = deliver(host, replace(TRIAL, notices=(NOTICE,)))
    assert (delivered.cordoned, delivered.foreign) == (True, False)
    (seen,) = found(kube)
    assert seen["spec"]["unschedulable"]
    ownership = json.loads(seen["metadata"]["annotations"]["trialboot.io/cordoned"])
    assert ownership["by"] == "trialboot"
    (event,) = found(kube, "event")
    assert (event["reason"], event["involvedObject"]["name"]) == (NOTICE.reason, "node-a")
    assert not deliver(host, PROVEN).cordoned
    (seen,) = found(kube)
    assert "unschedulable" not in seen["spec"]
    assert "trialboot.io/cordoned" not in seen["metadata"]["annotations"]
    (condition,) = seen["status"]["conditions"]
    assert (condition["type"], condition["status"]) == ("BootProven", "True")


def test_manual_kubectl_cordon_is_not_removed_after_trial(host, kube):
    kube.kubectl("cordon", "node-a")
    delivered = deliver(host, TRIAL)
    assert delivered.foreign
    assert delivered.whose.startswith("cordoned by kubectl")
    assert deliver(host, PROVEN).cordoned
    kube.kubectl("uncordon", "node-a")
    assert not deliver(host, PROVEN).cordoned


def test_node_patch_with_stale_resource_version_raises_conflict(host, kube):
    with ApiClient(host) as api:
        seen = api.get("/api/v1/nodes/node-a")["metadata"]["resourceVersion"]
        kube.kubectl("label", "node", "node-a", "a=b")
        patch = {"metadata": {"resourceVersion": seen}, "spec": {"unschedulable": True}}
        with pytest.raises(ConflictError):
            api.patch("/api/v1/nodes/node-a", patch, MERGE)


def test_expired_client_certificate_is_rejected_until_rotated(host, kube):
    kube.keys.issue_node("node-a", name="ended", days=0)
    kubelet.rotate(host, kube.keys, name="ended")
    with ApiClient(host) as api:
        with pytest.raises(ClusterAwayError, match=r"401: Unauthorized.*is still refused"):
            api.get("/api/v1/nodes/node-a")
        kubelet.rotate(host, kube.keys, name="client")
        assert api.get("/api/v1/nodes/node-a")["kind"] == "Node"


def test_kubelet_credential_reads_other_nodes_but_writes_neither_them_nor_its_role(host):
    with ApiClient(host) as api:
        assert [one["metadata"]["name"] for one in api.get("/api/v1/nodes")["items"]] == ["node-a"]
        assert api.request("POST", "/api/v1/nodes", {"metadata": {"name": "node-b"}}).status == 403
        labels = {"metadata": {"labels": {"node-role.kubernetes.io/worker": ""}}}
        with pytest.raises(RefusedError, match="not allowed to modify labels"):
            api.patch("/api/v1/nodes/node-a", labels, MERGE)


# --- the fleet's board, as the manifest makes it ------------------------------------------------


def test_reapplying_manifest_keeps_board_entries(host, kube):
    kube.kubectl("apply", "--filename", MANIFEST)
    with ApiClient(host) as api:
        assert supports_admission_policies(api)
        board = write_entry(api, read_board(api), "node-a", entry())
        kube.kubectl("apply", "--filename", MANIFEST)
        assert read_board(api) == board
        assert board.entry_for_node("node-a") == entry()


OWN, OTHER = "node.node-a", "node.node-b"
DATA = {OWN: "mine", OTHER: "theirs", "gate": "asks"}
DATA |= {f"node.{said}": serialize_entry(entry(said)) for said in BoardReportKind}
DATA |= {
    "note.sound": DATA["node.sound"],
    "node.unwell": serialize_entry(replace(entry(BoardReportKind.SOUND), is_unhealthy=True)),
    "node.earlier": serialize_entry(
        replace(entry(BoardReportKind.SOUND), earlier=(entry(BoardReportKind.WORSE),))
    ),
    "node.upgrading": serialize_entry(Upgrading(node="", at=entry().at, update=UPGRADE)),
    "node.repaired": serialize_entry(
        PackagesFailed(node="", at=entry().at, update=PACKAGES_FAILED)
    ),
}
PROTECTED = ("trying", "worse", "refused", "unwell", "earlier", "upgrading", "repaired")
WRITES = "a node writes only its own entry"
REMOVES = "a node removes only its own entry, or a success"
LONG = f"an entry has {MAX_ENTRY_BYTES} characters at most"
FROZEN = "a node adds no binary data, and makes nothing immutable"
METADATA = "a node leaves the metadata as they are"


@pytest.fixture(scope="module")
def board(kube):
    """A board that people have marked, too."""
    kube.kubectl("apply", "--filename", MANIFEST)
    marked = {"metadata": {"labels": {"a": "b"}}, "data": DATA, "binaryData": {"x": "AAAA"}}
    assert kube.ask("PATCH", BOARD_PATH, marked, {"Content-Type": MERGE})[0] == 200


@pytest.mark.usefixtures("board")
@pytest.mark.parametrize(
    ("patch", "why"),
    [
        ({"data": {OWN: "new"}}, None),
        ({"data": {OWN: None}}, None),
        ({"data": {OWN: "x" * MAX_ENTRY_BYTES}}, None),
        ({"data": {OWN: "x" * (MAX_ENTRY_BYTES + 1)}}, LONG),
        ({"data": {OTHER: "new"}}, WRITES),
        ({"data": {"node.node-c": "new"}}, WRITES),
        ({"data": {"gate": "open"}}, WRITES),
        ({"data": {"gate": None}}, REMOVES),
        ({"data": {OTHER: None}}, REMOVES),
        ({"data": {"node.sound": None, "node.next": None}}, None),
        ({"data": {"note.sound": None}}, REMOVES),
        *(({"data": {f"node.{name}": None}}, REMOVES) for name in PROTECTED),
        ({"data": None}, REMOVES),
        ({"immutable": True}, FROZEN),
        ({"binaryData": {"y": "AAAA"}}, FROZEN),
        ({"metadata": {"labels": {"a": "c"}}}, METADATA),
        ({"metadata": {"labels": None}}, METADATA),
        ({"metadata": {"annotations": {"a": "b"}}}, METADATA),
        ({"metadata": {"finalizers": ["a/b"]}}, METADATA),
    ],
)
def test_admission_policy_lets_node_change_only_own_board_entry(kube, patch, why):
    kind, path = {"Content-Type": MERGE}, f"{BOARD_PATH}?dryRun=All"
    by_node = {"Impersonate-User": "system:node:node-a", "Impersonate-Group": "system:nodes"}
    status, answer = kube.ask("PATCH", path, patch, {**kind, **by_node})
    assert status == (422 if why else 200)
    assert not why or answer["message"].endswith(f"denied request: {why}")
    assert kube.ask("PATCH", path, patch, kind)[0] == 200, "people may do all"
