"""The Node is brought to the desired state, and nothing of anybody else's is undone."""

import json
from collections.abc import Iterator
from dataclasses import replace

import pytest

from tests.fakes import kubelet
from tests.fakes.apiserver import ApiServer
from tests.fakes.kube_answers import Refused
from tests.fakes.pki import PKI
from tests.unit.cluster.desired_states import AT, NOTICE, OURS, PROVEN, TRIAL, condition_of
from trialboot.cluster.api import ApiClient, Body
from trialboot.cluster.cordon import OWNERSHIP
from trialboot.cluster.update_node_object import (
    CONDITION,
    NodeWriteResult,
    is_node_ready,
    reconcile_node,
    resolve_node_name,
)
from trialboot.core.errors import ClusterAwayError, ClusterError, RefusedError
from trialboot.core.trial.desired_node_state import (
    DesiredNodeState,
    merge_with_previous_desired_state,
)
from trialboot.host.host import Host

pytestmark = pytest.mark.usefixtures("compared")

NOBODY: frozenset[str] = frozenset()


def _send(
    api: ApiClient,
    desired: DesiredNodeState,
    done: frozenset[str] = NOBODY,
    boot: str = TRIAL.boot,
) -> NodeWriteResult:
    return reconcile_node(api, "node-a", desired, boot=boot, done=done)


def _node(server: ApiServer) -> tuple[bool, str | None]:
    node = server.nodes["node-a"]
    ownership = node["metadata"].get("annotations", {}).get(OWNERSHIP)
    return node["spec"].get("unschedulable", False), ownership


# Who we are


def test_node_name_comes_from_the_credential(api: ApiClient) -> None:
    assert resolve_node_name(api) == "node-a"
    assert resolve_node_name(api, "node-a") == "node-a"


def test_configured_node_name_is_rejected_if_credential_names_other_node(api: ApiClient) -> None:
    with pytest.raises(ClusterError, match="'node-b', but the credential is that of 'node-a'"):
        resolve_node_name(api, "node-b")


def test_node_name_is_read_from_certificate_without_a_request(
    api: ApiClient, server: ApiServer
) -> None:
    assert resolve_node_name(api) == "node-a"
    assert server.log == []


@pytest.fixture
def token(host: Host, server: ApiServer) -> Iterator[ApiClient]:
    server.tokens = {"t": "system:node:node-a"}
    ca = "/var/lib/kubelet/pki/ca.crt"
    cluster = {"server": server.url, "certificate-authority": ca}
    kubelet.write(host, cluster=cluster, user={"token": "t"})
    with ApiClient(host) as api:
        yield api


def test_node_name_for_token_comes_from_selfsubjectreview(
    token: ApiClient, server: ApiServer
) -> None:
    assert resolve_node_name(token) == "node-a"
    assert [request.path.rpartition("/")[2] for request in server.log] == ["selfsubjectreviews"]


def test_resolving_node_name_fails_if_selfsubjectreview_is_forbidden(
    token: ApiClient, server: ApiServer
) -> None:
    server.fail_next(403, path="selfsubjectreviews")
    with pytest.raises(RefusedError, match="no client certificate"):
        resolve_node_name(token)


def test_resolving_node_name_fails_if_client_certificate_is_corrupt(host: Host) -> None:
    host.path("/var/lib/kubelet/pki/client.crt").write_text("scribble")
    with ApiClient(host) as api, pytest.raises(ClusterError, match="certificates cannot be used"):
        resolve_node_name(api)


def test_credential_without_system_node_prefix_is_rejected(host: Host, keys: PKI) -> None:
    kubelet.rotate(host, keys, name="no-prefix")
    with (
        ApiClient(host) as api,
        pytest.raises(ClusterError, match="that of 'node-a', not of a node"),
    ):
        resolve_node_name(api)


@pytest.mark.parametrize(
    ("conditions", "ready"),
    [
        ([], None),
        ([{"type": "DiskPressure", "status": "True"}], None),
        ([{"type": "Ready", "status": "True"}], True),
        ([{"type": "Ready", "status": "False"}], False),
        ([{"type": "Ready", "status": "Unknown"}], False),
        (None, None),
    ],
)
def test_readiness_comes_from_ready_condition(
    conditions: list[Body] | None, *, ready: bool | None
) -> None:
    assert is_node_ready({"status": {"conditions": conditions}}) is ready


# The whole delivery


