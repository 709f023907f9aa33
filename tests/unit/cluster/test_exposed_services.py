"""A poll reads the Services and ports at which the node knocks."""

import pytest

from trialboot.cluster.exposed_services import parse_endpoints, parse_exposed_services
from trialboot.cluster.parse_node_and_pods import parse_pods_that_should_run
from trialboot.cluster.read_node_and_pods import read_cluster_view
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.exposed_services import ExposedEndpoint, ExposedService

SHOP = ExposedService(
    name="default/shop",
    has_load_balancer=True,
    addresses=("192.0.2.1",),
    port=80,
    node_port=30080,
    endpoints=(ExposedEndpoint(address="10.244.0.5", port=8080, node="node-a", is_here=True),),
)


@pytest.fixture
def poll(server, api):
    server.cluster.report_boot("node-a", "boot")
    server.cluster.expose("shop", "node-a", starting="node-b")
    return lambda: read_cluster_view(api, "node-a", "boot", None).exposed


def test_poll_has_the_exposed_services_with_their_ready_endpoints(poll, server):
    server.cluster.expose("inside", "node-a", type="ClusterIP")
    assert poll() == (SHOP,)


def test_server_without_the_selector_is_asked_for_all_services(poll, server):
    server.fail_next(400, path="spec.type")
    assert poll() == (SHOP,)


def test_refusal_costs_only_the_knocks(poll, server):
    server.fail_next(403, path="/api/v1/services")
    assert isinstance(poll(), Unknown)


def test_service_without_an_endpoints_object_has_no_endpoints(poll, server):
    server.fail_next(404, path="/endpoints/shop")
    assert poll()[0].endpoints == ()


def service(name, created="2027", ingress=(), annotations=None, **spec):
    metadata = {"name": name, "namespace": "a", "creationTimestamp": created}
    return {
        "metadata": metadata | {"annotations": annotations},
        "spec": {"type": "LoadBalancer", **spec},
        "status": {"loadBalancer": {"ingress": list(ingress)}},
    }


def test_services_are_parsed_and_the_oldest_comes_first():
    ports = [{"port": 53, "protocol": "UDP"}, {"port": 853, "protocol": "TCP", "name": "tls"}]
    ranges = {"service.beta.kubernetes.io/load-balancer-source-ranges": "10.0.0.0/8"}
    items = [
        service("proxy", ingress=[{"ip": "192.0.2.1", "ipMode": "Proxy"}, {"hostname": "x"}]),
        service("dns", "2026", ports=ports, externalTrafficPolicy="Local"),
        service("annotated", annotations=ranges),
        service("limited", loadBalancerSourceRanges=["10.0.0.0/8"]),
        {"spec": {"type": "NodePort"}, "metadata": {"deletionTimestamp": "2027"}},
        {"spec": {"type": []}},
    ]
    assert parse_exposed_services({"items": items}) == (
        ExposedService(name="a/dns", port=853, port_name="tls", is_local_only=True),
        ExposedService(name="a/proxy", has_load_balancer=True),
        ExposedService(name="a/annotated", has_source_ranges=True),
        ExposedService(name="a/limited", has_source_ranges=True),
    )


def test_endpoint_has_the_port_with_the_name_of_the_services():
    ports = [{"name": "metrics", "port": 9100}, {"name": "tls", "port": 8853}]
    body = {"subsets": [{"ports": ports, "addresses": [{"ip": "10.0.0.5"}, {"ip": "none"}]}]}
    found = parse_endpoints(body, ExposedService(name="a/dns", port_name="tls"), "node-a")
    assert list(found) == [ExposedEndpoint(address="10.0.0.5", port=8853)]


def test_pod_has_its_tcp_ports_on_all_addresses_of_the_node():
    port = {"hostPort": 80, "containerPort": 8080, "protocol": "TCP"}
    others = ({"protocol": "UDP"}, {"hostIP": "127.0.0.1"}, {"hostPort": None})
    spec = {"containers": [{"ports": [port, *(port | other for other in others)]}]}
    listed = {"items": [{"spec": spec, "status": {"podIP": "10.244.1.2"}}]}
    (pod,) = parse_pods_that_should_run(listed, "node-a")
    assert (pod.address, pod.host_ports) == ("10.244.1.2", ((80, 8080),))
