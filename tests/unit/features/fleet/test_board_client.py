"""The fleet's board is read whole, and a node changes its own entry of the board it has read."""

from contextlib import nullcontext
from typing import Any

import pytest

from tests.fakes.apiserver import ApiServer
from tests.fakes.kube_answers import Refused, failure
from tests.unit.features.fleet.board_requests import entry, read, sent
from trialboot.cluster.api import ApiClient, ConflictError
from trialboot.core.errors import ClusterAwayError, RefusedError
from trialboot.core.rollout.board import Gate
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardReportKind
from trialboot.features.fleet import board_client as boards
from trialboot.features.fleet.board_client import (
    read_board,
    supports_admission_policies,
    write_entry,
)
from trialboot.features.fleet.rules.board.board_format import serialize_entry

pytestmark = pytest.mark.usefixtures("compared")

MINE = "node.node-a"


# Reading


def test_read_board_returns_settings_and_entries_in_one_request(
    api: ApiClient, server: ApiServer
) -> None:
    server.add_board(
        {"gate": "closed", "node.node-b": serialize_entry(entry(BoardReportKind.WORSE, "node-b"))}
    )
    board = read(api)
    assert board.rules.gate is Gate.CLOSED
    assert board.entries == (entry(BoardReportKind.WORSE, "node-b"),)
    assert sent(server) == [("GET", 200)]


def test_read_board_returns_none_if_configmap_is_missing(
    api: ApiClient, server: ApiServer
) -> None:
    server.add_board()
    server.remove_board()
    assert read_board(api) is None


def test_forbidden_read_error_mentions_missing_role_and_rolebinding(api: ApiClient) -> None:
    with pytest.raises(RefusedError, match=r"no right to read .*Role and RoleBinding"):
        read_board(api)


CONFIGMAP = {"kind": "ConfigMap", "metadata": {"resourceVersion": "1"}}
ODD: dict[str, dict[str, Any]] = {
    "another kind": {"kind": "Secret"},
    "no metadata": {"metadata": None},
    "metadata that are no table": {"metadata": "x"},
    "no version": {"metadata": {}},
    "a version that is not a string": {"metadata": {"resourceVersion": 1}},
    "data that are no table": {"data": ["x"]},
    "data that are no text": {"data": {"gate": {}}},
}


@pytest.mark.parametrize("case", ODD)
def test_malformed_configmap_is_treated_as_unreachable_cluster(
    api: ApiClient, server: ApiServer, case: str
) -> None:
    server.add_board()
    server.fail_next(200, answer=Refused(200, {**CONFIGMAP, **ODD[case]}))
    with pytest.raises(ClusterAwayError, match="sent no ConfigMap"):
        read_board(api)


@pytest.mark.parametrize(
    "page",
    [
        Refused(404, "<html>Not Found</html>"),
        Refused(404, {"reason": "NotFound", "details": "x"}),
        failure(404, "the server could not find the requested resource"),
        failure(404, 'nodes "x" not found', name="x", kind="nodes"),
    ],
    ids=["a web server", "odd details", "no such path", "another object"],
)
def test_404_from_non_api_server_is_not_treated_as_missing_board(
    api: ApiClient, server: ApiServer, page: Refused
) -> None:
    server.fail_next(404, answer=page)
    with pytest.raises(ClusterAwayError, match="other than an API server"):
        read_board(api)


# Writing


def test_node_can_create_update_and_remove_its_entry(api: ApiClient, server: ApiServer) -> None:
    server.add_board({"gate": "asks"})
    board = write_entry(api, read(api), "node-a", entry())
    assert board.entry_for_node("node-a") == entry()
    board = write_entry(api, board, "node-a", entry(BoardReportKind.WORSE, why="no route"))
    assert server.board == {
        "gate": "asks",
        MINE: serialize_entry(entry(BoardReportKind.WORSE, why="no route")),
    }
    board = write_entry(api, board, "node-a", None)
    assert (board.entries, server.board) == ((), {"gate": "asks"})
    assert board == read(api)
    assert sent(server) == [("GET", 200), *[("PATCH", 200)] * 3, ("GET", 200)]