def test_trial_sets_cordon_and_condition_and_creates_event(
    api: ApiClient, server: ApiServer
) -> None:
    delivered = _send(api, replace(TRIAL, notices=(NOTICE,)))
    assert delivered == NodeWriteResult(cordoned=True, ready=True, notices=frozenset({NOTICE.key}))
    cordoned, ownership = _node(server)
    assert (cordoned, json.loads(ownership or "")) == (True, json.loads(OURS))
    assert condition_of(server)["status"] == "Unknown"
    (event,) = server.events
    assert event["metadata"]["name"] == "node-a.trialboot-1f3a-condemned"
    assert event["involvedObject"]["uid"] == "node-a"


def test_first_write_sets_both_cordon_and_ownership_annotation(
    api: ApiClient, server: ApiServer
) -> None:
    _send(api, replace(TRIAL, notices=(NOTICE,)))
    paths = [request.path.rpartition("/")[2] for request in server.writes]
    assert paths == ["node-a", "status", "events"]
    body = server.writes[0].body or {}
    assert body["spec"] == {"unschedulable": True}
    assert body["metadata"].keys() == {"resourceVersion", "annotations"}


@pytest.mark.parametrize("desired", [replace(TRIAL, reason="TrialUnsure"), PROVEN])
def test_repeated_sync_of_same_desired_state_writes_nothing(
    api: ApiClient, server: ApiServer, desired: DesiredNodeState
) -> None:
    notice = replace(NOTICE, reason=desired.reason)
    told = merge_with_previous_desired_state(None, replace(desired, notices=(notice,)))
    first = _send(api, told)
    server.log.clear()
    at = "2026-11-23T00:00:00Z"
    later = merge_with_previous_desired_state(
        told, replace(desired, notices=(replace(notice, at=at),), at=at)
    )
    second = _send(api, later, first.notices)
    assert server.writes == []
    assert second == replace(first, notices=NOBODY)


def test_other_node_conditions_are_preserved(api: ApiClient, server: ApiServer) -> None:
    _send(api, TRIAL)
    kinds = {one["type"] for one in server.nodes["node-a"]["status"]["conditions"]}
    assert kinds == {"Ready", CONDITION}


def test_already_existing_kubernetes_event_is_treated_as_delivered(
    api: ApiClient, server: ApiServer
) -> None:
    desired = replace(TRIAL, notices=(NOTICE,))
    _send(api, desired)
    assert _send(api, desired).notices == {NOTICE.key}
    assert len(server.events) == 1


def test_http_403_for_one_event_does_not_affect_cordon_or_other_events(
    api: ApiClient, server: ApiServer
) -> None:
    server.fail_next(403, method="POST")
    other = replace(NOTICE, key="other")
    delivered = _send(api, replace(TRIAL, notices=(NOTICE, other)))
    assert (delivered.cordoned, delivered.notices) == (True, frozenset({"other"}))
    (refused,) = delivered.trouble
    assert isinstance(refused, RefusedError)
    assert "event Condemned: the API server answered 403" in str(refused)


def test_remaining_events_are_postponed_after_503(api: ApiClient, server: ApiServer) -> None:
    server.fail_next(503, method="POST")
    delivered = _send(api, replace(TRIAL, notices=(NOTICE, replace(NOTICE, key="other"))))
    assert (delivered.notices, len(delivered.trouble)) == (NOBODY, 1)
    assert len(server.writes) == 3


def test_rejected_condition_update_is_reported(api: ApiClient, server: ApiServer) -> None:
    _send(api, TRIAL)
    server.fail_next(422, method="PATCH")
    delivered = _send(api, replace(TRIAL, message="Other words."))
    assert delivered.cordoned
    assert str(delivered.trouble[0]).startswith("condition BootProven: ")


# Who wins the cordon (the interleavings that were measured)


def test_cordon_set_by_someone_else_is_kept(api: ApiClient, server: ApiServer) -> None:
    server.cordon_as("kubectl-cordon")
    delivered = _send(api, TRIAL)
    assert delivered.cordoned
    assert delivered.whose
    assert _node(server) == (True, None)
    assert _send(api, PROVEN).whose
    assert _node(server) == (True, None)


@pytest.mark.parametrize(
    ("manager", "advice"),
    [
        ("kubectl-cordon", "«kubectl uncordon node-a» ends that"),
        ("upgrade.yml", "if that play has stopped, run it again"),
        ("kured", "kured ends that"),
    ],
)
def test_advice_on_a_cordon_fits_its_owner_and_is_not_published_for_a_faulty_node(
    api: ApiClient, server: ApiServer, manager: str, advice: str
) -> None:
    server.cordon_as(manager)
    whose = _send(api, PROVEN).whose
    assert whose.startswith(f"cordoned by {manager}; {advice}")
    assert condition_of(server)["message"].endswith(whose)
    _send(api, replace(PROVEN, reason="NetworkWorse", condition="False"))
    assert condition_of(server)["message"].endswith(f"the node stays cordoned by {manager}")


