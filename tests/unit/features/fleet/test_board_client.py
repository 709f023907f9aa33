"""The fleet's board is read whole, and a node changes its own entry of the board it has read."""

from contextlib import nullcontext
from typing import Any

import pytest

from tests.fakes.apiserver import ApiServer
from tests.fakes.kube_answers import Refused, failure
from tests.unit.features.fleet.board_requests import entry, read, sent
from trialboot.cluster.api import Api, ConflictError
from trialboot.core.errors import ClusterAwayError, RefusedError
from trialboot.core.gate.board import Entry, Gate
from trialboot.core.words import Said
from trialboot.features.fleet import board_client as boards
from trialboot.features.fleet.board_client import has_policies, read_board, write_entry
from trialboot.features.fleet.rules.messages import entry_text

pytestmark = pytest.mark.usefixtures("compared")

MINE = "node.node-a"


# Reading


def test_the_board_tells_settings_and_entries(api: Api, server: ApiServer) -> None:
    server.add_board({"gate": "closed", "node.node-b": entry_text(entry(Said.WORSE, "node-b"))})
    board = read(api)
    assert board.rules.gate is Gate.CLOSED
    assert board.entries == (entry(Said.WORSE, "node-b"),)
    assert sent(server) == [("GET", 200)]


def test_without_a_configmap_there_is_no_board(api: Api, server: ApiServer) -> None:
    server.add_board()
    server.remove_board()
    assert read_board(api) is None


def test_without_a_role_the_error_says_what_is_missing(api: Api) -> None:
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
def test_what_is_no_configmap_is_no_answer(api: Api, server: ApiServer, case: str) -> None:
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
def test_only_the_api_server_can_say_that_there_is_no_board(
    api: Api, server: ApiServer, page: Refused
) -> None:
    server.fail_next(404, answer=page)
    with pytest.raises(ClusterAwayError, match="other than an API server"):
        read_board(api)


# Writing


def test_a_node_writes_changes_and_removes_its_entry(api: Api, server: ApiServer) -> None:
    server.add_board({"gate": "asks"})
    board = write_entry(api, read(api), "node-a", entry())
    assert board.entry_of("node-a") == entry()
    board = write_entry(api, board, "node-a", entry(Said.WORSE, why="no route"))
    assert server.board == {"gate": "asks", MINE: entry_text(entry(Said.WORSE, why="no route"))}
    board = write_entry(api, board, "node-a", None)
    assert (board.entries, server.board) == ((), {"gate": "asks"})
    assert board == read(api)
    assert sent(server) == [("GET", 200), *[("PATCH", 200)] * 3, ("GET", 200)]


def test_a_board_that_others_have_changed_takes_no_write(api: Api, server: ApiServer) -> None:
    server.add_board()
    board = read(api)
    server.change_board({"gate": "closed"})
    with pytest.raises(ConflictError):
        write_entry(api, board, "node-a", entry())
    assert server.board == {"gate": "closed"}


def test_a_board_that_was_deleted_is_to_be_read_again(api: Api, server: ApiServer) -> None:
    server.add_board()
    board = read(api)
    server.remove_board()
    with pytest.raises(ConflictError, match="deleted"):
        write_entry(api, board, "node-a", entry())


def test_without_the_right_to_write_the_error_says_so(api: Api, server: ApiServer) -> None:
    server.add_board()
    board = read(api)
    server.cluster.has_role = False
    with pytest.raises(RefusedError, match="no right to write"):
        write_entry(api, board, "node-a", entry())


def test_a_refusal_by_the_policy_is_told_in_its_words(api: Api, server: ApiServer) -> None:
    server.add_board()
    with pytest.raises(RefusedError, match="denied request: a node writes only its own entry"):
        write_entry(api, read(api), "node-b", entry(node="node-b"))
    assert server.board == {}


def test_a_full_board_takes_no_new_entry_but_results(api: Api, server: ApiServer) -> None:
    rows = {f"node.old-{number}": "x" * 4000 for number in range(226)}
    server.add_board(rows)
    board = read(api)
    assert board.size > boards.FULL
    with pytest.raises(RefusedError, match=r"is full.*remove the entries"):
        write_entry(api, board, "node-a", entry())
    assert server.writes == []
    server.change_board({MINE: entry_text(entry())})
    board = write_entry(api, read(api), "node-a", entry(Said.WORSE))
    write_entry(api, board, "node-a", None)
    assert server.board == rows


# Writes without an answer


@pytest.mark.parametrize("wanted", [entry(), None])
def test_a_write_that_timed_out_and_was_taken_is_found(
    api: Api, server: ApiServer, wanted: Entry | None
) -> None:
    server.add_board({MINE: entry_text(entry(Said.SOUND))})
    board = read(api)
    server.fail_next(504, method="PATCH", applied=True)
    board = write_entry(api, board, "node-a", wanted)
    assert board.entry_of("node-a") == wanted
    assert board == read(api)
    assert len(server.writes) == 1


def test_a_write_that_timed_out_and_was_lost_is_repeated_once(api: Api, server: ApiServer) -> None:
    server.add_board()
    board = read(api)
    server.fail_next(504, method="PATCH")
    assert write_entry(api, board, "node-a", entry()).entry_of("node-a") == entry()
    server.fail_next(504, method="PATCH", times=2)
    with pytest.raises(ClusterAwayError):
        write_entry(api, read(api), "node-a", None)
    assert MINE in server.board


def test_a_lost_write_on_a_board_that_has_changed_is_not_repeated(
    api: Api, server: ApiServer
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
def test_old_clusters_have_no_policy(
    api: Api, server: ApiServer, minor: str, *, has: bool | None
) -> None:
    """A server without a version is not taken for an old one."""
    server.fail_next(200, answer=Refused(200, {"major": "1", "minor": minor}))
    with nullcontext() if has is not None else pytest.raises(ClusterAwayError, match="version"):
        assert has_policies(api) is has