def test_write_to_concurrently_changed_board_raises_conflict(
    api: ApiClient, server: ApiServer
) -> None:
    server.add_board()
    board = read(api)
    server.change_board({"gate": "closed"})
    with pytest.raises(ConflictError):
        write_entry(api, board, "node-a", entry())
    assert server.board == {"gate": "closed"}


def test_write_to_deleted_board_raises_conflict(api: ApiClient, server: ApiServer) -> None:
    server.add_board()
    board = read(api)
    server.remove_board()
    with pytest.raises(ConflictError, match="deleted"):
        write_entry(api, board, "node-a", entry())


def test_forbidden_write_reports_missing_write_access(api: ApiClient, server: ApiServer) -> None:
    server.add_board()
    board = read(api)
    server.cluster.has_role = False
    with pytest.raises(RefusedError, match="no right to write"):
        write_entry(api, board, "node-a", entry())


def test_admission_policy_denial_is_reported_with_its_message(
    api: ApiClient, server: ApiServer
) -> None:
    server.add_board()
    with pytest.raises(RefusedError, match="denied request: a node writes only its own entry"):
        write_entry(api, read(api), "node-b", entry(node="node-b"))
    assert server.board == {}


def test_full_board_rejects_new_entries_but_allows_update_and_removal(
    api: ApiClient, server: ApiServer
) -> None:
    rows = {f"node.old-{number}": "x" * 4000 for number in range(226)}
    server.add_board(rows)
    board = read(api)
    assert board.size > boards.FULL
    with pytest.raises(RefusedError, match=r"is full.*remove the entries"):
        write_entry(api, board, "node-a", entry())
    assert server.writes == []
    server.change_board({MINE: serialize_entry(entry())})
    board = write_entry(api, read(api), "node-a", entry(BoardReportKind.WORSE))
    write_entry(api, board, "node-a", None)
    assert server.board == rows


# Writes without an answer


@pytest.mark.parametrize("wanted", [entry(), None])
def test_timed_out_write_is_not_repeated_if_server_applied_it(
    api: ApiClient, server: ApiServer, wanted: Entry | None
) -> None:
    server.add_board({MINE: serialize_entry(entry(BoardReportKind.SOUND))})
    board = read(api)
    server.fail_next(504, method="PATCH", applied=True)
    board = write_entry(api, board, "node-a", wanted)
    assert board.entry_for_node("node-a") == wanted
    assert board == read(api)
    assert len(server.writes) == 1


def test_timed_out_write_is_retried_once_if_server_did_not_apply_it(
    api: ApiClient, server: ApiServer
) -> None:
    server.add_board()
    board = read(api)
    server.fail_next(504, method="PATCH")
    assert write_entry(api, board, "node-a", entry()).entry_for_node("node-a") == entry()
    server.fail_next(504, method="PATCH", times=2)
    with pytest.raises(ClusterAwayError):
        write_entry(api, read(api), "node-a", None)
    assert MINE in server.board


def test_timed_out_write_is_not_retried_if_board_changed(
    api: ApiClient, server: ApiServer
) -> None:
    server.add_board()
    stale = read(api)
    server.change_board({"gate": "closed"})
    server.fail_next(504, method="PATCH")
    with pytest.raises(ConflictError, match="changed by others"):
        write_entry(api, stale, "node-a", entry())
    server.fail_next(504, method="PATCH")
    stale = read(api)
    server.remove_board()
    with pytest.raises(ConflictError, match="deleted"):
        write_entry(api, stale, "node-a", entry())


# The policy


@pytest.mark.parametrize(
    ("minor", "has"), [("29", False), ("30", True), ("31+", True), ("odd", None)]
)
def test_admission_policy_support_is_detected_from_server_version(
    api: ApiClient, server: ApiServer, minor: str, *, has: bool | None
) -> None:
    """A server without a version is not taken for an old one."""
    server.fail_next(200, answer=Refused(200, {"major": "1", "minor": minor}))
    with nullcontext() if has is not None else pytest.raises(ClusterAwayError, match="version"):
        assert supports_admission_policies(api) is has
