"""`may-upgrade` and the poll, while the API server loses the board or its entries."""

import copy

import pytest

from tests.unit.features.fleet.upgrading_node import STOPPED, node
from trialboot.cli.may_upgrade import WAITS
from trialboot.features.fleet.rules.board.board_memory import BOARD_AWAITED, REPORTS_AWAITED
from trialboot.records.fleet_records import has_seen_board
from trialboot.records.package_result_records import STOPS
from trialboot.workers import fleet as poll_worker

__all__ = ["node"]


def test_deleted_board_is_awaited_for_a_while_and_obeyed_when_it_is_back(node):
    node.hears(STOPPED)
    node.server.remove_board()
    assert (node.ask(), node.host.exists(STOPS)) == (WAITS, True)
    node.clock.sleep(BOARD_AWAITED)
    assert (node.ask(), node.host.exists(STOPS), has_seen_board(node.host)) == (0, False, False)
    poll_worker.work(node.host)
    node.server.add_board()
    poll_worker.work(node.host)
    assert (node.ask(), STOPS.load(node.host).versions) == (WAITS, ("systemd@2",))


@pytest.mark.parametrize("is_restored", [True, False], ids=["restored", "made anew"])
def test_stop_outlasts_the_loss_of_its_entry_and_other_versions_go_on(node, is_restored):
    backup = copy.deepcopy(node.server.cluster.board)
    node.hears(STOPPED)
    node.server.remove_board()
    if is_restored:
        node.server.cluster.board = backup
    else:
        node.server.add_board()
    node.plan = "vim 2\n"
    assert node.ask() == WAITS
    node.clock.sleep(REPORTS_AWAITED)
    assert node.ask() == 0
    node.plan = "systemd 2\n"
    assert node.ask() == WAITS


def test_damaged_entry_holds_upgrades_until_its_node_has_written_it_again(node):
    node.server.change_board({"node.b": STOPPED["node.b"][:-1]})
    node.plan = "vim 2\n"
    assert node.ask() == WAITS
    node.hears(STOPPED)
    assert node.ask() == 0


def test_node_writes_its_own_damaged_entry_again(node):
    assert node.ask() == 0
    entry = node.server.board["node.node-a"]
    node.hears({"node.node-a": entry[:-1]})
    assert node.server.board["node.node-a"] == entry
