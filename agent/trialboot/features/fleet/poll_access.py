"""Gives a poll of the board its access to this host and to the API server."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from typing import Final

from trialboot.cluster.api import ApiClient
from trialboot.cluster.read_node_and_pods import read_node_and_pods
from trialboot.config import is_armed
from trialboot.core.daemon_paths import RUN
from trialboot.core.errors import StoreError
from trialboot.core.rollout.board import Board, LastTakenTurn
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.features.fleet.board_client import update_entry_with_retries
from trialboot.features.fleet.large_cluster_polls import prune_board, remember_cluster_size
from trialboot.features.fleet.read_other_nodes import read_node_facts
from trialboot.features.fleet.read_storage import with_volumes
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.own_report_dates import OwnDates
from trialboot.features.fleet.rules.soaks.soak import SoakObservation
from trialboot.features.fleet.soak import judge_packages, judge_soak
from trialboot.host.host import Host
from trialboot.host.records import Record
from trialboot.package_rollout.failures.package_results import PackageWatch
from trialboot.records.request_records import REBOOT_INTENT
from trialboot.writers import reboot_required_file

_OWN_DATES: Final = Record(f"{RUN}/report-dates.json", OwnDates)
_INTENT_LASTS: Final = 60.0
"""Seconds for which `may-reboot` may still be waiting for its reservation."""


class HostPollAccess:
    """The `PollAccess` of the fleet worker. `board_bytes` is what reading the board has cost."""

    def __init__(self, host: Host, api: ApiClient, node: str, board_bytes: int) -> None:
        self._host, self._api, self._node, self._received = host, api, node, board_bytes

    def read_clock(self) -> Timestamp:
        """Return the host's time."""
        return self._host.timestamp()

    def read_server_time(self) -> Timestamp:
        """Return the API server's time."""
        return self._api.server_time()

    def read_uptime(self) -> float:
        """Return the seconds since the boot."""
        return self._host.uptime()

    def load_own_dates(self) -> OwnDates:
        """Return the stored dates. They are in /run, and so of this boot."""
        stored = _OWN_DATES.load(self._host)
        return stored if isinstance(stored, OwnDates) else OwnDates()

    def store_own_dates(self, dates: OwnDates) -> None:
        """Store the dates. Without room for them, the answer of the poll is still needed."""
        with suppress(StoreError):
            _OWN_DATES.save(self._host, dates)

    def is_armed(self) -> bool:
        """Return whether the configuration can be read, and says `armed`."""
        return is_armed(self._host) is True

    def is_reboot_requested_by_others(self) -> bool:
        """Return whether another program has created /run/reboot-required."""
        return reboot_required_file.is_reboot_requested_by_others(self._host)

    @cached_property
    def _pods(self) -> tuple[Timestamp, ClusterView]:
        """The host's time, by which its kubelet dates pods, and the pods. They are read once."""
        now = self._host.timestamp()
        return now, read_node_and_pods(self._api, self._node, self._host.boot_id())

    def observe_packages(self, watch: PackageWatch, *, soak: float) -> SoakObservation:
        """Read this node's pods, and judge them for its last package run."""
        now, view = self._pods
        return judge_packages(self._host, view, watch, soak=soak, now=now)

    def observe_soak(
        self, update: LastTakenTurn, *, soak: float, has_soaked: bool, is_new: bool
    ) -> SoakObservation:
        """Read this node's pods, and judge them for the soak of an update."""
        now, view = self._pods
        return judge_soak(
            self._host,
            view,
            update.fingerprint,
            soak=soak,
            now=now,
            has_soaked=has_soaked,
            is_new=is_new,
        )

    def add_node_facts(self, board: Board, this: OwnNodeFacts) -> Board:
        """Read the other Nodes, and remove the obsolete entries of deleted ones."""
        api, before = self._api, self._api.received
        board = replace(board, nodes=read_node_facts(api, board, this))
        board = prune_board(api, board)
        self._received += api.received - before
        return board

    def add_volumes(self, board: Board, this: OwnNodeFacts) -> OwnNodeFacts:
        """Read Longhorn's volumes, or load the last reading."""
        return with_volumes(self._host, self._api, board, this)

    def consume_reservation_request(self) -> bool:
        """Return whether `may-reboot` has just asked for a reservation, and delete its request."""
        return consume_reservation_request(self._host)

    def update_entry(self, board: Board, decide: Callable[[Board], Entry | None]) -> Board | None:
        """Write this node's entry, and decide again after a conflict."""
        return update_entry_with_retries(self._api, board, self._node, decide)

    def measure_cluster(self, board: Board) -> tuple[int, int]:
        """Return the number of Nodes, and the bytes read of them and of the board."""
        return remember_cluster_size(self._host, board), self._received


def consume_reservation_request(host: Host) -> bool:
    """Return whether `may-reboot` has just asked for a reservation, and delete its request."""
    asked_at = REBOOT_INTENT.load(host)
    if not isinstance(asked_at, str):
        return False
    REBOOT_INTENT.remove(host)
    return seconds_between(Timestamp(asked_at), host.timestamp()) < _INTENT_LASTS
