"""Reads what a decision needs of other nodes' Node objects. The right to do so is optional."""

import http.client
from urllib.parse import quote

from trialboot.cluster.api import Api, dict_or_empty, dicts_or_empty, raise_for_status
from trialboot.core.facts import Unknown
from trialboot.core.gate.board import Board, NodeFacts
from trialboot.core.trial.node import CONTROL_PLANE_ROLES
from trialboot.features.fleet.rules.cluster_nodes import parse_node
from trialboot.features.fleet.rules.own_entry import ThisNode
from trialboot.features.fleet.rules.poll import find_nodes_to_look_up
from trialboot.features.fleet.rules.quorum import is_quorum_turn


def read_node_facts(api: Api, board: Board, this: ThisNode) -> NodeFacts:
    """Return the facts for a node's next decision. Raises `ClusterError`."""
    names = find_nodes_to_look_up(board, this, api.server_time())
    gone = frozenset(name for name in names if _is_node_deleted(api, name))
    ready = _read_control_plane(api) if this.is_control_plane else {}
    has_turn = any(map(is_quorum_turn, board.reports_by(this.node)))
    is_draining = has_turn and _is_cordoned(api, this.node)
    if isinstance(ready, Unknown):
        return NodeFacts(servers=ready, gone=gone, is_draining=is_draining)
    unready = tuple(sorted(name for name in ready if not ready[name]))
    return NodeFacts(servers=frozenset(ready), unready=unready, gone=gone, is_draining=is_draining)


def _read_control_plane(api: Api) -> dict[str, bool] | Unknown:
    """Return whether each control plane node is Ready. One selector cannot name several roles."""
    ready: dict[str, bool] = {}
    for role in sorted(CONTROL_PLANE_ROLES):
        answer = api.request("GET", f"/api/v1/nodes?labelSelector={quote(role, safe='')}")
        if answer.status == http.client.FORBIDDEN:
            return Unknown("nodes have no right to list Nodes")
        nodes = map(parse_node, dicts_or_empty(raise_for_status(answer).body.get("items")))
        ready |= {node.name: node.is_ready for node in nodes}
    return ready


def _is_cordoned(api: Api, name: str) -> bool:
    answer = api.request("GET", f"/api/v1/nodes/{name}")
    is_there = answer.status != http.client.NOT_FOUND
    return is_there and parse_node(raise_for_status(answer).body).is_cordoned


def _is_node_deleted(api: Api, name: str) -> bool:
    """Return whether the API server itself says that there is no such Node."""
    answer = api.request("GET", f"/api/v1/nodes/{quote(name, safe='')}")
    details = dict_or_empty(answer.body.get("details"))
    return answer.status == http.client.NOT_FOUND and details.get("name") == name
