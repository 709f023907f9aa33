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
from trialboot.cluster.api import Api, Body
from trialboot.cluster.cordon import OWNERSHIP
from trialboot.cluster.node import (
    CONDITION,
    NodeUpdate,
    deliver,
    is_ready,
    node_name,
)
from trialboot.core.errors import ClusterAwayError, ClusterError, RefusedError
from trialboot.core.trial.node import DesiredState, following
from trialboot.host.door import Host

pytestmark = pytest.mark.usefixtures("compared")

NOBODY: frozenset[str] = frozenset()


def _send(
    api: Api, desired: DesiredState, done: frozenset[str] = NOBODY, boot: str = TRIAL.boot
) -> NodeUpdate:
    return deliver(api, "node-a", desired, boot=boot, done=done)


def _node(server: ApiServer) -> tuple[bool, str | None]:
    node = server.nodes["node-a"]
    ownership = node["metadata"].get("annotations", {}).get(OWNERSHIP)
    return node["spec"].get("unschedulable", False), ownership


# Who we are


def test_the_cluster_says_which_node_we_are(api: Api) -> None:
    assert node_name(api) == "node-a"
    assert node_name(api, "node-a") == "node-a"


def test_another_configured_name_is_refused_naming_both(api: Api) -> None:
    with pytest.raises(ClusterError, match="'node-b', but the credential is that of 'node-a'"):
        node_name(api, "node-b")


def test_a_certificate_says_it_without_a_request(api: Api, server: ApiServer) -> None:
    assert node_name(api) == "node-a"
    assert server.log == []


@pytest.fixture
def token(host: Host, server: ApiServer) -> Iterator[Api]:
    server.tokens = {"t": "system:node:node-a"}
    ca = "/var/lib/kubelet/pki/ca.crt"
    cluster = {"server": server.url, "certificate-authority": ca}
    kubelet.write(host, cluster=cluster, user={"token": "t"})
    with Api(host) as api:
        yield api


def test_of_a_token_the_server_says_it(token: Api, server: ApiServer) -> None:
    assert node_name(token) == "node-a"
    assert [request.path.rpartition("/")[2] for request in server.log] == ["selfsubjectreviews"]


def test_of_a_token_nobody_says_it_where_there_are_no_reviews(
    token: Api, server: ApiServer
) -> None:
    server.fail_next(403, path="selfsubjectreviews")
    with pytest.raises(RefusedError, match="no client certificate"):
        node_name(token)


def test_a_certificate_that_cannot_be_read_is_named_by_the_request(host: Host) -> None:
    host.path("/var/lib/kubelet/pki/client.crt").write_text("scribble")
    with Api(host) as api, pytest.raises(ClusterError, match="certificates cannot be used"):
        node_name(api)


def test_a_credential_that_is_no_nodes_is_refused(host: Host, keys: PKI) -> None:
    kubelet.rotate(host, keys, name="no-prefix")
    with Api(host) as api, pytest.raises(ClusterError, match="that of 'node-a', not of a node"):
        node_name(api)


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
def test_the_node_is_ready_only_if_its_condition_says_so(
    conditions: list[Body] | None, *, ready: bool | None
) -> None:
    assert is_ready({"status": {"conditions": conditions}}) is ready


# The whole delivery


def test_a_trial_cordons_tells_the_condition_and_an_event(api: Api, server: ApiServer) -> None:
    delivered = _send(api, replace(TRIAL, notices=(NOTICE,)))
    assert delivered == NodeUpdate(cordoned=True, ready=True, notices=frozenset({NOTICE.key}))
    cordoned, ownership = _node(server)
    assert (cordoned, json.loads(ownership or "")) == (True, json.loads(OURS))
    assert condition_of(server)["status"] == "Unknown"
    (event,) = server.events
    assert event["metadata"]["name"] == "node-a.trialboot-1f3a-condemned"
    assert event["involvedObject"]["uid"] == "node-a"


def test_cordon_and_receipt_are_one_write_before_all_others(api: Api, server: ApiServer) -> None:
    _send(api, replace(TRIAL, notices=(NOTICE,)))
    paths = [request.path.rpartition("/")[2] for request in server.writes]
    assert paths == ["node-a", "status", "events"]
    body = server.writes[0].body or {}
    assert body["spec"] == {"unschedulable": True}
    assert body["metadata"].keys() == {"resourceVersion", "annotations"}


@pytest.mark.parametrize("desired", [replace(TRIAL, reason="TrialUnsure"), PROVEN])
def test_a_second_delivery_writes_nothing(
    api: Api, server: ApiServer, desired: DesiredState
) -> None:
    notice = replace(NOTICE, reason=desired.reason)
    told = following(None, replace(desired, notices=(notice,)))
    first = _send(api, told)
    server.log.clear()
    at = "2026-11-23T00:00:00Z"
    later = following(told, replace(desired, notices=(replace(notice, at=at),), at=at))
    second = _send(api, later, first.notices)
    assert server.writes == []
    assert second == replace(first, notices=NOBODY)


