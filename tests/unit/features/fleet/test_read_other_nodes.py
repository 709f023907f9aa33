"""A waiting node reads from one table which Nodes are there and Ready."""

from dataclasses import replace

import pytest

from tests.unit.features.fleet.rules.nodes import waiting_node
from tests.unit.features.fleet.rules.samples import board, says
from trialboot.core.rollout.board import NodeObjectFacts
from trialboot.core.status_enums import BoardReportKind
from trialboot.features.fleet.read_other_nodes import read_node_facts


@pytest.mark.usefixtures("compared")
def test_cordoned_node_is_ready_and_deleted_node_is_gone(api, server):
    server.add_node("cordoned")
    server.cordon_as("kubectl", "cordoned")
    server.add_board()
    reports = (
        replace(says(name, BoardReportKind.SOUND), at="2020-01-01T00:00:00Z")
        for name in ("cordoned", "deleted")
    )
    server.date = "Thu, 01 Jan 2026 12:00:00 GMT"
    api.get("/version")  # for the server's time
    facts = read_node_facts(api, board(*reports), waiting_node("node-a"))
    assert facts == NodeObjectFacts(gone={"deleted"}, count=2)
    assert len(server.log) == 2
