"""The API server's view of this node is read with few requests, and parsed without trust."""

from hashlib import sha256

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.fakes.apiserver import ApiServer
from trialboot.cluster.api import ApiClient, Body
from trialboot.cluster.parse_node_and_pods import (
    parse_job_pods,
    parse_never_restarting_pods,
    parse_node,
    parse_node_agents,
    parse_pods_that_should_run,
    parse_service,
    with_ready_endpoints,
)
from trialboot.cluster.pod_list import MAX_PODS, PAGE_SIZE
from trialboot.cluster.read_node_and_pods import read_cluster_view, read_node_and_pods
from trialboot.core.errors import ClusterAwayError, ClusterError
from trialboot.core.sample.cluster_view import (
    ClusterView,
    NodePod,
    PodContainer,
    Service,
    ServiceEndpoint,
)

BOOT = "this-boot"


def poll(api: ApiClient, before: ClusterView | None = None) -> ClusterView:
    return read_cluster_view(api, "node-a", BOOT, before)


@pytest.mark.usefixtures("compared")
def test_services_are_fetched_only_on_first_poll_of_boot(
    server: ApiServer, api: ApiClient
) -> None:
    server.cluster.report_boot("node-a", BOOT)
    server.cluster.pods.add("csi", "node-a", owner="DaemonSet")
    server.cluster.set_dns("10.96.0.10", "10.244.2.5")
    first = poll(api)
    assert [pod.workload for pod in first.pods] == ["daemonset default/csi-owner"]
    assert (first.api_service.address, first.api_service.port) == ("10.96.0.1", 443)
    assert (first.dns_service.address, first.dns_service.port) == ("10.96.0.10", 53)
    assert first.dns_service.backends == (ServiceEndpoint(address="10.244.2.5"),)
    server.log.clear()
    assert poll(api, first) == first
    assert [request.method for request in server.log] == ["GET"] * 5
    server.change("node-a", {"spec": {"unschedulable": True}}, "kubectl")
    server.log.clear()
    poll(api, first)
    assert [request.method for request in server.log] == ["GET"] * 4


@pytest.mark.usefixtures("compared")
def test_recreated_dns_service_is_fetched_again(server: ApiServer, api: ApiClient) -> None:
    server.cluster.report_boot("node-a", BOOT)
    assert poll(api).dns_service is None
    server.cluster.set_dns("10.96.0.10", "10.244.2.5")
    first = poll(api)
    server.cluster.set_dns("10.96.0.53")
    again = poll(api, first).dns_service
    assert (again.address, again.backends) == ("10.96.0.53", ())


@pytest.mark.usefixtures("compared")
def test_node_status_from_another_boot_is_ignored(server: ApiServer, api: ApiClient) -> None:
    server.cluster.report_boot("node-a", "the-boot-before")
    server.cluster.pods.add("csi", "node-a", owner="DaemonSet")
    assert poll(api) == ClusterView(is_of_this_boot=False)


def test_failed_dns_service_request_raises_instead_of_reporting_no_dns(
    server: ApiServer, api: ApiClient
) -> None:
    server.cluster.report_boot("node-a", BOOT)
    server.fail_next(500, path="kube-dns")
    with pytest.raises(ClusterAwayError):
        poll(api)


@pytest.mark.parametrize("status", [403, 404])
def test_unreadable_endpoints_are_not_a_dns_without_pods(
    server: ApiServer, api: ApiClient, status: int
) -> None:
    server.cluster.report_boot("node-a", BOOT)
    server.cluster.set_dns("10.96.0.10", "10.244.2.5")
    server.fail_next(status, path="endpoints/kube-dns")
    assert poll(api).dns_service is None