def test_the_other_conditions_stay(api: Api, server: ApiServer) -> None:
    _send(api, TRIAL)
    kinds = {one["type"] for one in server.nodes["node-a"]["status"]["conditions"]}
    assert kinds == {"Ready", CONDITION}


def test_an_event_that_is_there_already_is_done(api: Api, server: ApiServer) -> None:
    desired = replace(TRIAL, notices=(NOTICE,))
    _send(api, desired)
    assert _send(api, desired).notices == {NOTICE.key}
    assert len(server.events) == 1


def test_a_refused_event_does_not_hide_the_cordon(api: Api, server: ApiServer) -> None:
    server.fail_next(403, method="POST")
    other = replace(NOTICE, key="other")
    delivered = _send(api, replace(TRIAL, notices=(NOTICE, other)))
    assert (delivered.cordoned, delivered.notices) == (True, frozenset({"other"}))
    (refused,) = delivered.trouble
    assert isinstance(refused, RefusedError)
    assert "event Condemned: the API server answered 403" in str(refused)


def test_when_the_server_goes_away_the_rest_waits(api: Api, server: ApiServer) -> None:
    server.fail_next(503, method="POST")
    delivered = _send(api, replace(TRIAL, notices=(NOTICE, replace(NOTICE, key="other"))))
    assert (delivered.notices, len(delivered.trouble)) == (NOBODY, 1)
    assert len(server.writes) == 3


def test_a_condition_that_fails_is_told_as_trouble(api: Api, server: ApiServer) -> None:
    _send(api, TRIAL)
    server.fail_next(422, method="PATCH")
    delivered = _send(api, replace(TRIAL, message="Other words."))
    assert delivered.cordoned
    assert str(delivered.trouble[0]).startswith("condition BootProven: ")


# Who wins the cordon (the interleavings that were measured)


def test_a_foreign_cordon_is_left_alone(api: Api, server: ApiServer) -> None:
    server.cordon_as("kubectl-cordon")
    delivered = _send(api, TRIAL)
    assert delivered.cordoned
    assert delivered.whose
    assert _node(server) == (True, None)
    assert _send(api, PROVEN).whose
    assert _node(server) == (True, None)


def test_our_cordon_is_undone(api: Api, server: ApiServer) -> None:
    _send(api, TRIAL)
    delivered = _send(api, PROVEN)
    assert (delivered.cordoned, delivered.whose) == (False, "")
    assert _node(server) == (False, None)


def test_a_human_who_cordons_a_cordoned_node_changes_nothing(api: Api, server: ApiServer) -> None:
    _send(api, TRIAL)
    server.cordon_as("kubectl-cordon")
    assert not _send(api, PROVEN).cordoned


def test_after_a_humans_uncordon_only_the_annotation_goes(api: Api, server: ApiServer) -> None:
    _send(api, TRIAL)
    server.uncordon_as("kubectl-uncordon")
    server.log.clear()
    _send(api, PROVEN)
    assert _node(server) == (False, None)
    assert "spec" not in (server.writes[0].body or {})


def test_a_humans_own_cordon_outlives_ours(api: Api, server: ApiServer) -> None:
    _send(api, TRIAL)
    server.uncordon_as("kubectl-uncordon")
    server.cordon_as("kubectl-cordon")
    delivered = _send(api, PROVEN)
    assert delivered.cordoned
    assert delivered.whose
    assert _node(server) == (True, None)


def test_an_uncordon_is_repaired_twice_and_then_respected(api: Api, server: ApiServer) -> None:
    _send(api, TRIAL)
    for again in (1, 2):
        server.uncordon_as("kured")
        assert _send(api, TRIAL).cordoned
        assert json.loads(_node(server)[1] or "")["again"] == again
    server.uncordon_as("kubectl-uncordon")
    delivered = _send(api, TRIAL)
    assert not delivered.cordoned


FAILED = replace(TRIAL, reason="TrialFailed", condition="False", at="2026-11-22T12:10:00Z")


def _take_off(api: Api, server: ApiServer, desired: DesiredState, *, times: int) -> None:
    for _ in range(times):
        server.uncordon_as("kubectl-uncordon")
        _send(api, desired)


def test_who_takes_a_cordon_off_for_good_stays_right(api: Api, server: ApiServer) -> None:
    """Not through other reasons, a boot into the known-good, or a cordon of his own."""
    trial = following(None, TRIAL)
    _send(api, trial)
    _take_off(api, server, trial, times=3)
    unsure = following(trial, replace(TRIAL, reason="TrialUnsure", at="2026-11-22T12:05:00Z"))
    failed = following(unsure, replace(FAILED, boot="back"))
    stranded = following(failed, replace(FAILED, boot="back", reason="Stranded"))
    for desired, boot in ((unsure, trial.boot), (unsure, "back"), (failed, "back")):
        assert not _send(api, desired, boot=boot).cordoned
    server.cordon_as("kubectl-cordon")
    assert _send(api, stranded, boot="back").whose
    server.uncordon_as("kubectl-uncordon")
    server.log.clear()
    assert not _send(api, stranded, boot="later").cordoned
    assert [request.method for request in server.log] == ["GET"]


