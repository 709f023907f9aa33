"""Many nodes write to the fleet's board at the same time."""

import http.client
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from tests.fakes import kubelet
from tests.fakes.apiserver import ApiServer
from tests.unit.features.fleet.board_requests import KERNEL, entry, read, sent
from trialboot.cluster.api import ApiClient, ConflictError
from trialboot.core.errors import ClusterError
from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardReportKind
from trialboot.features.fleet.board_client import update_entry_with_retries, write_entry
from trialboot.features.fleet.rules.board.board_format import serialize_entry
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission
from trialboot.host.host import Host


def at_once(
    server: ApiServer, root: Path, count: int, act: Callable[[ApiClient, Board, str], Any]
) -> dict[str, Any]:
    """Let so many nodes read the board, and then act in the same moment; return their results.

    Five times as fast as in life: who was too late comes back within eight seconds.
    """
    names = [f"worker-{number}" for number in range(count)]
    server.tokens = {name: f"system:node:{name}" for name in names}
    all_have_read = threading.Barrier(count, timeout=300)
    authority = kubelet.inline(server.pki.ca)
    cluster = {"server": server.url, "certificate-authority-data": authority}

    def live(name: str) -> Any:
        host = Host(
            root=root / name,
            monotonic=lambda: 5 * time.monotonic(),
            sleep=lambda seconds: time.sleep(seconds / 5),
        )
        kubelet.write(host, cluster=cluster, user={"token": name})
        with ApiClient(host, timeout=300) as api:
            board = read(api)
            all_have_read.wait()
            return act(api, board, name)

    with ThreadPoolExecutor(count) as pool:
        return dict(zip(names, pool.map(live, names), strict=True))


def test_exactly_one_of_200_concurrent_writes_succeeds(server: ApiServer, tmp_path: Path) -> None:
    def try_first(api: ApiClient, board: Board, name: str) -> str:
        try:
            write_entry(api, board, name, entry(node=name))
        except ConflictError:
            return "second"
        except ClusterError as error:
            return str(error)
        return "first"

    server.add_board()
    ends = at_once(server, tmp_path, 200, try_first)
    assert Counter(ends.values()) == {"first": 1, "second": 199}
    assert [ends[key.removeprefix("node.")] for key in server.board] == ["first"]
    answers = {("GET", http.client.OK): 200, ("PATCH", http.client.OK): 1, ("PATCH", 409): 199}
    assert Counter(sent(server)) == answers


def test_concurrent_nodes_claim_exactly_the_available_turns_using_few_requests(
    server: ApiServer, tmp_path: Path
) -> None:
    def ask_for_a_place(api: ApiClient, board: Board, name: str) -> bool:
        given = []

        def decide(board: Board) -> Entry | None:
            given.append(
                decide_permission(board, name, KERNEL, now="2026-12-18T19:10:00Z").is_granted
            )
            return entry(node=name) if given[-1] else None

        update_entry_with_retries(api, board, name, decide)
        return given[-1]

    proofs = {
        f"node.old-{n}": serialize_entry(entry(BoardReportKind.SOUND, f"old-{n}"))
        for n in range(8)
    }
    server.add_board(proofs | {"budget": "40"})
    assert sum(at_once(server, tmp_path, 40, ask_for_a_place).values()) == 8
    assert len(server.log) < 5 * 40, "and not all again for each write"


def test_entry_is_not_written_again_for_what_the_board_does_not_keep(
    server: ApiServer, tmp_path: Path
) -> None:
    def report_twice(api: ApiClient, board: Board, name: str) -> None:
        wordy = entry(BoardReportKind.WORSE, name, why="no route is left; " * 100)
        update_entry_with_retries(api, board, name, lambda _: wordy)
        update_entry_with_retries(api, read(api), name, lambda _: wordy)

    server.add_board()
    at_once(server, tmp_path, 1, report_twice)
    assert [method for method, _ in sent(server)].count("PATCH") == 1
