"""A node leaves the load balancers unless a working address needs it."""

from dataclasses import replace

import pytest

from trialboot.core.kubernetes.load_balancers import (
    do_endpoints_decide,
    does_address_need_this_node,
)
from trialboot.core.sample.exposed_services import ExposedEndpoint, ExposedService

HERE = ExposedEndpoint(address="10.244.1.2", node="a", is_here=True)
STARTING = replace(HERE, is_ready=False)
THERE = ExposedEndpoint(address="10.244.2.2", node="b")
OUTSIDE = ExposedEndpoint(address="192.0.2.7")
ANYWHERE = ExposedService(name="a/shop", has_load_balancer=True)
LOCAL = replace(ANYWHERE, is_local_only=True)


def test_endpoints_decide_only_for_local_traffic_or_if_the_nodes_cannot_be_seen():
    assert do_endpoints_decide(LOCAL, {"b"})
    assert do_endpoints_decide(ANYWHERE, None)
    assert not do_endpoints_decide(ANYWHERE, {"b"})
    assert not do_endpoints_decide(replace(LOCAL, has_load_balancer=False), None)


@pytest.mark.parametrize(
    ("service", "endpoints", "others", "has_failed", "is_needed"),
    [
        (LOCAL, (HERE,), {"b"}, True, True),
        (LOCAL, (HERE, THERE), {"b"}, False, False),
        (LOCAL, (HERE, THERE), {"c"}, False, True),
        (LOCAL, (HERE, replace(THERE, is_ready=False)), {"b"}, False, True),
        (LOCAL, (THERE,), {"c"}, False, False),
        (LOCAL, (STARTING,), {"b"}, False, True),
        (LOCAL, (STARTING,), {"b"}, True, False),
        (ANYWHERE, (HERE, THERE), None, False, False),
        (ANYWHERE, (OUTSIDE,), None, False, True),
        (ANYWHERE, (), None, False, False),
    ],
)
def test_address_needs_the_only_node_through_which_it_works(
    service, endpoints, others, has_failed, is_needed
):
    service = replace(service, endpoints=endpoints)
    assert does_address_need_this_node(service, others, has_node_failed=has_failed) is is_needed
