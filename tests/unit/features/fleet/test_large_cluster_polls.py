"""What a poll transfers in a large cluster, what it removes, and what it announces."""

from dataclasses import replace

import pytest

from tests.fakes.kube_answers import Refused
from tests.unit.features.fleet.board_requests import entry, read
from tests.unit.features.fleet.member_host import armed_host
from tests.unit.features.fleet.rules.answers import GO
from tests.unit.features.fleet.rules.nodes import BLESSED, this_node
from trialboot.core.errors import ClusterAwayError
from trialboot.core.status_enums import BoardReportKind
from trialboot.features.fleet.board_client import write_entry
from trialboot.features.fleet.large_cluster_polls import BOARD_COPY, read_board_unless_unchanged
from trialboot.features.fleet.rules.board.board_format import serialize_entry
from trialboot.features.fleet.rules.entries.deleted_node_entries import MAX_AT_ONCE
from trialboot.features.fleet.soak import create_event_for_failing_soak
from trialboot.features.fleet.stored_board_answers import read_last_fleet_answer
from trialboot.workers import fleet


def old_entries(count, said=BoardReportKind.SOUND, **more):
    text = serialize_entry(replace(entry(said), at="2020-01-01T00:00:00Z", **more))
    return {f"node.{said}-{number}": text for number in range(count)}


def test_large_answer_comes_compressed(server, api):
    server.add_board(old_entries(1200))
    assert read(api).size > 10 * api.received


@pytest.mark.parametrize("text", ["", "not gzip"])
def test_damaged_gzip_counts_as_no_answer(server, api, text):
    server.fail_next(200, answer=Refused(200, text, {"Content-Encoding": "gzip"}))
    with pytest.raises(ClusterAwayError, match="did not answer"):
        read(api)


@pytest.mark.usefixtures("compared")
def test_large_board_is_transferred_only_when_it_has_changed(server, host, api):
    server.add_board(old_entries(100))
    board, before = read_board_unless_unchanged(host, api), api.received
    assert read_board_unless_unchanged(host, api) == board
    written = write_entry(api, board, "node-a", entry())
    assert api.received - before < board.size / 10
    assert read_board_unless_unchanged(host, api) == written != board
    host.path(BOARD_COPY).write_text("{")
    assert read_board_unless_unchanged(host, api) == written
    server.remove_board()
    assert read_board_unless_unchanged(host, api) is None


@pytest.mark.usefixtures("compared")
def test_polls_remove_the_successes_of_deleted_nodes(tmp_path, keys, server):
    host = armed_host(tmp_path, keys, server)
    server.add_node("sound-0")
    server.change_board(old_entries(MAX_AT_ONCE + 5) | old_entries(1, BoardReportKind.WORSE))
    fleet.work(host)
    fleet.work(host)
    assert server.board.keys() - {"node.node-a"} == {"node.sound-0", "node.worse-0"}


def test_refused_removal_fails_no_poll(tmp_path, keys, server):
    host = armed_host(tmp_path, keys, server)
    server.change_board(old_entries(1, days=2))
    server.fail_next(422, method="PATCH")
    fleet.work(host)
    assert "node.sound-0" in server.board
    assert read_last_fleet_answer(host).permission.is_granted


def test_poll_result_reports_poll_spacing(tmp_path, keys, server):
    host = armed_host(tmp_path, keys, server)
    server.change_board(old_entries(100) | {"gate": "closed"})
    for number in range(100):
        server.add_node(f"sound-{number}")
    fleet.work(host)
    asked = read_last_fleet_answer(host)
    assert asked.spacing > 0


@pytest.mark.usefixtures("compared")
def test_failing_soak_causes_one_event(server, api):
    server.date = "Thu, 01 Jan 2026 12:00:00 GMT"
    api.get("/version")
    for trouble in ("", "db fails", "db fails"):
        create_event_for_failing_soak(
            api, this_node(BLESSED, node="node-a"), replace(GO, soak_trouble=trouble)
        )
    (event,) = server.events
    assert (event["type"], event["reason"]) == ("Warning", "SoakFailing")
    assert event["message"].endswith("db fails")
