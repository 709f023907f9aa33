"""Keeps polls cheap in a large cluster: a copy of the board, the cluster's size, and pruning."""

from contextlib import suppress
from dataclasses import replace
from typing import Final

from trialboot.cluster.api import ApiClient
from trialboot.core.daemon_paths import RUN
from trialboot.core.errors import ClusterError, HostError, StoreError
from trialboot.core.rollout.board import Board
from trialboot.features.fleet.board_client import (
    LARGE,
    parse_cached_board,
    read_board_and_raw_answer,
    read_board_version,
    remove_entries,
)
from trialboot.features.fleet.rules.entries.deleted_node_entries import find_obsolete_entries
from trialboot.host.files import write_durably
from trialboot.host.host import Host
from trialboot.records.fleet_records import CLUSTER_SIZE

BOARD_COPY: Final = f"{RUN}/board-copy"
"""The API server's last answer for a large board."""


def read_board_unless_unchanged(host: Host, api: ApiClient) -> Board | None:
    """Return what `read_board` would, from the copy if the board still has its version."""
    with suppress(HostError):
        text = host.read_text(BOARD_COPY)
        if copy := parse_cached_board(text.encode(), read_board_version(api)):
            return copy
    board, raw = read_board_and_raw_answer(api)
    with suppress(OSError):
        if board and board.size > LARGE:
            host.path(RUN).mkdir(parents=True, exist_ok=True)
            write_durably(host.path(BOARD_COPY), raw, mode=0o600)
        else:
            host.path(BOARD_COPY).unlink(missing_ok=True)
    return board


def remember_cluster_size(host: Host, board: Board) -> int:
    """Return the number of Nodes, and store it for the polls that do not list them."""
    stored, count = CLUSTER_SIZE.load(host), board.nodes.count
    if count and count != stored:
        with suppress(StoreError):
            CLUSTER_SIZE.save(host, count)
    return count or (stored if isinstance(stored, int) else len(board.entries))


def prune_board(api: ApiClient, board: Board) -> Board:
    """Remove obsolete entries, and return the board. A failure is left to the next node's poll."""
    if names := find_obsolete_entries(board, api.server_time()):
        with suppress(ClusterError):
            return replace(remove_entries(api, board, names), nodes=board.nodes)
    return board
