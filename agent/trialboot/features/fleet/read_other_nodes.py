"""Reads what a decision needs of other nodes' Node objects. The right to do so is optional."""

import http.client
from dataclasses import replace
from urllib.parse import quote

from trialboot.cluster.api import ApiClient, raise_for_status
from trialboot.cluster.node_table import read_node_table
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ClusterAwayError
from trialboot.core.formats.json_tables import dicts_or_empty
from trialboot.core.kubernetes.load_balancers import EXCLUDED
from trialboot.core.rollout.board import Board, NodeObjectFacts
from trialboot.core.trial.desired_node_state import (
    CONTROL_PLANE_ROLES,
    would_half_of_nodes_stay_in_service,
)
from trialboot.features.fleet.rules.overview.parse_node_objects import parse_node, parse_node_table
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.entry_and_permission import (
    derive_node_facts,
    must_list_nodes,
)
from trialboot.features.fleet.rules.turns.etcd_quorum import is_control_plane_turn


def read_node_facts(api: ApiClient, board: Board, this: OwnNodeFacts) -> NodeObjectFacts:
    """Return the facts for a node's next decision. Raises `ClusterError`."""
    now = api.server_time()
    listed = _list_nodes(api) if must_list_nodes(board, this, now) else None
    facts = derive_node_facts(board, this, listed, now) if listed else NodeObjectFacts()
    ready = _read_control_plane(api) if this.is_control_plane else {}
    has_turn = bool(this.reserved) or any(map(is_control_plane_turn, board.reports_by(this.node)))
    is_draining = has_turn and _is_cordoned(api, this.node)
    if isinstance(ready, Unknown):
        return replace(facts, servers=ready, is_draining=is_draining)
    unready = tuple(sorted(name for name in ready if not ready[name]))
    return replace(facts, servers=frozenset(ready), unready=unready, is_draining=is_draining)


def _read_control_plane(api: ApiClient) -> dict[str, bool] | Unknown:
    """Return whether each control plane node is Ready. One selector cannot name several roles."""
    ready: dict[str, bool] = {}
    for role in sorted(CONTROL_PLANE_ROLES):
        answer = api.request("GET", f"/api/v1/nodes?labelSelector={quote(role, safe='')}")
        if answer.status == http.client.FORBIDDEN:
            return Unknown("nodes have no right to list Nodes")
        nodes = map(parse_node, dicts_or_empty(raise_for_status(answer).body.get("items")))
        ready |= {node.name: node.is_ready for node in nodes}
    return ready


def _is_cordoned(api: ApiClient, name: str) -> bool:
    answer = api.request("GET", f"/api/v1/nodes/{name}")
    is_there = answer.status != http.client.NOT_FOUND
    return is_there and parse_node(raise_for_status(answer).body).is_cordoned


def would_enough_nodes_stay_in_service(api: ApiClient, node: str) -> bool:
    """Return whether enough nodes stay in service without one; true if they cannot be seen."""
    in_service = _list_nodes(api, in_service=True)
    return in_service is None or would_half_of_nodes_stay_in_service(in_service, node)


def list_other_nodes_in_load_balancers(api: ApiClient, node: str) -> set[str] | None:
    """Return the nodes that can take this one's addresses; None if they cannot be seen.

    Cordoned ones do not count. So two nodes never leave their addresses to each other.
    """
    nodes = _list_nodes(api, f"!{EXCLUDED}", in_service=True)
    return None if nodes is None else {name for name in nodes if nodes[name]} - {node}


def _list_nodes(
    api: ApiClient, labels: str = "", *, in_service: bool = False
) -> dict[str, bool] | None:
    """Return `parse_node_table` for the Nodes; None without the right to list them."""
    if (table := read_node_table(api, labels)) is None:
        return None
    ready = parse_node_table(table, in_service=in_service)
    if isinstance(ready, Unknown):
        raise ClusterAwayError(ready.why)
    return ready
