"""What a node reads of Longhorn, and which reboots wait for it."""

from collections.abc import Iterator
from itertools import pairwise
from typing import Any

import pytest

from tests.fakes.apiserver import ApiServer
from tests.fakes.kube_answers import Refused
from tests.fakes.kube_longhorn import GIB, Longhorn
from tests.system.longhorn_twin import TwinLonghorn
from trialboot.cluster.api import ApiClient
from trialboot.cluster.longhorn import (
    MAX_NODES_READ,
    VOLUMES_PER_REQUEST,
    is_longhorn_node,
    read_replicated_volumes,
    why_longhorn_is_unreadable,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ClusterAwayError
from trialboot.core.kubernetes.replicated_volumes import (
    NeededVolume,
    ReplicatedVolume,
    find_needed_volumes,
)
from trialboot.host.host import Host

OWN = "node-a"
UID = "86e68402-12b6-4ddb-8055-6f79f9ff110e"


@pytest.fixture
def api(host: Host) -> Iterator[ApiClient]:
    """A patient client: a real server delays the first objects of a new kind by seconds."""
    with ApiClient(host, timeout=300) as client:
        yield client


@pytest.fixture
def longhorn(server: ApiServer) -> Longhorn:
    """Longhorn on three nodes, of which the host is the first."""
    for node in (OWN, "b", "c"):
        server.cluster.longhorn.set_node(node)
    return server.cluster.longhorn


@pytest.fixture(
    params=[
        pytest.param(False, id=pytest.HIDDEN_PARAM),
        pytest.param(True, id="and-real", marks=pytest.mark.system),
    ]
)
def twin(request: pytest.FixtureRequest, server: ApiServer) -> Iterator[None]:
    """Run a test twice: in the second round a real API server gets the same requests."""
    if not request.param:
        yield
        return
    server.cluster.longhorn = both = TwinLonghorn(request.getfixturevalue("real"))
    yield
    both.remove()
    assert not both.differences, "\n".join(both.differences)


def read(api: ApiClient, *, is_repair: bool = False) -> tuple[ReplicatedVolume, ...]:
    volumes = read_replicated_volumes(api, OWN, is_repair=is_repair)
    assert not isinstance(volumes, Unknown)
    return volumes


def needs(api: ApiClient, *, is_repair: bool = False) -> tuple[NeededVolume, ...]:
    return find_needed_volumes(read(api, is_repair=is_repair), OWN, is_repair=is_repair)


@pytest.mark.parametrize(
    ("pod", "is_found"),
    [
        ("storage_longhorn-manager-htvr9", True),
        ("longhorn-system_instance-manager-03324fc12a34245d31579d74b9747105", True),
        ("longhorn-system_longhorn-ui-6558f984f4-4mk9h", False),
        ("shop_instance-manager-0", False),
    ],
)
def test_longhorn_is_recognised_by_its_pods_in_any_namespace(
    host: Host, pod: str, *, is_found: bool
) -> None:
    host.path(f"/var/log/pods/{pod}_{UID}").mkdir(parents=True)
    assert is_longhorn_node(host) is is_found


@pytest.mark.usefixtures("twin")
def test_only_replicated_volumes_of_this_node_are_read(api: ApiClient, longhorn: Longhorn) -> None:
    longhorn.set_volume("elsewhere", "b", "c:failed")
    assert read(api) == ()
    longhorn.set_volume("single", OWN)
    longhorn.set_volume("whole", OWN, "b")
    longhorn.set_volume("pvc-1", OWN, "b:rebuilding", ":new", claim="shop/db")
    assert [volume.name for volume in read(api)] == ["shop/db", "whole"]
    assert needs(api) == (
        NeededVolume(
            name="shop/db", awaited=("b",), is_last=True, is_in_use=True, is_rebuilding=True
        ),
    )


@pytest.mark.usefixtures("twin")
def test_longhorn_that_may_not_be_read_is_unknown(api: ApiClient, longhorn: Longhorn) -> None:
    longhorn.set_volume("v", OWN, "b")
    assert why_longhorn_is_unreadable(api) == ""
    longhorn.may_be_read = False
    why = "nodes have no right to list replicas.longhorn.io"
    assert read_replicated_volumes(api, OWN) == Unknown(why)
    assert why_longhorn_is_unreadable(api) == why.replace("replicas", "nodes")


@pytest.mark.usefixtures("twin")
def test_longhorn_with_another_api_is_unknown(api: ApiClient) -> None:
    why = "the API server does not know replicas.v1beta2.longhorn.io"
    assert read_replicated_volumes(api, OWN) == Unknown(why)


@pytest.mark.parametrize("answer", [Refused(503, "starting"), Refused(200, "a captive portal")])
@pytest.mark.parametrize("resource", ["replicas", "nodes", "volumes"])
def test_server_that_is_away_is_no_answer(
    api: ApiClient,
    server: ApiServer,
    longhorn: Longhorn,
    *,
    resource: str,
    answer: Refused,
) -> None:
    longhorn.set_volume("v", OWN, "b:failed")
    server.fail_next(answer.status, answer=answer, path=f"/{resource}?")
    with pytest.raises(ClusterAwayError):
        read(api)


@pytest.mark.parametrize(
    ("other", "node", "is_held"),
    [
        ("good", {}, False),
        ("stopped", {}, False),
        ("failed", {}, True),
        ("rebuilding", {}, True),
        ("new", {}, True),
        ("crashed", {}, True),
        ("unreachable", {}, True),
        ("good", {"down": "ManagerPodDown"}, True),
        ("stopped", {"down": "KubernetesNodeNotReady"}, True),
        ("good", {"down": "KubernetesNodePressure"}, False),
        ("stopped", {"disk": "DiskFilesystemChanged"}, True),
        ("stopped", {"disk": "DiskPressure"}, False),
    ],
)
def test_reboot_waits_unless_the_other_replica_can_serve(
    api: ApiClient,
    longhorn: Longhorn,
    *,
    other: str,
    node: dict[str, str],
    is_held: bool,
) -> None:
    longhorn.set_node("b", **node)
    longhorn.set_volume("v", OWN, f"b:{other}")
    assert bool(needs(api)) is is_held


@pytest.mark.parametrize("own", ["failed", "rebuilding", "new", "crashed"])
def test_node_whose_own_replica_is_lost_is_not_held(
    api: ApiClient, longhorn: Longhorn, own: str
) -> None:
    longhorn.set_volume("v", f"{OWN}:{own}", "b", "c:failed")
    assert needs(api) == ()


def test_rebuild_that_has_not_started_is_no_progress(api: ApiClient, longhorn: Longhorn) -> None:
    longhorn.set_volume("v", OWN, "b:new")
    assert [need.is_rebuilding for need in needs(api)] == [False]


def test_replica_on_an_unknown_node_is_lost(api: ApiClient, longhorn: Longhorn) -> None:
    longhorn.set_volume("v", f"{OWN}:stopped", "gone:stopped")
    assert [need.awaited for need in needs(api)] == [("gone",)]


@pytest.mark.parametrize("left", [(), ("c:failed",), ("c:unreachable",), (":new",)])
def test_deleted_node_is_not_awaited_but_a_spare_one_is(
    api: ApiClient, longhorn: Longhorn, left: tuple[str, ...]
) -> None:
    longhorn.set_node("c", down="KubernetesNodeGone")
    longhorn.set_volume("v", OWN, "b", *left, numberOfReplicas=3)
    assert needs(api) == ()
    longhorn.set_node("spare")
    assert [need.awaited for need in needs(api)] == [("spare",)]


@pytest.mark.parametrize("state", ["new", "failed"])
def test_replica_without_a_node_is_awaited_only_where_it_has_a_place(
    api: ApiClient, longhorn: Longhorn, state: str
) -> None:
    """Longhorn 1.5 and 1.6 create it, and mark it as failed when the volume is detached."""
    longhorn.set_node("c", allowScheduling=False)
    longhorn.set_volume("v", OWN, "b", f":{state}")
    assert needs(api) == ()
    longhorn.set_node("b", down="KubernetesNodeNotReady")
    longhorn.set_volume("v", OWN, f":{state}")
    assert [(need.awaited, need.is_last) for need in needs(api)] == [(("b",), True)]


DISK = {"allowScheduling": True, "storageReserved": 0, "tags": ["ssd"]}


@pytest.mark.parametrize(
    ("node", "volume", "is_held"),
    [
        ({}, {}, True),
        ({"down": "ManagerPodDown"}, {}, True),
        ({"disk": "DiskFilesystemChanged"}, {}, True),
        ({"disk": "DiskPressure"}, {}, False),
        ({"storageScheduled": 69 * GIB}, {}, True),
        ({"storageScheduled": 69 * GIB + 1}, {}, False),
        ({"storageScheduled": 120 * GIB}, {}, True),
        ({"allowScheduling": False}, {}, False),
        ({"disks": {}}, {}, False),
        ({"disks": {"default": {**DISK, "allowScheduling": False}}}, {}, False),
        ({}, {"nodeSelector": ["fast"]}, False),
        ({"tags": ["fast", "big"]}, {"nodeSelector": ["fast"]}, True),
        ({}, {"diskSelector": ["ssd"]}, False),
        ({"disks": {"default": DISK}}, {"diskSelector": ["ssd"]}, True),
    ],
)
def test_deleted_replica_is_awaited_only_where_it_has_a_place(
    api: ApiClient,
    longhorn: Longhorn,
    *,
    node: dict[str, Any],
    volume: dict[str, Any],
    is_held: bool,
) -> None:
    longhorn.set_node("c", **node)
    longhorn.set_volume("v", OWN, "b", numberOfReplicas=3, **volume)
    assert [need.awaited for need in needs(api)] == [("c",)] * is_held


def test_twins_of_a_migration_count_neither_as_good_nor_as_lost(
    api: ApiClient, longhorn: Longhorn
) -> None:
    for replicas, is_held in ((("b:failed", "c", "c"), True), (("b", "c", "c:new"), False)):
        longhorn.set_volume("v", OWN, *replicas, numberOfReplicas=3)
        longhorn.objects["replicas"]["v-r-3"]["spec"]["active"] = False
        assert bool(needs(api)) is is_held


def test_deleted_replica_is_lost_and_deleted_volume_holds_nothing(
    api: ApiClient, longhorn: Longhorn
) -> None:
    longhorn.set_volume("v", OWN, "b")
    longhorn.objects["replicas"]["v-r-1"]["metadata"]["deletionTimestamp"] = "2026-11-22T13:00:00Z"
    assert needs(api)
    longhorn.objects["volumes"]["v"]["metadata"]["deletionTimestamp"] = "2026-11-22T13:00:00Z"
    assert not needs(api)


@pytest.mark.parametrize("odd", [None, 7, "text", [1], {"conditions": 1, "disks": {"a": 1}}])
@pytest.mark.parametrize("part", ["spec", "status"])
@pytest.mark.parametrize("resource", ["replicas", "nodes", "volumes"])
def test_objects_of_an_odd_shape_raise_nothing(
    api: ApiClient, longhorn: Longhorn, *, resource: str, part: str, odd: object
) -> None:
    longhorn.set_volume("v", OWN, "b", numberOfReplicas=3)
    for one in longhorn.objects[resource].values():
        one[part] = odd
    assert {volume.name for volume in read(api)} <= {"v"}


def test_repair_reads_the_volumes_of_the_nodes_that_it_waits_for(
    api: ApiClient, longhorn: Longhorn
) -> None:
    longhorn.set_volume("first", OWN, "b:failed")
    longhorn.set_volume("second", "b", "c:failed")
    assert needs(api, is_repair=True)
    longhorn.set_volume("third", "c", f"{OWN}:failed")
    assert not needs(api, is_repair=True)
    assert [volume.name for volume in read(api)] == ["first", "third"]


def test_repair_does_not_read_the_whole_cluster(api: ApiClient, longhorn: Longhorn) -> None:
    chain = [OWN, *(f"n{number}" for number in range(2 * MAX_NODES_READ))]
    for node, following in pairwise(chain):
        longhorn.set_volume(f"of-{node}", node, f"{following}:failed")
    assert len(read(api, is_repair=True)) == MAX_NODES_READ


def test_requests_follow_the_volumes_of_this_node(
    api: ApiClient, server: ApiServer, longhorn: Longhorn
) -> None:
    for number in range(VOLUMES_PER_REQUEST + 1):
        longhorn.set_volume(f"own-{number}", OWN, "b:failed")
    assert len(needs(api)) == VOLUMES_PER_REQUEST + 1
    assert len(server.log) == 2 + 2 * 2
    received = api.received
    for number in range(VOLUMES_PER_REQUEST):
        longhorn.set_volume(f"other-{number}", "b", "c")
    read(api)
    assert api.received == 2 * received
