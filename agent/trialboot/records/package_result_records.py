"""Stores what package runs have done to this node, its turn for an upgrade, and what stops one.

Each record has one writer, which its description names.
"""

from typing import Final

from trialboot.core.daemon_paths import RUN, STATE, UPGRADE_STOPS
from trialboot.core.timestamp import Timestamp
from trialboot.host.host import Host
from trialboot.host.records import Record
from trialboot.package_rollout.failures.package_results import (
    PackageFacts,
    PackageFailure,
    PackageResults,
    UpgradeRequest,
)
from trialboot.package_rollout.stops.upgrade_stops import UpgradeStops
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn

RESULTS: Final = Record(f"{STATE}/package-results.json", PackageResults)
"""The daemon's."""
TURN: Final = Record(f"{STATE}/upgrade-turn.json", UpgradeTurn)
"""The daemon's."""
STOPS: Final = Record(UPGRADE_STOPS, UpgradeStops)
"""The fleet worker's."""
REQUEST: Final = Record(f"{STATE}/upgrade-request.json", UpgradeRequest)
"""That of `may-upgrade`."""
DONE: Final = Record(f"{RUN}/upgrade-done.json", Timestamp)
"""The time of the last turn that `may-upgrade` has given back."""


def load_package_facts(host: Host) -> PackageFacts:
    """Return these records. One that cannot be read counts as missing."""
    results, request = RESULTS.load(host), REQUEST.load(host)
    return PackageFacts(
        results=results if isinstance(results, PackageResults) else PackageResults(),
        turn=load_upgrade_turn(host),
        request=request if isinstance(request, UpgradeRequest) else None,
    )


def load_upgrade_turn(host: Host) -> UpgradeTurn | None:
    """Return this node's turn; None if it has none, or the record cannot be read."""
    turn = TURN.load(host)
    return turn if isinstance(turn, UpgradeTurn) else None


def load_package_failures(host: Host) -> tuple[PackageFailure, ...]:
    """Return the failures that this node reports on the board."""
    results = RESULTS.load(host)
    return results.failures if isinstance(results, PackageResults) else ()


def save_upgrade_stops(host: Host, stops: UpgradeStops | None) -> None:
    """Store what stops upgrades now, if that has changed. Raises `StoreError`."""
    if stops is None:
        STOPS.remove(host)
    elif stops != STOPS.load(host):
        STOPS.save(host, stops)
