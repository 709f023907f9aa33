"""Stores after a poll which stopped versions the reboot waits for, and which steps end a wait."""

from trialboot.core.rollout.board import Board, LastBoardAnswer
from trialboot.features.fleet.rules.packages.package_reports import list_package_failures
from trialboot.host.host import Host
from trialboot.package_rollout.failures.package_results import PackageResults
from trialboot.package_rollout.stops.upgrade_stops import UpgradeStops
from trialboot.package_rollout.stops.waiting_packages import (
    WaitingPackages,
    choose_step,
    list_waiting_packages,
)
from trialboot.records.package_result_records import RESULTS, STOPS
from trialboot.records.waiting_package_records import LEFT_OUT, POLLED, load_part, save_part


def store_package_waits(
    host: Host, node: str, board: Board | None, asked: LastBoardAnswer
) -> None:
    """Store that from the board, its answer and the stored stops. Raises `StoreError`."""
    stops, results, left_out = STOPS.load(host), RESULTS.load(host), load_part(host, LEFT_OUT)
    if board is None or not isinstance(stops, UpgradeStops):
        POLLED.remove(host)
        return
    is_held = asked.package_wait and asked.package_wait.is_stopped
    unbooted = results.unbooted if is_held and isinstance(results, PackageResults) else ()
    waiting = {*unbooted, *(x.version for x in left_out.packages)}.intersection(stops.versions)
    steps = (
        choose_step(
            each,
            waiting,
            left_out.newer,
            is_gone=each.node in board.nodes.gone,
            is_here=each.node == node,
        )
        for each in list_package_failures(board)
        if waiting.intersection(each.suspects)
    )
    packages = list_waiting_packages(
        load_part(host, POLLED), "reboot", waiting.intersection(unbooted), waiting, asked.at
    )
    found = WaitingPackages(packages=packages, steps=tuple(dict.fromkeys(filter(None, steps))))
    save_part(host, POLLED, found)
