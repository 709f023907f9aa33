"""Reads the fleet's board, which is one ConfigMap, and writes this node's entry.

A write names the version of the board on which it was decided. If anybody else has changed the
board since, the server refuses it, and the caller reads and decides again.
"""

import http.client
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import count
from typing import Final

from trialboot.cluster.api import (
    AS_TABLE,
    MERGE,
    ApiClient,
    ApiResponse,
    ConflictError,
    parse_body,
    raise_for_status,
)
from trialboot.core.errors import ClusterAwayError, RefusedError
from trialboot.core.formats.json_tables import dict_or_empty
from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import Entry
from trialboot.features.fleet.rules.board.board_format import (
    BOARD_NAME,
    NAMESPACE,
    entry_key,
    is_same_on_board,
    parse_board,
    serialize_entry,
)
from trialboot.features.fleet.rules.polls.poll_times import jitter_fraction

FULL: Final = 900_000
"""The size in bytes above which no entry is added. The rest of the 1 MiB is for existing ones."""
LARGE: Final = 8000
"""The size in bytes above which it pays to ask only for the board's version."""
SPREAD: Final = 8.0
"""Seconds over which nodes spread their retries after a conflict, since many may write at once."""

_POLICIES_SINCE: Final = (1, 30)
_BOARD_PATH: Final = f"/api/v1/namespaces/{NAMESPACE}/configmaps/{BOARD_NAME}"
_BOARD: Final = f"the board (ConfigMap {BOARD_NAME} in {NAMESPACE})"
_RBAC_DENIAL: Final = ' resource "configmaps" in API group '
"""Only RBAC's «cannot» message contains this. Other refusals come from an admission policy."""


def read_board(api: ApiClient) -> Board | None:
    """Return the board; None if this cluster has none.

    Raises `RefusedError` if nodes may not read it. That also happens in a cluster in which the
    manifest was never applied, because the permission is missing along with the board.
    """
    return read_board_and_raw_answer(api)[0]


def read_board_and_raw_answer(api: ApiClient) -> tuple[Board | None, bytes]:
    """Return what `read_board` does, and the answer for `parse_cached_board`."""
    answer = api.request("GET", _BOARD_PATH)
    return _parse_board_response("read", answer), answer.raw


def read_board_version(api: ApiClient) -> str:
    """Return the board's version without its entries; empty if the server does not tell it."""
    return _version_of_table(api.request("GET", f"{_BOARD_PATH}?{AS_TABLE}"))


def parse_cached_board(raw: bytes, version: str) -> Board | None:
    """Return the board of an earlier answer; None unless it has this version."""
    body = parse_body(raw)
    if dict_or_empty(body.get("metadata")).get("resourceVersion") != version:
        return None
    return _parse_board_response("read", ApiResponse(http.client.OK, body))


def remove_entries(api: ApiClient, board: Board, nodes: Iterable[str]) -> Board:
    """Remove other nodes' entries from the board as it was read. Raises `ClusterError`."""
    return _patch_board_if_unchanged(api, board, {entry_key(node): None for node in nodes})


def write_entry(api: ApiClient, board: Board, node: str, entry: Entry | None) -> Board:
    """Write or remove this node's entry on the board as it was read; return the new board.

    Raises `ConflictError` if the board has changed since, and `RefusedError` if it is full, if
    nodes may not write it, or if an admission policy rejects this entry.
    """
    if entry is not None and board.size > FULL and board.entry_for_node(node) is None:
        raise RefusedError(
            f"{_BOARD} is full, with {board.size} bytes: remove the entries of nodes that are gone"
        )
    data = {entry_key(node): None if entry is None else serialize_entry(entry)}
    try:
        return _patch_board_if_unchanged(api, board, data)
    except ClusterAwayError:
        now = _raise_if_board_deleted(read_board(api))  # find out whether the write arrived
    if now.version == board.version:  # it did not; a version accepts at most one write
        return _patch_board_if_unchanged(api, board, data)
    if is_same_on_board(entry, now.entry_for_node(node)):
        return now
    raise ConflictError(f"{_BOARD} was changed by others while the API server did not answer")


