"""Which pods are the same to a runtime, and which may break their own sandbox."""

import pytest

from trialboot.cluster.api import Body
from trialboot.cluster.parse_node_and_pods import parse_pods_that_should_run
from trialboot.core.sample.cluster_view import NodePod


def parse(
    metadata: Body | None = None,
    spec: Body | None = None,
    container: Body | None = None,
    replica: int = 0,
) -> NodePod:
    """Parse a pod of a StatefulSet, with the defaults that the API server adds."""
    token = f"kube-api-access-x7k2{replica}"
    main = {
        "name": "main",
        "image": "db:1",
        "env": [{"name": "RUN", "value": str(replica)}],
        "ports": [{"containerPort": 5432, "protocol": "TCP"}],
        "resources": {},
        "volumeMounts": [{"name": token, "mountPath": "/var/run/secrets/kubernetes.io/x"}],
    }
    usual = {
        "containers": [main | (container or {})],
        "volumes": [
            {"name": "data", "persistentVolumeClaim": {"claimName": f"data-db-{replica}"}},
            {"name": token, "projected": {"sources": [{"serviceAccountToken": {}}]}},
        ],
        "hostname": f"db-{replica}",
        "subdomain": "db",
        "dnsPolicy": "ClusterFirst",
        "enableServiceLinks": True,
        "nodeName": "a",
        "preemptionPolicy": "PreemptLowerPriority",
        "priority": 0,
        "restartPolicy": "Always",
        "schedulerName": "default-scheduler",
        "securityContext": {},
        "serviceAccount": "default",
        "serviceAccountName": "default",
        "terminationGracePeriodSeconds": 30,
        "tolerations": [{"key": "node.kubernetes.io/not-ready", "operator": "Exists"}],
    }
    labels = {"controller-revision-hash": "db-5d8f"}
    own = {"namespace": "ns", "name": f"db-{replica}", "labels": labels}
    own["ownerReferences"] = [{"kind": "StatefulSet", "name": "db"}]
    pod = {"metadata": own | (metadata or {}), "spec": usual | (spec or {})}
    return parse_pods_that_should_run({"items": [pod]}, "a")[0]


def secured(**context: object) -> Body:
    return {"spec": {"securityContext": context}}


def annotated(key: str, *writer: str) -> Body:
    """Return a pod with an annotation, whose writer has also written these parts of it."""
    fields = {"f:metadata": {"f:annotations": {f"f:{key}": {}}}} | {x: {} for x in writer}
    return {"metadata": {"annotations": {key: "x"}, "managedFields": [{"fieldsV1": fields}]}}


def limited(memory: str) -> Body:
    return {"resources": {"limits": {"memory": memory}}}


HOST_PORT = {"ports": [{"containerPort": 80, "hostPort": 80}]}
SPECIAL = {
    "sysctls": secured(sysctls=[{"name": "net.ipv4.tcp_syncookies", "value": "x"}]),
    "a group without a user": secured(runAsGroup=1000),
    "a profile on the node": secured(seccompProfile={"type": "Localhost"}),
    "a RuntimeClass": {"spec": {"runtimeClassName": "nvidia"}},
    "a user namespace": {"spec": {"hostUsers": False}},
    "a field of a later release": {"spec": {"somethingNew": "x"}},
    "bandwidth": annotated("kubernetes.io/ingress-bandwidth", "f:spec"),
    "a network from a webhook": {
        "metadata": {"annotations": {"k8s.v1.cni.cncf.io/networks": "x"}}
    },
    "a host port": {"container": HOST_PORT},
    "the pod's tiny limit": {"spec": limited("128m")},
    **{tiny: {"container": limited(tiny)} for tiny in ("128m", "512", "256Ki", "1Mi")},
}
ORDINARY = {
    "nothing": {},
    "no sysctls": secured(sysctls=[]),
    "root and a group": secured(runAsUser=0, runAsGroup=1000, fsGroup=1000),
    "restricted": secured(runAsNonRoot=True, seccompProfile={"type": "RuntimeDefault"}),
    "a chart's checksum": annotated("checksum/config", "f:spec"),
    "a restart": annotated("kubectl.kubernetes.io/restartedAt", "f:spec"),
    "the CNI's own note": annotated("cni.projectcalico.org/podIP"),
    "a port in the host's network": {"spec": {"hostNetwork": True}, "container": HOST_PORT},
    **{x: {"container": limited(x)} for x in ("16Mi", "128M", "1Gi", "134217728", "65536Ki")},
}
CHANGES = {
    "its owner": {"metadata": {"ownerReferences": [{"kind": "StatefulSet", "name": "cache"}]}},
    "its revision": {"metadata": {"labels": {"controller-revision-hash": "db-77aa"}}},
    "its directory": {"container": {"workingDir": "tmp"}},
    "its image": {"container": {"image": "db:2"}},
    "its user": secured(runAsUser=7),
    "a volume": {"spec": {"volumes": [{"name": "x", "hostPath": {"path": "/usr/x"}}]}},
    "an injected container": {"spec": {"initContainers": [{"name": "mesh", "image": "mesh:2"}]}},
}


@pytest.mark.parametrize("name", SPECIAL | ORDINARY)
def test_only_a_pod_with_special_settings_may_break_its_sandbox(name: str) -> None:
    assert parse(**(SPECIAL | ORDINARY)[name]).may_break_its_sandbox is (name in SPECIAL)


def test_special_settings_are_shared_between_applications_and_differ_by_their_value() -> None:
    digests = [
        parse(spec={"runtimeClassName": name}, container={"image": image}).sandbox_settings
        for name, image in (("nvidia", "a:1"), ("nvidia", "b:1"), ("wasm", "a:1"))
    ]
    assert digests[0] == digests[1] != digests[2]


def test_replica_without_a_network_has_the_template_of_one_that_runs() -> None:
    running = parse(**annotated("cni.projectcalico.org/podIP"))
    assert parse(replica=1).template == running.template


@pytest.mark.parametrize("name", SPECIAL | CHANGES)
def test_what_a_person_or_a_policy_changes_makes_another_template(name: str) -> None:
    assert parse(**(SPECIAL | CHANGES)[name]).template != parse().template


def test_release_of_an_older_chart_is_known_too() -> None:
    assert parse({"labels": {"release": "shop"}}).release == "ns/shop"
