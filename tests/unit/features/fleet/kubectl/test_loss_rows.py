"""The plugin says how to accept a harmless loss on all nodes, with a command that is safe."""

import pytest

from tests.unit.features.fleet.kubectl.laptop import Laptop
from tests.unit.features.fleet.rules.clusters import node
from trialboot.features.fleet.rules.overview.node_summary import MAX_LOSSES, NodeSummary

GATEWAY = "route: default via 10.0.2.2 dev eth0 table 254"


def show(line, *losses):
    laptop = Laptop("worse")
    laptop.nodes[0] = node("w1", NodeSummary(known_good="6.1", losses=losses))
    laptop.type(line)
    return " ".join(laptop.text.split())


@pytest.mark.parametrize("line", ["status", "why w1"])
def test_command_for_all_nodes_is_printed(line):
    text = show(line, "link: vlan7", GATEWAY)
    assert f"trialboot accept 'link: vlan7' '{GATEWAY}'" in text
    assert "on all nodes. It spares each node that has yet to reboot a failed trial" in text


@pytest.mark.parametrize(
    "losses",
    [
        ["route: *"],
        ["mount: /data"],
        ["--undo"],
        ["link: a'; reboot; '"],
        ["link: a\nreboot"],
        [f"link: vlan{number}" for number in range(MAX_LOSSES)],
    ],
)
def test_odd_or_incomplete_list_gets_no_command(losses):
    text = show("why w1", *losses)
    assert "trialboot accept" not in text
    assert "trialboot why" in text
