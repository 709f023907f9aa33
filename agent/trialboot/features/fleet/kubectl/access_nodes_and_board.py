"""Reads and changes the Nodes and the board through kubectl, with the user's rights."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from trialboot.core.errors import ClusterError
from trialboot.core.formats.json_tables import dicts_or_empty
from trialboot.core.rollout.board import Board
from trialboot.features.fleet.rules.board.board_format import BOARD_NAME, NAMESPACE, parse_board
from trialboot.features.fleet.rules.overview.parse_node_objects import ParsedNodeObject, parse_node
from trialboot.host.kubernetes.kubectl import Kubectl

_BOARD = ("configmap", BOARD_NAME, f"--namespace={NAMESPACE}")
_MANAGER = "--field-manager=flux-client-side-apply"
"""Flux removes the fields that kubectl's own managers have set, and keeps those of this one."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredBoard:
    """The board, and the texts from which it was parsed."""

    board: Board
    data: Mapping[str, str]


def read_nodes(kubectl: Kubectl) -> list[ParsedNodeObject]:
    """Return all Nodes."""
    return [*map(parse_node, kubectl.run("get", "nodes").get("items") or ())]


def read_stored_board(kubectl: Kubectl) -> StoredBoard | None:
    """Return the board; None if this cluster has none."""
    found = kubectl.run("get", *_BOARD, "--ignore-not-found")
    return _parse_stored_board(found) if found else None


def read_events(kubectl: Kubectl, node: str) -> list[dict[str, Any]]:
    """Return trialboot's Events for a node; none if the user may not list them."""
    selector = f"--field-selector=involvedObject.name={node},source=trialboot"
    try:
        found = kubectl.run("get", "events", "--namespace=default", selector)
    except ClusterError:
        return []
    return dicts_or_empty(found.get("items"))


def patch_board(kubectl: Kubectl, data: Mapping[str, str | None], version: str = "") -> Board:
    """Set or delete keys of the board; with `version`, only if it is still as it was read."""
    metadata = {"metadata": {"resourceVersion": version}} if version else {}
    found = _apply_merge_patch(kubectl, _BOARD, {**metadata, "data": dict(data)})
    return _parse_stored_board(found).board


def annotate_node(kubectl: Kubectl, node: str, key: str, value: str) -> None:
    """Set an annotation of a Node."""
    _apply_merge_patch(kubectl, ("node", node), {"metadata": {"annotations": {key: value}}})


def _apply_merge_patch(kubectl: Kubectl, target: tuple[str, ...], patch: object) -> dict[str, Any]:
    return kubectl.run("patch", *target, "--type=merge", _MANAGER, f"--patch={json.dumps(patch)}")


def _parse_stored_board(found: Mapping[str, Any]) -> StoredBoard:
    data = found.get("data") or {}
    return StoredBoard(board=parse_board(data, found["metadata"]["resourceVersion"]), data=data)
