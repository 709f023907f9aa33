"""Stores what package runs have done to this node, its turn for an upgrade, and what stops one.

Each record has one writer, which its description names.
"""

from typing import Final

from trialboot.core.daemon_paths import RUN, STATE, UPGRADE_STOPS
from trialboot.core.rollout.packages.package_results import (
    PackageFacts,
    PackageFailure,
    PackageResults,
    UpgradeRequest,
    UpgradeTurn,
    find_open_turn,
)
from trialboot.core.rollout.packages.upgrade_stops import UpgradeStops
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.state import Trial
from trialboot.host.host import Host
from trialboot.host.records import Record

RESULTS: Final = Record(f"{STATE}/package-results.json", PackageResults)
"""The daemon's."""
TURN: Final = Record(f"{STATE}/upgrade-turn.json", UpgradeTurn)
"""The fleet worker's."""
STOPS: Final = Record(UPGRADE_STOPS, UpgradeStops)
"""The fleet worker's."""
REQUEST: Final = Record(f"{STATE}/upgrade-request.json", UpgradeRequest)
"""That of `may-upgrade`."""
DONE: Final = Record(f"{RUN}/upgrade-done.json", Timestamp)
"""The time of the last turn that `may-upgrade` has given back."""


def load_package_facts(host: Host, trial: Trial) -> PackageFacts:
    """Return these records. One that cannot be read counts as missing."""
    results, turn, request, done = (each.load(host) for each in (RESULTS, TURN, REQUEST, DONE))
    results = results if isinstance(results, PackageResults) else PackageResults()
    open_turn = None
    # 0.9.0 named no takers, and left the copy of a turn that it had deleted.
    if isinstance(turn, UpgradeTurn) and (turn.takers or host.exists(TURN)):
        done_at = Timestamp(done) if isinstance(done, str) else NEVER
        open_turn = find_open_turn(turn, results, trial, done_at, host.timestamp())
    return PackageFacts(
        results=results,
        turn=open_turn,
        request=request if isinstance(request, UpgradeRequest) else None,
    )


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
