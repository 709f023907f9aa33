"""A real API server with 2,000 made-up Nodes sends what the simulation of traffic assumes."""

from dataclasses import replace
from hashlib import sha256

import pytest

from tests.fakes import kubelet
from tests.fakes.kube_cluster import BOARD_PATH, MERGE
from tests.fleet.answer_sizes import ENTRY_TEXT, VERSION_BYTES, board_bytes, table_bytes
from tests.system.kubeserver import kube_server
from tests.unit.features.fleet.rules.nodes import waiting_node
from trialboot.cluster.api import ApiClient
from trialboot.core.rollout.board import BoardUpdate
from trialboot.core.rollout.board_entries import Proven
from trialboot.core.timestamp import add_seconds
from trialboot.features.fleet.board_client import FULL, read_board, read_board_version
from trialboot.features.fleet.large_cluster_polls import prune_board
from trialboot.features.fleet.read_other_nodes import read_node_facts
from trialboot.features.fleet.rules.board.board_format import entry_key, serialize_entry
from trialboot.features.fleet.rules.entries.deleted_node_entries import MAX_AT_ONCE
from trialboot.host.host import utc_now

pytestmark = pytest.mark.long

RELEASE = "6.12.48+deb13-amd64"
UPDATE = BoardUpdate(
    parts=(f"kernel {RELEASE} #1 SMP PREEMPT_DYNAMIC Debian 6.12.48-1 (2025-09-20)",),
    node_group="3f9c0b1d22ae.505c6d608bf4",
)


def address(number):
    return f"10.1.{number >> 8}.{number & 255}"


def name(number):
    return f"ip-{address(number).replace('.', '-')}.us-east-2.compute.internal"


def node(number):
    versions = {
        "kubeletVersion": "v1.34.1",
        "osImage": "Debian GNU/Linux 13 (trixie)",
        "kernelVersion": RELEASE,
        "containerRuntimeVersion": "containerd://1.7.24",
    }
    status = {
        "conditions": [{"type": "Ready", "status": "True"}],
        "addresses": [{"type": "InternalIP", "address": address(number)}],
        "nodeInfo": versions,
    }
    return {"metadata": {"name": name(number)}, "status": status}


def success(number):
    digits = sha256(name(number).encode()).hexdigest()
    at = add_seconds("2025-10-01T00:00:00Z", int(digits[-4:], 16))
    return serialize_entry(
        Proven(node="", at=at, update=UPDATE, boot_set=digits[:12], boot=digits[12:24])
    )


def fill_board(server, count):
    data = {entry_key(name(number)): success(number) for number in range(count)}
    assert server.ask("PATCH", BOARD_PATH, {"data": data}, {"Content-Type": MERGE})[0] == 200


def measure(host):
    """Return the bytes of the board's version, the board, and the table of Nodes."""
    with ApiClient(host) as api:
        assert read_board_version(api)
        version, board = api.received, read_board(api)
        both = api.received
        assert read_node_facts(api, board, waiting_node()).count
        return version, both - version, api.received - both


def test_sizes_are_those_of_the_simulation_and_a_full_board_is_pruned(tmp_path):
    assert len(success(0)) == ENTRY_TEXT
    with kube_server(tmp_path) as server:
        host = replace(kubelet.install(tmp_path / "root", server.keys, server.url), now=utc_now)
        measured, assumed = [], []
        for before, nodes, entries in ((0, 500, 300), (500, 2000, 1000)):
            for number in range(before, nodes):
                assert server.ask("POST", "/api/v1/nodes", node(number))[0] == 201
            fill_board(server, entries)
            measured += measure(host)
            assumed += VERSION_BYTES, board_bytes(entries), table_bytes(nodes)

        fill_board(server, FULL // ENTRY_TEXT + 1)
        with ApiClient(host) as api:
            full = read_board(api)
            prune_board(api, replace(full, nodes=read_node_facts(api, full, waiting_node())))
            assert len(read_board(api).entries) == len(full.entries) - MAX_AT_ONCE
    assert measured == pytest.approx(assumed, rel=0.1)