def crowd(server: ApiServer, count: int, owner: str) -> None:
    """Add pods that are too large for one answer together."""
    server.cluster.report_boot("node-a", BOOT)
    for number in range(count):
        server.cluster.pods.add(f"p{number:04}", "node-a", owner=owner, size=(17 << 20) // count)


@pytest.mark.parametrize("phase", ["Succeeded", "Failed"])
def test_ended_pods_of_jobs_are_not_fetched(server: ApiServer, api: ApiClient, phase: str) -> None:
    crowd(server, 100, "Job")
    for name in server.cluster.pods.found:
        server.cluster.pods.change(name, {"status": {"phase": phase}})
    assert poll(api).pods == ()
    assert api.received < 100_000
    assert read_node_and_pods(api, "node-a", BOOT).tasks == ()


@pytest.mark.usefixtures("compared")
def test_tasks_count_only_on_a_node_without_applications(
    server: ApiServer, api: ApiClient
) -> None:
    server.cluster.report_boot("node-a", BOOT)
    server.cluster.pods.add("job", "node-a", owner="Job")
    server.cluster.pods.report_ready("job")
    assert len(read_node_and_pods(api, "node-a", BOOT).tasks) == 1
    server.cluster.pods.add("web", "node-a")
    assert read_node_and_pods(api, "node-a", BOOT).tasks == ()


@pytest.mark.usefixtures("compared")
def test_large_list_is_read_in_pages(server: ApiServer, api: ApiClient) -> None:
    count = PAGE_SIZE + 50
    crowd(server, count, "ReplicaSet")
    server.cluster.pods.add("job", "node-a", owner="Job")
    assert [one.name for one in poll(api).pods] == [f"default/p{n:04}" for n in range(count)]


def test_too_many_pods_are_refused_with_the_limit(server: ApiServer, api: ApiClient) -> None:
    crowd(server, MAX_PODS + 1, "ReplicaSet")
    with pytest.raises(ClusterError, match="more than 5000 pods: delete those that have ended"):
        poll(api)


def node(ready: Body, **allocatable: str) -> Body:
    conditions = [{"type": "DiskPressure", "status": "True"}, {"type": "Ready", **ready}]
    status = {"conditions": conditions, "nodeInfo": {"bootID": BOOT}, "allocatable": allocatable}
    return {"status": status}


@pytest.mark.parametrize(
    ("ready", "why"),
    [
        ({"status": "True", "message": "posting"}, ""),
        ({"status": "False", "message": "runtime\nis down"}, "runtime is down"),
        ({"status": "Unknown", "reason": "NodeStatusUnknown"}, "NodeStatusUnknown"),
        ({}, "no reason is given"),
    ],
)
def test_node_is_ready_only_if_ready_condition_is_true(ready: Body, why: str) -> None:
    assert parse_node(node(ready), BOOT).unready == why


def test_only_extended_resources_are_read() -> None:
    amounts = {
        "cpu": "8",
        "hugepages-2Mi": "1Gi",
        "kubernetes.io/batch-cpu": "4000",
        "nvidia.com/gpu": "8",
        "devices.kubevirt.io/kvm": "1k",
        "example.com/odd": "1.5",
    }
    found = parse_node(node({}, **amounts), BOOT).resources
    assert found == (("devices.kubevirt.io/kvm", 1000), ("nvidia.com/gpu", 8))


def pod(metadata: Body | None = None, spec: Body | None = None, **status: object) -> Body:
    return {
        "metadata": {"namespace": "ns", "name": "etcd-node-a", "uid": "u", **(metadata or {})},
        "spec": {"containers": [{"image": "etcd:3"}], "restartPolicy": "Always", **(spec or {})},
        "status": {"phase": "Running", **status},
    }


def parsed(one: Body) -> NodePod | None:
    return next(iter(parse_pods_that_should_run({"items": [one]}, "node-a")), None)


DAEMON = {"ownerReferences": [{"kind": "DaemonSet", "name": "csi"}]}


def test_static_pod_uses_mirror_hash_as_uid_and_drops_node_name_suffix() -> None:
    found = parsed(pod({"annotations": {"kubernetes.io/config.mirror": "hash"}}))
    assert (found.uid, found.workload) == ("hash", "static ns/etcd")


def test_pod_revision_depends_on_image_and_template_not_pod_identity() -> None:
    first = parsed(pod(DAEMON)).revision
    assert parsed(pod({**DAEMON, "uid": "v", "name": "other"})).revision == first
    assert parsed(pod(DAEMON, {"containers": [{"image": "etcd:4"}]})).revision != first
    assert parsed(pod({**DAEMON, "labels": {"controller-revision-hash": "b"}})).revision != first


@pytest.mark.parametrize(
    ("one", "counts"),
    [
        (pod(), True),
        (pod({"deletionTimestamp": "now"}), False),
        (pod(spec={"restartPolicy": "Never"}), False),
        (pod(phase="Failed"), False),
        (pod(DAEMON, phase="Failed"), True),
    ],
)
def test_pods_that_are_not_expected_to_keep_running_are_ignored(one: Body, counts: bool) -> None:
    assert (parsed(one) is not None) is counts


@pytest.mark.parametrize(
    ("words", "is_gate"),
    [
        ({"command": ["nsenter", "--", "trialboot", "kured", "wait"]}, True),
        ({"command": ["sh", "-c"], "args": ["until trialboot may-reboot; do :; done"]}, True),
        ({"command": ["sh", "-c", "trialboot status"]}, False),
        ({"command": 7}, False),
    ],
)
def test_init_container_waiting_for_trialboot_is_recognized(words: Body, is_gate: bool) -> None:
    spec = {"initContainers": [{"name": "other"}, {"name": "first", **words}]}
    found = parsed(pod(spec=spec, initContainerStatuses=[{"name": "other"}, {"name": "first"}]))
    assert [one.is_gate for one in found.containers] == [False, is_gate]


@pytest.mark.parametrize(
    ("policy", "count", "lasts", "restarted_at"),
    [("Always", 2, True, "2026-01-01T12:00:00Z"), ("Always", 1, True, ""), (None, 2, False, "")],
)
def test_native_sidecar_counts_as_a_container(
    policy: str | None, count: int, lasts: bool, restarted_at: str
) -> None:
    last = {"terminated": {"finishedAt": "2026-01-01T12:00:00Z"}}
    status = {"name": "mesh", "restartCount": count, "lastState": last}
    spec = {"initContainers": [{"name": "mesh", "restartPolicy": policy}]}
    found = parsed(pod(spec=spec, initContainerStatuses=[status]))
    assert found.containers == (PodContainer(name="mesh", is_lasting=lasts),)
    assert found.restarted_at == restarted_at


@pytest.mark.parametrize("reason", ["Unknown", "ContainerStatusUnknown", "Error"])
def test_run_that_ended_with_a_boot_is_no_restart(reason: str) -> None:
    last = {"terminated": {"reason": reason, "finishedAt": "2026-01-01T12:00:00Z"}}
    found = parsed(pod(containerStatuses=[{"name": "c", "restartCount": 2, "lastState": last}]))
    assert bool(found.restarted_at) is (reason == "Error")


@pytest.mark.parametrize(
    ("began", "code", "seconds", "is_loop"),
    [
        ("2026-01-01T11:50:00Z", 137, 600, False),
        ("2026-01-01T11:50:01Z", 137, None, True),
        ("1970-01-01T00:00:00Z", 128, None, True),
        ("2026-01-01T11:50:00Z", 0, None, False),
        ("2026-01-01T11:59:00Z", 0, None, False),
    ],
)
def test_abnormal_exit_is_a_crash_or_part_of_a_loop(began, code, seconds, is_loop) -> None:
    last = {
        "terminated": {"exitCode": code, "startedAt": began, "finishedAt": "2026-01-01T12:00:00Z"}
    }
    found = parsed(pod(containerStatuses=[{"name": "c", "restartCount": 2, "lastState": last}]))
    assert (found.crash and found.crash.after_seconds, bool(found.restarted_at)) == (
        seconds,
        is_loop,
    )


def created_with(*sidecars: str) -> Body:
    """Return the API server's note of the containers that a pod's creator has asked for."""
    lists = {
        "f:containers": {'k:{"name":"c"}': {}},
        "f:initContainers": {".": {}} | {f'k:{{"name":"{name}"}}': {} for name in sidecars},
    }
    return {"managedFields": [{"fieldsV1": {"f:spec": lists}}, {"fieldsV1": {"f:status": {}}}]}


@pytest.mark.parametrize(
    ("metadata", "sidecar", "is_same"),
    [
        ({"labels": {"pod-template-hash": "a"}}, "any", True),
        ({"annotations": {"strimzi.io/revision": "a"}}, "any", True),
        ({}, "any", True),
        (created_with(), "any", True),
        (created_with("any"), "any", False),
        ({**DAEMON, "labels": {"controller-revision-hash": "a"}}, "istio-proxy", False),
    ],
)
def test_injected_sidecar_is_no_new_revision_of_an_application(metadata, sidecar, is_same) -> None:
    meshed = pod(metadata, {"initContainers": [{"name": sidecar, "image": "proxy:2"}]})
    assert (parsed(meshed).revision == parsed(pod(metadata)).revision) is is_same


@pytest.mark.parametrize(
    "metadata", [created_with(), {"annotations": {"kubectl.kubernetes.io/default-container": "c"}}]
)
def test_sidecar_may_be_injected_in_front_of_the_main_container(metadata: Body) -> None:
    def revision(proxy: int, main: int) -> str:
        images = [{"name": "proxy", "image": f"p:{proxy}"}, {"name": "c", "image": f"c:{main}"}]
        return parsed(pod(metadata, {"containers": images})).revision

    assert revision(1, 1) == revision(2, 1) != revision(2, 2)


def test_agent_is_no_task() -> None:
    owner = {"apiVersion": "disks.example/v1", "kind": "Server", "name": "a"}
    metadata = {"name": "a", "ownerReferences": [owner], "labels": {"disks.example/on": "node-a"}}
    listed = {"items": [pod(metadata, {"restartPolicy": "Never", "nodeName": "node-a"}), pod()]}
    assert parse_never_restarting_pods(listed, "node-a") == ()
    assert [one.application for one in parse_node_agents(listed, "node-a")] == ["ns/Server"]


@pytest.mark.parametrize(("began", "is_proper"), [("11:55:00", True), ("11:55:01", False)])
def test_run_of_five_minutes_is_a_proper_one(began: str, is_proper: bool) -> None:
    last = {
        "exitCode": 0,
        "startedAt": f"2026-01-01T{began}Z",
        "finishedAt": "2026-01-01T12:00:00Z",
    }
    found = parsed(pod(containerStatuses=[{"name": "c", "lastState": {"terminated": last}}]))
    assert bool(found.ran_until) is is_proper


def test_only_a_running_container_gives_a_pod_its_start() -> None:
    early, late = "2026-01-01T11:00:00Z", "2026-01-01T12:00:00Z"
    states = [{"running": {"startedAt": early}}, {"terminated": {"startedAt": late}}, {}]
    found = parsed(pod(containerStatuses=[{"name": "c", "state": one} for one in states]))
    assert found.started_at == early


def test_pod_with_any_volume_may_wait_for_it() -> None:
    volumes = [{"name": "v", "secret": {"secretName": "s"}}]
    found = [parsed(pod({}, {"volumes": each})).awaits_mounts for each in (volumes, [])]
    assert found == [True, False]


@pytest.mark.parametrize("runtime", ["cri-o://1.31.0", "containerd://2.1.9"])
def test_only_sandboxes_of_cri_o_have_no_process(runtime: str) -> None:
    node = {"status": {"nodeInfo": {"bootID": BOOT, "containerRuntimeVersion": runtime}}}
    assert parse_node(node, BOOT).hides_sandboxes is runtime.startswith("cri-o")


def test_revision_of_a_daemonset_is_the_same_in_each_release() -> None:
    found = parsed(pod({**DAEMON, "labels": {"controller-revision-hash": "a"}}))
    assert found.revision == sha256(b"('a', ['etcd:3'])").hexdigest()[:16]


def test_replica_sets_of_an_argo_rollout_are_one_application() -> None:
    owned = {"ownerReferences": [{"name": "web-b"}], "labels": {"rollouts-pod-template-hash": "b"}}
    assert parsed(pod(owned)).application == "ns/web"


@pytest.mark.parametrize(
    ("kind", "policy", "status", "names"),
    [
        ("EphemeralRunner", "Never", {"phase": "Failed"}, ["ns/EphemeralRunner"]),
        ("EphemeralRunner", "Never", {"phase": "Succeeded"}, []),
        ("ReplicaSet", "Always", {}, []),
        ("Job", "OnFailure", {"conditions": [{"type": "Ready", "status": "True"}]}, ["ns/Job"]),
        ("Job", "Never", {"phase": "Failed"}, []),
    ],
)
def test_tasks_are_named_after_the_kind_of_their_owner(kind, policy, status, names) -> None:
    one = pod(
        {"ownerReferences": [{"kind": kind, "name": "x"}]}, {"restartPolicy": policy}, **status
    )
    assert [
        task.application for task in parse_never_restarting_pods({"items": [one]}, "node-a")
    ] == names


def test_labels_name_release_dns_and_template() -> None:
    labels = {"app.kubernetes.io/instance": "a", "k8s-app": "kube-dns", "pod-template-hash": "b"}
    plain, found = parsed(pod()), parsed(pod({"labels": labels}))
    assert [(one.release, one.is_dns) for one in (plain, found)] == [("", False), ("ns/a", True)]
    assert found.revision != plain.revision


def test_crash_looping_container_reports_last_termination_message() -> None:
    done = {"name": "init", "state": {"terminated": {"exitCode": 0, "reason": "Completed"}}}
    crashed = {
        "name": "main",
        "containerID": "containerd://abc",
        "state": {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 20s"}},
        "lastState": {"terminated": {"reason": "StartError", "message": "no seccomp"}},
    }
    found = parsed(pod(initContainerStatuses=[done], containerStatuses=[crashed]))
    assert found.containers == (
        PodContainer(name="init", is_lasting=False, last_end="Completed"),
        PodContainer(
            name="main",
            identity="abc",
            trouble="CrashLoopBackOff",
            last_end="StartError",
            message="no seccomp",
        ),
    )


@pytest.mark.parametrize(
    ("name", "address", "port"),
    [("dns", "None", 53), ("dns", "10.96.0.10", 9153), ("../secrets", "10.96.0.10", 53)],
)
def test_dns_service_with_invalid_name_or_address_or_port_is_ignored(
    name: str, address: str, port: int
) -> None:
    spec = {"clusterIP": address, "ports": [{"port": port}]}
    assert parse_service({"metadata": {"name": name}, "spec": spec}, 53) is None


KEYS = st.sampled_from(
    "items metadata spec status conditions allocatable containerStatuses state waiting terminated "  # noqa: SIM905  one word a key
    "reason phase ports port clusterIP subsets addresses ip ownerReferences kind a/b".split()
)
JSON = st.recursive(
    st.none() | st.booleans() | st.integers() | st.text(max_size=5),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(KEYS, inner, max_size=4),
)


@given(st.dictionaries(KEYS, JSON))
def test_arbitrary_json_is_parsed_without_error(body: Body) -> None:
    assert parse_node(body, BOOT).unready
    assert len(parse_pods_that_should_run({"items": [body]}, "node-a")) <= 1
    assert len(parse_never_restarting_pods({"items": [body]}, "node-a")) <= 1
    assert len(parse_job_pods({"items": [body]}, "node-a").waiting) <= 1
    assert parse_service(body) is None or parse_service(body).address
    assert with_ready_endpoints(Service(address="10.96.0.1", port=443), body).port == 443


def test_versions_count_only_once_the_kubelet_has_reported_in_this_boot() -> None:
    info = {"kubeletVersion": "v1.36.3", "containerRuntimeVersion": "containerd://2.1.9"}
    now, old = (parse_node({"status": {"nodeInfo": {**info, "bootID": x}}}, "a") for x in "ab")
    assert ([each.version for each in now.versions], old.versions) == (["v1.36.3", "v2.1.9"], ())