def test_trialboot_cordon_is_removed_after_sound_verdict(
    api: ApiClient, server: ApiServer
) -> None:
    _send(api, TRIAL)
    delivered = _send(api, PROVEN)
    assert (delivered.cordoned, delivered.whose) == (False, "")
    assert _node(server) == (False, None)


def test_kubectl_cordon_during_trial_does_not_prevent_uncordon(
    api: ApiClient, server: ApiServer
) -> None:
    _send(api, TRIAL)
    server.cordon_as("kubectl-cordon")
    assert not _send(api, PROVEN).cordoned


def test_only_ownership_annotation_is_removed_if_node_is_already_uncordoned(
    api: ApiClient, server: ApiServer
) -> None:
    _send(api, TRIAL)
    server.uncordon_as("kubectl-uncordon")
    server.log.clear()
    _send(api, PROVEN)
    assert _node(server) == (False, None)
    assert "spec" not in (server.writes[0].body or {})


def test_manual_cordon_after_manual_uncordon_is_kept(api: ApiClient, server: ApiServer) -> None:
    _send(api, TRIAL)
    server.uncordon_as("kubectl-uncordon")
    server.cordon_as("kubectl-cordon")
    delivered = _send(api, PROVEN)
    assert delivered.cordoned
    assert delivered.whose
    assert _node(server) == (True, None)


def test_cordon_is_restored_after_two_uncordons_but_not_after_third(
    api: ApiClient, server: ApiServer
) -> None:
    _send(api, TRIAL)
    for again in (1, 2):
        server.uncordon_as("kured")
        assert _send(api, TRIAL).cordoned
        assert json.loads(_node(server)[1] or "")["again"] == again
    server.uncordon_as("kubectl-uncordon")
    delivered = _send(api, TRIAL)
    assert not delivered.cordoned


FAILED = replace(TRIAL, reason="TrialFailed", condition="False", at="2026-11-22T12:10:00Z")


def _take_off(api: ApiClient, server: ApiServer, desired: DesiredNodeState, *, times: int) -> None:
    for _ in range(times):
        server.uncordon_as("kubectl-uncordon")
        _send(api, desired)


def test_node_stays_uncordoned_across_reboots_after_third_manual_uncordon(
    api: ApiClient, server: ApiServer
) -> None:
    """Not through other reasons, a boot into the known-good, or a cordon of his own."""
    trial = merge_with_previous_desired_state(None, TRIAL)
    _send(api, trial)
    _take_off(api, server, trial, times=3)
    unsure = merge_with_previous_desired_state(
        trial, replace(TRIAL, reason="TrialUnsure", at="2026-11-22T12:05:00Z")
    )
    failed = merge_with_previous_desired_state(unsure, replace(FAILED, boot="back"))
    stranded = merge_with_previous_desired_state(
        failed, replace(FAILED, boot="back", reason="Stranded")
    )
    for desired, boot in ((unsure, trial.boot), (unsure, "back"), (failed, "back")):
        assert not _send(api, desired, boot=boot).cordoned
    server.cordon_as("kubectl-cordon")
    assert _send(api, stranded, boot="back").whose
    server.uncordon_as("kubectl-uncordon")
    server.log.clear()
    assert not _send(api, stranded, boot="later").cordoned
    assert [request.method for request in server.log] == ["GET"]


@pytest.mark.parametrize("frees", [True, False], ids=["after a sound verdict", "at once"])
def test_new_trial_cordons_again_after_repeated_manual_uncordons(
    api: ApiClient, server: ApiServer, *, frees: bool
) -> None:
    trial = merge_with_previous_desired_state(None, TRIAL)
    _send(api, trial)
    _take_off(api, server, trial, times=3)
    before = trial
    if frees:
        before = merge_with_previous_desired_state(trial, PROVEN)
        _send(api, before)
        assert _node(server) == (False, None)
    later = merge_with_previous_desired_state(
        before, replace(TRIAL, boot="next", at="2026-11-23T12:00:00Z")
    )
    assert _send(api, later, boot="next").cordoned
    _take_off(api, server, later, times=2)
    assert _node(server)[0]


