"""Entries of the board, and the requests that read and write them."""

from tests.fakes.apiserver import ApiServer
from tests.unit.features.fleet.rules.samples import make_entry
from trialboot.cluster.api import ApiClient
from trialboot.core.rollout.board import Board, BoardUpdate
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardReportKind
from trialboot.features.fleet.board_client import read_board

KERNEL = BoardUpdate(parts=("kernel 6.12.1 #1 SMP",), node_group="3f9c0b1d22ae")


def entry(
    said: BoardReportKind = BoardReportKind.TRYING, node: str = "node-a", why: str = ""
) -> Entry:
    return make_entry(node=node, kind=said, at="2026-12-18T18:31:10Z", update=KERNEL, why=why)


def read(api: ApiClient) -> Board:
    board = read_board(api)
    assert board is not None
    return board


def sent(server: ApiServer) -> list[tuple[str, int]]:
    return [(request.method, request.status) for request in server.log]