def update_entry_with_retries(
    api: ApiClient, board: Board, node: str, decide: Callable[[Board], Entry | None]
) -> Board | None:
    """Write the entry that `decide` returns, unless it is already there; return the new board.

    Return None if the board was deleted meanwhile. Raises `ClusterError`.
    """
    found: Board | None = board
    for attempt in count():
        if found is None:
            return None
        found = replace(found, nodes=board.nodes)
        entry = decide(found)
        if is_same_on_board(entry, found.entry_for_node(node)):
            return found
        with suppress(ConflictError):
            return replace(write_entry(api, found, node, entry), nodes=board.nodes)
        if not api.sleep_before_retry(SPREAD * jitter_fraction(f"{node} {attempt}")):
            break
        found = read_board(api)
    raise ClusterAwayError("other nodes wrote to the board at the same time, again and again")


def supports_admission_policies(api: ApiClient) -> bool:
    """Return whether the API server is new enough for the policy that guards the board.

    Before Kubernetes 1.30 there is none, and any node could write the entries of others.
    """
    found = raise_for_status(api.request("GET", "/version")).body
    version = tuple(_parse_version_number(found.get(key)) for key in ("major", "minor"))
    return version >= _POLICIES_SINCE


def _parse_version_number(text: object) -> int:
    """Parse a part of a version, which may look like `30+`. Raises `ClusterAwayError`."""
    digits = str(text).removesuffix("+")
    if not digits.isdecimal():
        raise ClusterAwayError("the API server does not report its version")
    return int(digits)


def _patch_board_if_unchanged(
    api: ApiClient, board: Board, data: Mapping[str, str | None]
) -> Board:
    """Write entries. A large board is not sent back, because only these can have changed."""
    patch = {"metadata": {"resourceVersion": board.version}, "data": dict(data)}
    path = f"{_BOARD_PATH}?{AS_TABLE}" if board.size > LARGE else _BOARD_PATH
    answer = api.request("PATCH", path, patch, MERGE)
    if not (version := _version_of_table(answer)):
        return _raise_if_board_deleted(_parse_board_response("write", answer))
    new = parse_board({key: text for key, text in data.items() if text}, version)
    kept = [each for each in board.entries if entry_key(each.node) not in data]
    replaced = (each for each in board.entries if entry_key(each.node) in data)
    freed = sum(len(serialize_entry(each).encode()) for each in replaced)
    entries = tuple(sorted((*kept, *new.entries), key=lambda each: each.node))
    return replace(board, entries=entries, version=version, size=board.size - freed + new.size)


def _version_of_table(answer: ApiResponse) -> str:
    is_table = answer.status == http.client.OK and answer.body.get("kind") == "Table"
    metadata = dict_or_empty(answer.body.get("metadata")) if is_table else {}
    return str(metadata.get("resourceVersion", ""))


def _raise_if_board_deleted(board: Board | None) -> Board:
    if board is None:
        raise ConflictError(f"{_BOARD} was deleted after it was read")
    return board


def _is_board_not_found(answer: ApiResponse) -> bool:
    """Return whether the API server itself reports that there is no board.

    Another server at its address may also answer 404, and that must not give every node
    permission.
    """
    reason, name = answer.body.get("reason"), dict_or_empty(answer.body.get("details")).get("name")
    return answer.status == http.client.NOT_FOUND and reason == "NotFound" and name == BOARD_NAME


def _parse_board_response(verb: str, answer: ApiResponse) -> Board | None:
    """Return the board as it is after the request to read or write it; None if there is none."""
    if _is_board_not_found(answer):
        return None
    if answer.status == http.client.FORBIDDEN and _RBAC_DENIAL in answer.message:
        raise RefusedError(
            f"nodes have no right to {verb} {_BOARD}: apply the Role and RoleBinding of "
            f"trialboot's fleet.yaml; the API server says: {answer.message}"
        )
    if answer.status in {http.client.FORBIDDEN, http.client.UNPROCESSABLE_ENTITY}:
        raise RefusedError(f"the API server refused to {verb} {_BOARD}: {answer.message}")
    if answer.status == http.client.NOT_FOUND:
        raise ClusterAwayError(f"a 404 for {_BOARD} came from something other than an API server")
    found = raise_for_status(answer).body
    metadata, data = dict_or_empty(found.get("metadata")), found.get("data") or {}
    version = metadata.get("resourceVersion")
    has_texts = isinstance(data, dict) and all(isinstance(text, str) for text in data.values())
    if found.get("kind") != "ConfigMap" or not isinstance(version, str) or not has_texts:
        raise ClusterAwayError(f"what answered for {_BOARD} sent no ConfigMap")
    return replace(parse_board(data, version), uid=str(metadata.get("uid", "")))