def test_uncordon_count_is_reset_on_each_boot(api: ApiClient, server: ApiServer) -> None:
    """Every boot may bring an uncordon by kured, and one by the system upgrade controller."""
    trial = merge_with_previous_desired_state(None, TRIAL)
    failed = merge_with_previous_desired_state(trial, FAILED)
    _send(api, trial)
    for boot in (TRIAL.boot, "back", "again"):
        for _ in range(2):
            server.uncordon_as("kured")
            assert _send(api, failed, boot=boot).cordoned


def test_trialboot_cordons_node_after_kured_uncordons_it(
    api: ApiClient, server: ApiServer
) -> None:
    server.cordon_as("kured")
    assert _send(api, TRIAL).whose
    server.uncordon_as("kured")
    assert _send(api, TRIAL) == NodeWriteResult(cordoned=True, ready=True)
    assert "again" not in json.loads(_node(server)[1] or "")


def test_recreated_node_gets_its_cordon_and_condition_and_event(
    api: ApiClient, server: ApiServer
) -> None:
    first = _send(api, TRIAL)
    _take_off(api, server, TRIAL, times=3)
    del server.nodes["node-a"]
    with pytest.raises(ClusterAwayError, match="not registered yet"):
        _send(api, TRIAL)
    server.add_node("node-a")
    pending = replace(TRIAL, notices=(NOTICE,))
    assert _send(api, pending) == replace(first, notices=frozenset({NOTICE.key}))
    assert condition_of(server)["status"] == "Unknown"
    assert len(server.events) == 1


def test_first_sync_sends_four_requests_and_second_sync_sends_one(
    api: ApiClient, server: ApiServer
) -> None:
    """And a look at one that stands takes one."""
    desired = replace(TRIAL, notices=(NOTICE,))
    done = reconcile_node(api, resolve_node_name(api), desired, boot="6f1c", done=NOBODY).notices
    assert [request.method for request in server.log] == ["GET", "PATCH", "PATCH", "POST"]
    server.log.clear()
    reconcile_node(api, resolve_node_name(api), desired, boot="6f1c", done=done)
    assert [request.method for request in server.log] == ["GET"]


def test_changed_reason_updates_annotation_of_existing_cordon(
    api: ApiClient, server: ApiServer
) -> None:
    trial = merge_with_previous_desired_state(None, TRIAL)
    _send(api, trial)
    _send(api, merge_with_previous_desired_state(trial, replace(FAILED, boot="back")), boot="back")
    cordoned, ownership = _node(server)
    assert (cordoned, json.loads(ownership or "")) == (
        True,
        {"by": "trialboot", "boot": "back", "at": AT, "reason": "TrialFailed"},
    )
    assert not _send(api, PROVEN).cordoned


@pytest.mark.parametrize("conflicts", [1, 4])
def test_patch_conflict_is_retried_after_rereading_node(
    api: ApiClient, server: ApiServer, conflicts: int
) -> None:
    server.fail_next(409, method="PATCH", times=conflicts)
    assert _send(api, TRIAL).cordoned
    assert [one.method for one in server.log[:2]] == ["GET", "PATCH"]


def test_sync_gives_up_after_five_conflicts(api: ApiClient, server: ApiServer) -> None:
    server.fail_next(409, method="PATCH", times=5)
    with pytest.raises(ClusterAwayError, match="changed by others 5 times"):
        _send(api, TRIAL)
    assert len(server.log) == 10


def test_timed_out_patch_is_not_repeated_if_server_applied_it(
    api: ApiClient, server: ApiServer
) -> None:
    server.fail_next(504, method="PATCH", applied=True)
    assert _send(api, TRIAL).cordoned
    cordons = [one for one in server.writes if one.path.endswith("/node-a")]
    assert len(cordons) == 1


def test_timed_out_patch_is_retried_once_if_server_did_not_apply_it(
    api: ApiClient, server: ApiServer
) -> None:
    server.fail_next(504, method="PATCH")
    assert _send(api, TRIAL).cordoned
    server.fail_next(504, method="PATCH", times=2)
    with pytest.raises(ClusterAwayError):
        _send(api, PROVEN)


def test_response_that_is_not_a_node_object_raises_retryable_error(
    api: ApiClient, server: ApiServer
) -> None:
    server.fail_next(200, answer=Refused(200, {"kind": "Status", "metadata": {}}))
    with pytest.raises(ClusterAwayError, match="sent no Node"):
        _send(api, TRIAL)