@pytest.mark.parametrize("frees", [True, False], ids=["after a sound verdict", "at once"])
def test_the_next_trial_cordons_anew(api: Api, server: ApiServer, *, frees: bool) -> None:
    trial = following(None, TRIAL)
    _send(api, trial)
    _take_off(api, server, trial, times=3)
    before = trial
    if frees:
        before = following(trial, PROVEN)
        _send(api, before)
        assert _node(server) == (False, None)
    later = following(before, replace(TRIAL, boot="next", at="2026-11-23T12:00:00Z"))
    assert _send(api, later, boot="next").cordoned
    _take_off(api, server, later, times=2)
    assert _node(server)[0]


def test_what_others_undo_after_each_reboot_adds_up_to_no_wish(
    api: Api, server: ApiServer
) -> None:
    """Every boot may bring an uncordon by kured, and one by the system upgrade controller."""
    trial = following(None, TRIAL)
    failed = following(trial, FAILED)
    _send(api, trial)
    for boot in (TRIAL.boot, "back", "again"):
        for _ in range(2):
            server.uncordon_as("kured")
            assert _send(api, failed, boot=boot).cordoned


def test_a_cordon_of_kured_is_replaced_by_ours_once_kured_takes_it_off(
    api: Api, server: ApiServer
) -> None:
    server.cordon_as("kured")
    assert _send(api, TRIAL).whose
    server.uncordon_as("kured")
    assert _send(api, TRIAL) == NodeUpdate(cordoned=True, ready=True)
    assert "again" not in json.loads(_node(server)[1] or "")


def test_a_node_that_was_registered_again_says_all_of_it_again(
    api: Api, server: ApiServer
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


def test_a_cordon_with_all_that_is_told_of_it_takes_few_requests(
    api: Api, server: ApiServer
) -> None:
    """And a look at one that stands takes one."""
    desired = replace(TRIAL, notices=(NOTICE,))
    done = deliver(api, node_name(api), desired, boot="6f1c", done=NOBODY).notices
    assert [request.method for request in server.log] == ["GET", "PATCH", "PATCH", "POST"]
    server.log.clear()
    deliver(api, node_name(api), desired, boot="6f1c", done=done)
    assert [request.method for request in server.log] == ["GET"]


def test_other_reasons_renew_the_annotation_of_a_standing_cordon(
    api: Api, server: ApiServer
) -> None:
    trial = following(None, TRIAL)
    _send(api, trial)
    _send(api, following(trial, replace(FAILED, boot="back")), boot="back")
    cordoned, ownership = _node(server)
    assert (cordoned, json.loads(ownership or "")) == (
        True,
        {"by": "trialboot", "boot": "back", "at": AT, "reason": "TrialFailed"},
    )
    assert not _send(api, PROVEN).cordoned


@pytest.mark.parametrize("conflicts", [1, 4])
def test_a_conflict_is_read_and_decided_again(api: Api, server: ApiServer, conflicts: int) -> None:
    server.fail_next(409, method="PATCH", times=conflicts)
    assert _send(api, TRIAL).cordoned
    assert [one.method for one in server.log[:2]] == ["GET", "PATCH"]


def test_five_conflicts_are_enough(api: Api, server: ApiServer) -> None:
    server.fail_next(409, method="PATCH", times=5)
    with pytest.raises(ClusterAwayError, match="changed by others 5 times"):
        _send(api, TRIAL)
    assert len(server.log) == 10


def test_a_write_of_unknown_outcome_is_read_before_it_is_repeated(
    api: Api, server: ApiServer
) -> None:
    server.fail_next(504, method="PATCH", applied=True)
    assert _send(api, TRIAL).cordoned
    cordons = [one for one in server.writes if one.path.endswith("/node-a")]
    assert len(cordons) == 1


def test_a_write_that_got_lost_is_repeated_once(api: Api, server: ApiServer) -> None:
    server.fail_next(504, method="PATCH")
    assert _send(api, TRIAL).cordoned
    server.fail_next(504, method="PATCH", times=2)
    with pytest.raises(ClusterAwayError):
        _send(api, PROVEN)


def test_a_stranger_at_the_address_is_away(api: Api, server: ApiServer) -> None:
    server.fail_next(200, answer=Refused(200, {"kind": "Status", "metadata": {}}))
    with pytest.raises(ClusterAwayError, match="sent no Node"):
        _send(api, TRIAL)
